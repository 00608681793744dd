#!/usr/bin/env bats
# Commands beside a mount write by .quorum/request: with whose rights, and within which limits.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/commands
setup_file() {
    mount_file && install "$QUORUMFS" "$QFS_ROOT/program"
    install "$BATS_TEST_DIRNAME/request.py" "$QFS_ROOT"
}
teardown_file() { unmount_file; }
setup() {
    enter_test
    t=${T#"$MNT/"}
    mkdir "$S/src"
}
teardown() { leave_test; }

user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
raw() { within 30 "${user[@]}" python3 "$QFS_ROOT/request.py" "$MNT/.quorum/request" "$@"; }
# by COMMAND... --do ARGUMENT...: the program, started by another command.
by() {
    local words=("$@")
    within 30 "${words[@]/#--do/$QFS_ROOT/program}" 3>&-
}

@test "put of binary data keeps the file, as a write does" {
    local inode
    head -c 8000 /dev/zero | quorumfs put keystore
    inode=$(stat -c %i keystore)
    head -c 8000 /dev/zero | quorumfs put keystore
    same "inode and version" "$(stat -c %i keystore) $(fact keystore version)" "$inode 2"
}

@test "put makes directories below a setgid one as mkdir does, also for a stranger to the group" {
    mkdir -m 2777 team && chgrp 77 team
    quorumfs put team/a/b/key v
    as_user put team/c/d/key v
    same modes "$(stat -c %a:%g team/{a,a/b,c,c/d,c/d/key} | xargs)" \
        '2755:77 2755:77 2755:77 2755:77 644:77'
}

@test "a read-only setgid directory gives its owner no group that the owner is not in" {
    mkdir -m 2555 app && chown 1234:77 app && touch "$S/src/f"
    as_user publish "$S/src" app
    same group "$(stat -c %g app/f)" 1234
}

@test "a user's put clears the setuid bit, and needs the owner only for another mode" {
    touch own other && chown 1234 own && chmod 4755 own && chmod 4766 other
    ends_with 1 'not permitted' as_user put --mode 600 other v
    as_user put own v
    as_user put other v
    same modes "$(stat -c %a own other | xargs)" '755 766'
}

@test "what put has written shows at once in a file that is open" {
    echo 1 >f
    python3 - "$QUORUMFS" <<'PY'
import os, subprocess, sys
fd = os.open("f", os.O_RDONLY)
for n in range(2, 30):
    os.stat("f")
    subprocess.run([sys.argv[1], "put", "f", "x" * n], check=True, capture_output=True)
    assert os.stat("f").st_size == n and open("f").read() == "x" * n
PY
}

@test "capabilities count as for system calls: root may lack them, and a user may have them" {
    local bare=(setpriv --bounding-set -all --inh-caps -all)
    mkdir -m 755 theirs && echo old >theirs/f && chown -R 1234 theirs
    ends_with 1 'denied' by "${bare[@]}" --do put theirs/f v
    ends_with 1 'denied' by "${bare[@]}" --do rm theirs/f
    echo new >"$S/src/f" && chown -R 1234 "$S/src"
    ends_with 1 'denied' by "${bare[@]}" --do publish "$S/src" theirs
    ends_with 2 'only root' by "${bare[@]}" --do publish --owner 1234 "$S/src" app
    by "${bare[@]}" --do publish "$S/src" app
    same owner "$(stat -c %u app/f)" 0
    by "${user[@]}" --inh-caps +dac_override --ambient-caps +dac_override --do put app/f v
    holds app/f v
}

@test "the root of a user namespace has power only over the ids that are mapped there" {
    local inside=("${user[@]}" unshare -r)
    "${inside[@]}" true || skip "ordinary users get no user namespace here"
    mkdir -m 1777 shared
    touch shared/{roots,own,foreign-group} && chmod 444 shared/*
    chown 1234:1234 shared/own && chown 1234:77 shared/foreign-group
    ends_with 1 'denied' by "${inside[@]}" --do put shared/roots v
    ends_with 1 'not permitted' by "${inside[@]}" --do rm shared/roots
    ends_with 1 'denied' by "${inside[@]}" --do put shared/foreign-group v
    by "${inside[@]}" --do put shared/own v
    echo 1 >"$S/src/f"
    by "${inside[@]}" --do publish "$S/src" shared/app
    echo 2 >"$S/src/f"
    by "${inside[@]}" --do publish "$S/src" shared/app
    by "${inside[@]}" --do rollback shared/app
    same "the file" "$(stat -c %u:%g shared/app/f) $(<shared/app/f)" '1234:1234 1'
}

@test "put in a user namespace writes the file of a group that is not mapped there" {
    local inside=(setpriv --reuid 1234 --regid 1234 --groups 77 unshare -r)
    "${inside[@]}" true || skip "ordinary users get no user namespace here"
    install -m 660 -g 77 /dev/null key
    by "${inside[@]}" --do put key v
    same "the file" "$(stat -c '%a %u:%g' key) $(<key)" '660 0:77 v'
}

@test "a relative path that cannot be resolved in the tree does not begin at its root" {
    mkdir -p here/{gone,"$t"} "$S/gone"
    echo 1 >key && chmod 666 key && chmod 700 "here/$t"
    cd here
    ends_with 1 'denied' by "${user[@]}" --do get "$t/key" --mount "$MNT"
    ends_with 1 'denied' by "${user[@]}" --do put "$t/key" 2 --mount "$MNT"
    cd gone && rmdir ../gone
    ends_with 1 'No such file' by --do rm "$t/key" --mount "$MNT"
    cd "$S/gone" && rmdir ../gone
    same "from a removed local directory" "$(by --do get "$t/key" --mount "$MNT")" 1
}

@test "nor does one that leads into the tree from outside, so nothing there counts as absent" {
    local path
    mkdir -m 700 shut && echo 1 >shut/key
    ln -s "$T" "$S/link" && ln -s "$T/shut/key" "$S/key" && ln -s "${MNT%/*}" "$S/above"
    cd "$S"
    for path in link/shut/key key "above/${MNT##*/}/$t/shut/key"; do
        ends_with 1 denied as_user wait "$path" --absent --timeout 0 --mount "$MNT"
    done
    cd "${MNT%/*}"
    ends_with 1 denied as_user get "${MNT##*/}/$t/shut/key" --mount "$MNT"
    echo 2 >"$T/key" && mkdir -m 700 "$S/shut" && cd "$S/shut"
    same "from a closed local directory" "$(as_user get "$t/key" --mount "$MNT")" 2
}

