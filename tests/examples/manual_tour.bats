#!/usr/bin/env bats
# The tour of .quorum, and its short form in .quorum/README: see lib/manual.bash.
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/manual

@test "the tour of .quorum prints what it shows" {
    three_members
    types 'host2# quorumfs status --wait' tour.md # host2 may be the last to hear of the third voter
}

@test "the commands in .quorum/README can be typed in their order, twice" {
    local lines
    one_member
    mapfile -t lines < <(at 1 sed -n 's/^  /host1# /p' /mnt/q/.quorum/README)
    ((${#lines[@]} >= 10))
    types 'host1# cd /mnt/q' "${lines[@]}" "${lines[@]}"
    same "the file of the transaction" "$(at 1 cat /mnt/q/key)" two
}

@test "why does not blame the empty line of a commit for a malformed condition" {
    one_member
    at 1 bash -c 'cd /mnt/q/.quorum && mkdir txn/t && ! echo nonsense >txn/t/require && ! echo >txn/t/commit'
    same why "$(at 1 cat /mnt/q/.quorum/why)" "txn/t/commit: an earlier write was refused; the transaction's file \"status\" says why"
}
