#!/usr/bin/env bats
# What commands read beside a mount: in how many requests of the kernel, with whose rights, and how
# much of it.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load tokens

setup_file() {
    cluster_file 2
    allow_log 'parts: |control: |an odd number is better'
}
teardown_file() { cluster_file_end; }
setup() {
    enter_token_test
    D=$M1/$T/d OUT=$S/result
}
teardown() { leave_token_test; }

revision() { timeout 30 cat "$M1/.quorum/revision"; }
metric() { sed -n "s/^quorumfs_$1 //p" "$M1/.quorum/metrics"; }
requests() { metric requests_total; }
is_replayed() { (($(metric replay_waiting) == 0)); }

# takes_at_most REQUESTS COMMAND...: its output goes to the file $OUT.
takes_at_most() {
    local before n
    wait_until 120 is_replayed
    before=$(requests)
    "${@:2}" >"$OUT"
    n=$(($(requests) - before))
    ((n <= $1)) || fail "${*:2}: $n requests"
}

# fill DIRECTORY FILES TEXT: three files share a directory.
fill() {
    python3 -c 'import os, sys
for i in range(int(sys.argv[2])):
    os.makedirs(f"{sys.argv[1]}/{i // 3}", exist_ok=True)
    with open(f"{sys.argv[1]}/{i // 3}/{i}", "w") as file: print(i, sys.argv[3], file=file)' "$@"
}

# The replay for inotify adds up to seven requests for a name that comes or goes in a directory that
# the kernel knows.
@test "commands take few requests for many files, also for an ordinary user" {
    local r who
    fill old 1500 old && fill new 1500 new
    chown -R 1234:1234 old new "$M1/$T"
    for who in as_user quorumfs; do
        D=$M1/$T/$who
        takes_at_most 500 "$who" publish old "$D"
        r=$(revision)
        takes_at_most 500 "$who" publish old "$D"
        takes_at_most 500 "$who" publish new "$D"
        takes_at_most 500 "$who" diff "$r" "$D"
        same "new lines" "$(grep -c '^+[0-9]* new$' "$OUT")" 1500
        takes_at_most 500 "$who" diff --json "$r" "$D"
        takes_at_most 500 "$who" ls -r --json "$D"
        same names "$(json 'len(j["entries"])' <"$OUT")" 2000
        takes_at_most 500 "$who" get -r "$D"
        takes_at_most 500 "$who" rollback "$D"
        takes_at_most $((500 + 500 * 7)) "$who" rm -r "$D"
        takes_at_most $((500 + 2000 * 7)) "$who" rollback "$D"
        diff -r old "$M2/$T/$who"
    done
}

@test "a user learns by a request what system calls tell, and no more" {
    within 600 python3 -B "$BATS_TEST_DIRNAME/reading.py" "$M1" "$T/d" "$QFS_ROOT/program"
}

@test "a listing that comes in several parts is whole" {
    local long r
    long=$(printf '%0250d/' {1..15})
    r=$(revision)
    fill "src/$long" 2400 text
    quorumfs publish src "$D" >/dev/null
    quorumfs ls -r "$D" | sed "s|^$T/d/||; s|/$||" >listed
    cmp listed <(cd src && find . -mindepth 1 -printf '%P\n' | tr / '\1' | LC_ALL=C sort | tr '\1' /)
    same values "$(quorumfs get -r "$D" | grep -c ' text')" 2400
    same "new lines" "$(quorumfs diff "$r" "$D" | grep -c '^+[0-9]* text$')" 2400
}

@test "a path that is too long for a request is still read" {
    mkdir "$D"
    (cd "$D" && for _ in {1..20}; do mkdir "$(printf %0250d 0)" && cd 0*; done && echo deep >f)
    same values "$(quorumfs get -r "$D" | grep -c '/f .*deep')" 1
}

