#!/usr/bin/env bats
# The reports of followers are shown, hidden and stored as in 0.11.0, whichever release the member
# and the commands are of. One data directory is served by each release in turn.
# bats file_tags=slow
# shellcheck disable=SC2016,SC2153,SC2154,SC2164
load ../lib/harness
load ../lib/cluster
load ../lib/commands

setup_file() {
    local released
    released=$("$QFS_LIB/release.sh")
    QUORUMFS=$released cluster_file 1 && allow_log 'parts: |control: '
    install "$released" "$QFS_ROOT/old"
    install "$QUORUMFS" "$QFS_ROOT/new"
    make_tree
    quorumfs token create narrow --publish open -o "$QFS_ROOT/narrow" --mount "$M1"
    quorumfs token create wide --publish open --publish shut -o "$QFS_ROOT/wide" --mount "$M1"
    quorumfs token create edge --read open/conf --read other -o "$QFS_ROOT/edge" --mount "$M1"
    make_changes
}
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test && S=$QFS_ROOT/s$BATS_TEST_NUMBER && mkdir "$S" && cd "$S"; }
teardown() {
    [ -z "${job:-}" ] || { kill "$job" && wait "$job"; } || true
    leave_cluster_test
}

make_tree() {
    mkdir -p "$M1"/{open/conf,shut/secret,unlisted/secret,other} "$M1/open/50% a"$'\t'b
    chmod 700 "$M1/shut"
    chmod 711 "$M1/unlisted"
    ln -s conf "$M1/open/link"
    write_on 1 open/conf/site 0
    within 60 "$QUORUMFS" publish "$M1/open" "$M1/open" --owner 1234:0 # a chown could be a step of the last change
}

# Nothing may change behind LAST: a follower that has not seen a change is lost after a minute.
make_changes() {
    local i
    FIRST=$(on 1 rev)
    for i in 1 2 3; do write_on 1 shut/secret/key "$i" && write_on 1 open/conf/site "$i"; done
    LAST=$(on 1 rev)
    export FIRST LAST
}

# serve_by RELEASE SEED: with no follower on the mount. With a SEED, some with a token are absent.
serve_by() {
    member_end 1
    rm -f "$QFS_ROOT"/d1/{reports,followers}
    [ -z "${2:-}" ] ||
        "$BATS_TEST_DIRNAME/reports.py" stored "$2" "$FIRST" "$LAST" >"$QFS_ROOT/d1/followers"
    start_by "$1"
}
start_by() { QUORUMFS=$QFS_ROOT/$1 members_start 1 && wait_all_follow && cd "$S"; }

as_other() { setpriv --reuid 1234 --regid 1234 --clear-groups "$@"; }
without_ages() { sed -E 's/^(([^\t]*\t){3})[0-9]+/\1AGE/'; }

show_files() {
    without_ages <"$M1/.quorum/followers"
    without_ages <"$M1/.quorum/delays"
    as_other cat "$M1/.quorum/delays" | without_ages
}

# show COMMAND...: all that it prints, and its status.
show() {
    { "$@" 2>&1 3>&- && echo 'status 0' || echo "status $?"; } |
        sed -E 's/("due_in_seconds": *)[1-9][0-9]*/\1TIME/g'
}

show_commands() { # show_commands RELEASE
    local token program=(timeout 120 "$QFS_ROOT/$1")
    show "${program[@]}" rollout "$M1" --json
    show "${program[@]}" rollback "$M1/open/conf" --now -n
    show as_other "${program[@]}" rollback "$M1/open/conf" --now -n
    for token in narrow wide; do
        show "${program[@]}" rollout open --json --token-file "$QFS_ROOT/$token"
        show "${program[@]}" rollback open/conf --now -n --token-file "$QFS_ROOT/$token"
    done
}

# observe MEMBER: appends to the files MEMBER.old and MEMBER.new, by the release of the commands.
observe() {
    local commands
    for commands in old new; do
        { show_files && show_commands "$commands"; } >>"$1.$commands"
    done
}

all_are_as_before() {
    local file
    for file in old.new new.old new.new; do diff -u old.old "$file"; done
}

withdraw_all() {
    local name
    grep -v '^0' "$M1/.quorum/followers" | cut -f5 >names
    while IFS= read -r name; do printf '%s\n' "$name" >"$M1/.quorum/followers"; done <names
}

@test "random reports give the outputs and the stored files of 0.11.0" {
    local member round seed=${QFS_SEED:-1} text
    for member in old new; do
        serve_by "$member"
        for ((round = 0; round < $(rounds_of 8 60); round++)); do
            ((round == 0)) || withdraw_all
            "$BATS_TEST_DIRNAME/reports.py" mount "$seed.$round" "$M1/.quorum/followers" "$FIRST" "$LAST"
            observe "$member"
        done
        member_end 1
        cat "$QFS_ROOT/d1/reports" >"$S/$member.stored" || true # all may have departed
        start_by "$member"
        observe "$member"
        serve_by "$member" "$seed"
        observe "$member"
    done
    all_are_as_before
    diff -u old.stored new.stored
    for text in 'reason is hidden' 'a secret' $'\tpartial' $'\tlink' 'taken yet' 'edge0'; do
        grep -qF "$text" old.old || fail "no output has \"$text\""
    done
}

has_refused() { [ "$(grep -cP '\trefused\t' "$M1/.quorum/followers")" = "$1" ]; }

# show_refusal RELEASE REPORTS PATH OPTION...: of a follower whose name and reason are too long.
show_refusal() {
    local dir
    dir=$S/$(printf 'a%%%.0s' {1..70})
    "$QFS_ROOT/$1" follow "${@:3}" "$dir" --delay 1h \
        --check 'printf "%%%%\t%.0s" $(seq 300); false' &>>out 3>&- &
    job=$!
    wait_until 60 has_refused "$2"
    grep -P '\trefused\t' "$M1/.quorum/followers" | without_ages | sed -E 's/\t[0-9]+$/\tPROCESS/'
    kill "$job"
    wait "$job" || true # it dies of the signal
    job=
    wait_until 60 has_refused 0
    rm -rf "$dir"
}

@test "a follower shortens its name and its reason as in 0.11.0" {
    local member commands
    for member in old new; do
        serve_by "$member"
        for commands in old new; do
            show_refusal "$commands" 1 "$M1/open/link" >>"$member.$commands"
            show_refusal "$commands" 1 open/conf --token-file "$QFS_ROOT/edge" >>"$member.$commands"
        done
    done
    all_are_as_before
    same 'the longest report' "$(head -1 old.old | cut -f5- | tr -d '\n' | wc -c)" 1024
}
