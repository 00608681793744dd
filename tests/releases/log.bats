#!/usr/bin/env bats
# Scripts read the output of `log`, so it stays as 0.9.0 has printed it.
# bats file_tags=slow
load ../lib/harness
load ../lib/commands
setup_file() {
    RELEASED=$("$QFS_LIB/release.sh" 2eae02ab)
    export RELEASED
    mount_file
}
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

@test "in a pipe, and as JSON, the log is that of 0.9.0" {
    local began options
    began=$(rev)
    seq 5 >f
    within 60 vim -u NONE -i NONE -N -e --cmd 'set backupskip= updatecount=200' -c 2d -c wq f </dev/null >/dev/null
    sed -i 1d f
    rsync -a f g
    touch g
    quorumfs put "$T/brief" 1 --ttl 2s -m 'for a moment'
    wait_until 60 test ! -e brief
    for options in '' -p --json '-n 3' "--si $((began + 6))" "--json --l 2" '--p --la 9'; do
        # shellcheck disable=SC2086
        quorumfs log "$T" $options >"$S/new"
        # shellcheck disable=SC2086
        QUORUMFS=$RELEASED quorumfs log "$T" $options >"$S/old"
        [ -s "$S/old" ]
        diff "$S/old" "$S/new"
    done
    same 'JSON on a terminal' "$(on_terminal "'$QUORUMFS' log --json $T")" "$(on_terminal "'$RELEASED' log --json $T")"
    timeout 60 "$QUORUMFS" log -f "$T" 3>&- | head -20 >"$S/new" &
    timeout 60 "$RELEASED" log -f "$T" 3>&- | head -20 >"$S/old"
    wait $!
    diff "$S/old" "$S/new"
}
