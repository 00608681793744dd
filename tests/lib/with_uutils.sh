#!/bin/bash
# with_uutils.sh COMMAND...: runs it with the Rust coreutils first on the PATH, as on newer Ubuntus.
set -euo pipefail
tools=$(mktemp -d)
trap 'rm -r "$tools"' EXIT
chmod 755 "$tools"
ln -s "$("${0%/*}/userland.sh" uutils)"/bin/* "$tools"

leave_out() { # leave_out TOOL FAULT
    rm "$tools/$1"
    echo "# $1 is GNU's, since that of uutils $2"
}

leave_out env 'lacks --default-signal'
leave_out date 'refuses %3N, and fractions of a second'
leave_out timeout 'never sends the signal KILL'
leave_out sync 'calls no fsync'
leave_out cp 'sets attributes in revisions of their own, and opens its target in another way'
leave_out install 'refuses the id of a user without a name, and sets the mode only after the content'
[[ $* != */events.bats ]] || leave_out mkdir 'adds a chmod, which is one more event'
[[ $* != */offline.bats && $* != */close.bats ]] || leave_out mkdir 'looks the name up first, which is a read'
[[ $* != */close.bats ]] || leave_out touch 'looks the name up first, which is a read'
[[ $* != */keys.bats ]] || leave_out mv 'does not meet the refusal that a case is about'
PATH=$tools:$PATH "$@"
