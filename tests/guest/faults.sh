#!/bin/bash
# Runs in a guest: the tests of faults that only other kernels have shown.
set -euo pipefail
cd "$(dirname "$0")/../mount"
child="a child that writes to its parent's file finds the end"
splice='a stream does not seem to end for a program that uses sendfile or splice'

[ "$(bats --count --filter "^($child|$splice)\$" version.bats copies.bats)" = 2 ]
bats --print-output-on-failure --timing --filter "^($child|$splice)\$" version.bats copies.bats
awake='^a caller that is never seen asleep '
[ "$(bats --count --filter "$awake" barrier.bats)" = 1 ]
bats --print-output-on-failure --timing --filter "$awake" barrier.bats
held='^(each kind of lock keeps|a crash at each step of a close)'
[ "$(bats --count --filter "$held" resume.bats)" = 2 ]
bats --print-output-on-failure --timing --filter "$held" resume.bats
pages='^(no call fails on a file at rest|a read by io_uring|a descriptor that has been idle)'
[ "$(bats --count --filter "$pages" splice.bats)" = 3 ]
bats --print-output-on-failure --timing --filter "$pages" splice.bats
../lib/tier.sh untagged kernel.bats
../lib/tier.sh untagged bystander.bats
[ -z "${QFS_LONG:-}" ] || ../lib/tier.sh long bystander.bats
