#!/bin/bash
# related.sh NAME: lists the backups in /backups that are of the same tree as NAME, oldest first.
#
# The id of the cluster cannot tell, because a restore changes it. But the file of each access token
# has a random "proof" line, which a restore keeps, and which stays in the history after a rotation.
# The CronJob needs a token, so each of its backups has such a line.
#
# A second installation that was restored from such a backup has the same lines, but is another tree.
# So the file .installations says which one has made each backup. It lacks the backups of 0.6.0.
set -euo pipefail
export LC_ALL=C
cd "${BACKUPS:-/backups}"
if ! proofs=$(grep -azoE '#!proof [0-9a-f]{64}' -- "$1" | tr '\0' '\n' | sort -u); then
    echo "cannot tell which tree \"$1\" belongs to, because no access token was found in it" >&2
    exit 1
fi
foreign=''
[ ! -e .installations ] || foreign=$(awk -v name="$1" '$2 { maker[$1] = $2 }
    END { own = maker[name]; for (file in maker) if (maker[file] != own) print file }' .installations)
# shellcheck disable=SC2062 # the patterns come from standard input
grep -azlF --file=- quorumfs-*.db <<<"$proofs" | grep -vxF --file=<(echo "$foreign") | sort -V
