#!/bin/bash
# hardened.sh PROGRAM: the hardening flags have reached the program.
set -euo pipefail
facts=$(readelf --wide --dynamic --syms --program-headers "$1")
bad=0

expect() { # expect PATTERN WHAT
    grep -Eq "$1" <<<"$facts" || { echo "the program has no $2" && bad=1; }
}

expect __stack_chk_fail 'stack protector'
expect '__v?snprintf_chk' 'checks of _FORTIFY_SOURCE'
expect GNU_RELRO 'read-only relocations'
expect BIND_NOW 'immediate binding'
expect 'Flags:.* PIE' 'position-independent code'
expect 'GNU_STACK.* RW ' 'protection against code on the stack'
exit $bad
