#!/bin/bash
# What the CronJob of the Helm chart runs: it adds a verified backup to /backups, and then removes all
# but the newest KEEP of that tree. With HOLD it only waits, so that cluster.sh can read the volume.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
cd "${BACKUPS:-/backups}"
if [ -n "${HOLD:-}" ]; then
    trap exit TERM
    sleep 3600 &
    wait
    exit
fi
report=$("${QUORUMFS:-quorumfs}" backup .)
echo "$report"
name=$(basename "${report%: revision *}")
(umask 0 && echo "$name ${INSTALLATION:-}" >>.installations) # a later job may have another uid
((KEEP > 0)) || { echo "KEEP is \"$KEEP\", which would remove all backups" >&2 && exit 2; }
"$here/related.sh" "$name" | grep '^quorumfs-.*-r' | head -n "-$KEEP" | xargs -r rm -v --