# bats test_tags=slow
@test "more than 100,000 names are listed, and diff is right after they have come and gone" {
    local i r way
    mkdir "$D" src && echo 1 >"$D/conf"
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1" 2>/dev/null
    r=$(revision)
    echo 2 >"$D/conf"
    mkdir "$D/jobs"
    for i in {1..7}; do
        seq -f "src/$i-%g" 14500 | xargs touch
        within 300 "$QUORUMFS" publish src "$D/jobs" --exclude "[!$i]-*" >/dev/null
        find src -type f -delete
    done
    takes_at_most 1000 quorumfs ls -r "$D"
    same names "$(wc -l <"$OUT")" 101502
    touch src/1-1
    for i in {1..7}; do
        within 300 "$QUORUMFS" publish src "$D/jobs" --exclude "[!$i]-*" --max-delete 14500 >/dev/null
    done
    for way in --mount="$M1" --token-file=token; do
        takes_at_most 3000 quorumfs diff --json "$way" "$((r + 2))" "$T/d"
        same changes "$(json '*(x["path"] for x in j["changes"])' <"$OUT")" "$T/d/jobs/1-1"
        same lines "$(quorumfs diff "$way" "$r" "$T/d" | grep '^[-+][0-9]' | xargs)" '-1 +2'
    done
}

@test "log --saves compares many revisions in one request" {
    local i
    mkdir "$D"
    for i in {0..599}; do echo $((i / 2)) | dd of="$D/f" status=none; done
    quorumfs token create "$T" --history "$T" --since 0 -o token --mount "$M1" 2>/dev/null
    takes_at_most 1500 quorumfs log --saves --json "$D/f"
    same saves "$(json '"unchanged" in j' <"$OUT" | sort | uniq -c | xargs)" '300 False 300 True'
    cmp <(json 'j["revision"], "unchanged" in j' <"$OUT") \
        <(quorumfs log --saves --json --token-file token "$T/d/f" | json 'j["revision"], "unchanged" in j')
}

@test "lease list takes fewer requests than there are leases, for any user" {
    seq -f "$M2/.quorum/leases/$T-%g" 1100 | xargs -P 8 -n 50 mkdir
    echo 1000.5 >"$M2/.quorum/leases/$T-7/ttl"
    takes_at_most 100 as_user lease list --json "$M1"
    same leases "$(json 'len({x["name"] for x in j["leases"]})' <"$OUT")" 1100
    quorumfs lease list "$M2" | grep -E "^$T-7 +1000.5s +(9[0-9][0-9]|100[01])s$"
    rmdir "$M1/.quorum/leases/$T"-*
}

@test "a read-only bind mount is read as any other" {
    local words
    fill src 6 text
    quorumfs publish src "$D"
    mkdir ro "$M1/.quorum/leases/$T"
    for words in "get -r $T/d" "ls -r $T/d" "diff $T/d" "log --saves $T/d" "lease list"; do
        # shellcheck disable=SC2086
        unshare -m sh -c 'mount -o bind,ro "$0" ro && timeout 60 "$@" --mount ro' "$M1" "$QUORUMFS" $words >"$OUT"
        # shellcheck disable=SC2086
        diff <(sed 's/[0-9]*s$//' "$OUT") <(quorumfs $words --mount "$M1" | sed 's/[0-9]*s$//')
    done
}

@test "a read-only bind mount is read in few requests too" {
    fill src 600 text
    quorumfs publish src "$D"
    mkdir ro
    takes_at_most 100 unshare -m sh -c 'mount -o bind,ro "$0" ro && timeout 60 "$@" --mount ro' \
        "$M1" "$QUORUMFS" get -r "$T/d"
    same values "$(wc -l <"$OUT")" 600
}

@test "with reads = local, an old revision is listed without a majority" {
    local r
    fill src 6 text
    quorumfs publish src "$D"
    r=$(revision)
    member_stop 1
    QUORUMFS_READS=local members_start 1
    wait_until 60 accepts_names 1
    member_kill 2
    same names "$(quorumfs ls -r --at "$r" "$D" | wc -l)" 8
    same values "$(quorumfs get -r --at "$r" "$D" | wc -l)" 6
    members_start 2
    wait_all_serve
}
