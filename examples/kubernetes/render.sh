#!/bin/sh
# Prints members.yaml, which is the chart for those who have no Helm. After a change of the chart:
#     ./render.sh > members.yaml
set -eu
manifests=$(helm template quorumfs "$(dirname "$0")/chart" -n quorumfs \
    --set peerService=members,priorityClassName=quorumfs)
echo "# render.sh prints this file from the chart. For tokens, backups and other values, use the chart."
printf '%s\n' "$manifests" | grep -v -e '^# Source: ' -e '^$'
