#!/bin/bash
# scripts.sh ROOT: every shell script parses, and can be executed where it is meant to be.
set -euo pipefail
cd "$1"
bad=0 n=0
while IFS= read -r -d '' script; do
    n=$((n + 1))
    bash -n "$script" || bad=1
done < <(find examples tests .ci -type f \( -name '*.sh' -o -name '*.bash' -o -name run \) -print0)
[ $n -gt 0 ] || { echo "no scripts found"; exit 1; }
for script in examples/*.sh tests/run.sh .ci/run; do [ -x "$script" ] || { echo "$script is not executable"; bad=1; }; done
exit $bad
