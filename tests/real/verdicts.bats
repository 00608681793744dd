#!/usr/bin/env bats
# The verdicts of table.bash. Plain directories stand for ext4 and the members.
# shellcheck disable=SC2034 # table.bash reads these variables

load table

setup() {
    S=$BATS_TEST_TMPDIR T=t
    EXT4=$S/ext4 M1=$S/m M2=$S/m
    mkdir "$EXT4" "$M1"
}

says() { if on_peer; then echo "$1"; else echo "$2"; fi; } # says PEER OURS

@test "another output fails" {
    fails_with 'differs from ext4' row says a b
}

@test "a command that fails ends the job, and a stated difference passes" {
    job() {
        echo begun
        on_peer
        echo ended
    }
    differs $'ended\nexit status 0' 'exit status 1' "a reason"
    row job
}

@test "a stated difference that is gone fails" {
    differs a b "a reason"
    fails_with 'differs from ext4' row says a a
}

@test "a further difference fails" {
    differs a b "a reason"
    fails_with 'differs from ext4' row says $'a\nc' $'b\nd'
}

@test "a difference from a line that the peer does not print fails" {
    differs c b "a reason"
    fails_with 'no difference from ext4' row says a a
}

@test "a missing program fails, although both runs agree" {
    fails_with 'the job fails on ext4' row status_of "a call" "$S/missing"
}

@test "a job that prints nothing fails" {
    fails_with 'prints nothing' row true
}

@test "a row that points at no case fails" {
    fails_with 'has no case' see mount/tools.bats 'no such case'
}