@test "a dry run succeeds while another process writes in DEST" {
    local n=0 writer
    install -d -o 1234 app && install -o 1234 /dev/null app/busy && echo 1 >"$S/src/f"
    while [ ! -e "$S/stop" ]; do setsid -w sh -c 'date +%N >app/busy'; done 3>&- &
    writer=$!
    while ((n < 20)) && by --do publish -n "$S/src" app; do n=$((n + 1)); done
    touch "$S/stop" && wait "$writer"
    same "the dry runs" "$n" 20
}

@test "a read-only bind mount refuses a change, and a writable one takes it" {
    mkdir app "$S/bound"
    unshare -m bash -ec 'mount --bind app "$1" && "$0" put "$1/f" 1
        mount -o remount,bind,ro "$1"
        "$0" put "$1/f" 2 2>"$1.said" || true' "$QUORUMFS" "$S/bound"
    holds app/f 1
    grep 'nothing was changed: .*Read-only' "$S/bound.said"
}

@test "the owner of the root cannot make the directory of access tokens" {
    chown 1234 "$MNT"
    run as_user put "$MNT/$(sed -n 's/^#define STORE_PARTS "\([^"]*\)".*/\1/p' "$BATS_TEST_DIRNAME"/../../store/*.h)/x" v
    chown 0 "$MNT"
    [[ $status == 1 && $output == *'not permitted'* ]] || fail "$output"
}

@test "an old revision gives a request no rights, and tells nothing of what is closed today" {
    local old said kind
    mkdir -m 777 closed && mkdir closed/sub given && echo secret >closed/f && printf secret >f
    chown 1234 given
    old=$(rev)
    same "while it is open" "$(raw dry "$old" "$t/f" 100644 secret)" 0
    chmod 700 closed && chmod 600 f && chown 0 given
    for kind in dry change; do
        said=$(for name in f f/x sub/x none none/x; do raw $kind "$old" "$t/closed/$name" 100644; done)
        same "answers about the directory" "$(sort -u <<<"$said")" "125 $t/closed"
        same "the right content" "$(raw $kind "$old" "$t/f" 100644 secret)" "125 $t/f"
        same "a wrong content" "$(raw $kind "$old" "$t/f" 100644 public)" "125 $t/f"
        same "a chmod" "$(raw $kind "$old" "$t/given" 40777)" "125 $t/given"
    done
    same revisions "$(rev)" $((old + 3))
}

@test "a dry run does not tell whether a user has guessed an attribute" {
    mkdir -m 711 d && setfattr -n user.a -v secret d
    same answers "$(raw dry "$(rev)" "$t/d" 40711 '' secret)" "$(raw dry "$(rev)" "$t/d" 40711 '' public)"
}

@test "a request runs only if it is whole, and is read; it reaches no other control file" {
    local before
    chmod 777 .
    before=$(rev)
    same answers "$(raw pieces "$before" "$t/f" 100644 v | xargs)" 'cut 22 95 twice 22 bytes 0 EINVAL files 13 13'
    same revisions "$(rev)" $((before + 1))
}

@test "a descriptor lends no rights to another user, nor takes any" {
    chmod 777 .
    same answers "$(user=(env) && raw passed "$(rev)" "$t/f" 100644 v | xargs)" 'EACCES EACCES EACCES EACCES'
    absent f
}

too_large() { ends_with 1 '16384 changes and 64 MiB: do it in parts' quorumfs "$@"; }

@test "a change that is too large or too deep is refused, with the limit" {
    local before name long
    before=$(rev)
    (cd "$S/src" && seq 16385 | xargs touch)
    too_large publish "$S/src" app
    mkdir "$S/heavy" && (cd "$S/heavy" && seq 65 | xargs truncate -s 1M)
    too_large publish "$S/heavy" app
    name=$(printf 'n%.0s' {1..200})
    long=$(printf "$name/%.0s" {1..21})f
    ends_with 2 'allowed are 4095' quorumfs put "$long" v
    ends_with 2 'allowed are 4095' quorumfs rm -r "$T/$long"
    ends_with 2 'allowed are 4095' quorumfs rollback "$long"
    ends_with 2 'allowed are 4095' quorumfs publish "$S/heavy" "$long"
    mkdir -p "$S/deep/$long"
    ends_with 1 'allowed are 4095' quorumfs publish "$S/deep" app
    same revisions "$(rev)" "$before"
}

# bats test_tags=slow
@test "a removal or a rollback that is too large is refused, and works in parts" {
    local full
    (cd "$S/src" && seq 8200 | xargs touch)
    for part in a b; do quorumfs publish "$S/src" "app/$part" >/dev/null; done
    full=$(rev)
    too_large rm -r app
    for part in a b; do quorumfs rm -r "app/$part"; done
    too_large rollback app "$full"
    quorumfs rollback app/a "$full" >/dev/null
    same files "$(find app -type f | wc -l)" 8200
    quorumfs rm -r app
}
