#!/bin/bash
# everyday.sh OTHER [OPTION of compare.py...]: a put, a read, and a reader beside a busy writer, by
# turns with OTHER, the program of another release. They run on the leader and on a follower, first
# with the fast disk and then with slow ones. It takes about three minutes, and needs root.
set -euo pipefail
other=${1:?usage: everyday.sh OTHER [OPTION of compare.py...]}
shift
compare=("$(dirname "$0")/compare.py" --other "$other" --seconds 0.6 "$@")
cases=(mount-put-follower mount-get mount-get-leader 'mount-busy-*')

"${compare[@]}" --profile fast mount-put "${cases[@]}"
echo
"${compare[@]}" --profile zones mount-put-leader "${cases[@]}"
