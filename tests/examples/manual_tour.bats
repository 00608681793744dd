#!/usr/bin/env bats
# The tour of .quorum, and its short form in .quorum/README: see lib/manual.bash.
load ../lib/harness
load ../lib/netns
load ../lib/machines
load ../lib/manual

@test "the tour of .quorum prints what it shows" {
    three_members
    types tour.md
}

@test "the commands in .quorum/README can be typed in their order" {
    local lines
    one_member
    mapfile -t lines < <(at 1 sed -n 's/^  /host1# /p' /mnt/q/.quorum/README)
    ((${#lines[@]} >= 10))
    types 'host1# cd /mnt/q' "${lines[@]}"
    same "the file of the transaction" "$(at 1 cat /mnt/q/key)" two
}
