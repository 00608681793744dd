#!/bin/bash
# Lets what a test creates directly in /var/lib end with its mount namespace. A follower of root has
# its state there, and a test must neither leave such state behind, nor remove that of a real one.
# The other directories stay, since the source tree or the build may be in one of them.
set -eu
shopt -s nullglob
cd /var/lib
mount -t tmpfs -o mode=755 tmpfs /var/lib # relative paths still lead to the covered directory
table=/var/lib/.fstab files=()
for entry in *; do
    if [[ $entry == quorumfs-follow ]]; then
        continue
    elif [[ -d $entry && ! -L $entry ]]; then
        entry=${entry// /\\040}
        echo "./$entry /var/lib/$entry none rbind,X-mount.mkdir"
    elif [[ -L $entry || -f $entry && -r $entry ]]; then # not a dead mount, for one
        files+=("./$entry")
    fi
done >$table
mount --no-canonicalize --all --fstab $table # a process for each would take longer than many tests
rm $table
((${#files[@]} == 0)) || cp -P "${files[@]}" /var/lib
