#!/usr/bin/env bats
# Commands refuse what the kernel would: names that are planted in sticky directories, and what other mounts cover.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
teardown() { leave_token_test; }

setup() {
    enter_token_test
    D=$M1/$T
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1" 2>/dev/null
    mkdir -m 1777 "$D/shared" tmp
    mkdir src && echo new >src/conf
}

plant() { ln -s "$1" "$2" && chown -h 1234 "$2"; }

# is_refused TEXT COMMAND...: it fails, and makes no revision.
is_refused() {
    local before
    before=$(<"$M1/.quorum/revision")
    ends_with 1 "$@"
    same revision "$(<"$M1/.quorum/revision")" "$before"
}

@test "a stranger's link in a sticky directory is not followed" {
    plant ../db/password "$D/shared/report"
    plant ../db "$D/shared/out"
    is_refused 'Permission denied' quorumfs put "$D/shared/report" x
    is_refused 'Permission denied' quorumfs put "$T/shared/out/password" x --mount "$M1"
    is_refused 'Permission denied' quorumfs publish src "$D/shared/out"
    is_refused 'Permission denied' quorumfs rm "$D/shared/out/password"
    is_refused 'Permission denied' quorumfs get "$D/shared/report"
    is_refused 'Permission denied' quorumfs get "$D/shared/report" --at head
    is_refused 'Permission denied' quorumfs get "$T/shared/out/password" --at head --token-file token
    is_refused 'link' quorumfs put "$T/shared/report" x --token-file token
    quorumfs rm "$D/shared/report"
}

@test "nor is one in a local directory, to DEST or to SRC" {
    plant "$D/db" tmp/dest
    plant ../src tmp/src
    is_refused 'Permission denied' quorumfs publish src "$S/tmp/dest"
    is_refused 'not on a quorumfs mount' quorumfs rollback "$S/tmp/dest"
    is_refused 'Permission denied' quorumfs publish tmp/src "$D/app"
    is_refused 'Permission denied' quorumfs publish tmp/src "$T/app" --token-file token
}

@test "a link there is followed if it is one's own, or that of the directory's owner" {
    ln -s ../nginx/conf "$D/shared/roots"
    plant ../nginx/conf "$D/shared/own"
    same 'by a user' "$(as_user get "$D/shared/roots") $(as_user get "$D/shared/own")" '1 1'
    chmod -t "$D/shared"
    same 'without the sticky bit' "$(quorumfs get "$D/shared/own")" 1
}

@test "a stranger's file in a sticky directory gets no content, unless it gets another owner too" {
    local mode before
    echo planted >"$D/shared/tok" && chown 1234 "$D/shared/tok"
    for mode in 1777 1775; do
        chmod "$mode" "$D/shared"
        is_refused 'sticky directory' quorumfs put "$D/shared/tok" SECRET --mode 600
        is_refused 'sticky directory' quorumfs put "$T/shared/tok" SECRET --token-file token
        is_refused 'sticky directory' quorumfs publish src/conf "$T/shared/tok" --token-file token
    done
    before=$(<"$M1/.quorum/revision")
    as_user put "$D/shared/tok" mine
    quorumfs rollback "$D/shared" "$before"
    quorumfs publish src/conf "$D/shared/tok"
    same 'owner and content' "$(stat -c %u "$D/shared/tok") $(<"$D/shared/tok")" '0 new'
}

# under MOUNTS ARGUMENT...: the program, in a namespace in which that piece of shell has run in $D.
under() { within 60 unshare -m sh -c "(cd '$D' && $1)"' && exec "$0" "$@"' "$QUORUMFS" "${@:2}" 3>&-; }

@test "a read-only mount below a path keeps what it shows from being changed" {
    local before mounts='mount --bind -o ro nginx/conf nginx/conf'
    before=$(<"$M1/.quorum/revision")
    echo 2 >"$D/nginx/conf"
    mkdir other && touch other/file
    is_refused 'a read-only mount' under "$mounts" publish src "$D/nginx"
    is_refused 'a read-only mount' under "$mounts" publish other "$D/nginx"
    is_refused 'a read-only mount' under "$mounts" rollback "$D" "$before"
    is_refused 'a read-only mount' under "$mounts" rm -r "$D"
    under "$mounts" publish other "$D/nginx" --exclude conf
    under "$mounts" get -r "$D/nginx" | grep conf
    under 'mount --bind nginx/conf nginx/conf' publish src "$D/nginx"
    is_refused 'another mount' under 'mount --bind nginx nginx' rm -r "$D"
}

@test "what another file system hides is neither shown nor removed" {
    local mounts
    for mounts in 'mount -t tmpfs none db' 'mount --bind nginx db' 'mount --bind /dev/null db/password'; do
        is_refused 'another mount' under "$mounts" get -r "$D"
        is_refused 'another mount' under "$mounts" rm -r "$D"
        is_refused 'another mount' under "$mounts" publish src "$D" -n -p
        is_refused 'another mount' under "$mounts" diff 1 "$D"
        under "$mounts" ls "$D" | grep db
    done
    is_refused 'another mount' under 'mount -t tmpfs none db' ls -r --mount "$M1"
}
