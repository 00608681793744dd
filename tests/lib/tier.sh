#!/bin/bash
# tier.sh FILE: runs the bats tests of a file. Those with the tag `long` run only with QFS_LONG=1.
set -eu
filter=(--filter-tags '!long')
[ -z "${QFS_LONG:-}" ] || filter=()
exec bats --print-output-on-failure --timing "${filter[@]}" "$1"
