#!/bin/bash
# format.sh ROOT: new files pass the formatter and the linter of their language, tests too. The
# files from before this check are left out: tests/lint/unformatted names them. tidy.sh lints C.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/lint/new_files.bash
. "$here/new_files.bash"
needs_debian_12
cd "$1"
bad=0

check() { # check PATTERN COMMAND...: runs the command on the new files that match
    new_files tests/lint/unformatted "$1" | xargs -rd '\n' "${@:2}" || bad=1
}

check '\.[ch]$' clang-format --style="file:$here/../../.clang-format" --dry-run -Werror
check '\.(sh|bash|bats)$' shellcheck --external-sources
# shellcheck disable=SC2016 # the inner shell expands it
check '\.go$' sh -c '! gofmt -d "$@" 2>&1 | grep .' sh
check '\.py$' black --quiet --check --diff --line-length 100
check '\.py$' pyflakes3
check '\.py$' env MYPYPATH=tests/lib mypy --disallow-untyped-defs --follow-imports silent --cache-dir /dev/null
[ $bad = 0 ] || echo "If a file only has a new name, write that name into tests/lint/unformatted."
exit $bad
