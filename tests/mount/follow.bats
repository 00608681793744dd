#!/usr/bin/env bats
# quorumfs follow. The check and the reload are shell commands that look at the file `conf`.
# shellcheck disable=SC2016 # the inner shells expand it
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    live=$S/etc/live
    jobs=()
    echo 1 >conf
    cd "$S" || return 1
    hooks=(--check '! grep typo conf' --reload "cat conf >>$S/loaded; ! grep crash conf")
}
teardown() {
    [ ${#jobs[@]} = 0 ] || { kill -9 "${jobs[@]}" && wait "${jobs[@]}"; } 2>/dev/null || true
    ! mounted "$S/etc" || umount -l "$S/etc"
    leave_test
}

# follow ARGUMENT...: in the background. $job is its process.
follow() {
    "$QUORUMFS" follow "$T" "$live" "$@" >>"$S/out" 2>&1 3>&- </dev/null &
    job=$!
    jobs+=("$job")
}
once() { quorumfs follow --once "$T" "$live" "$@"; }
is_equal() { same differences "$(rsync -acni --no-times --delete "$T/" "$live/..data/")" ''; }
runs() { wait_until 10 eval "grep -qx '$1' '$live/conf' && [ ! -L '$live/..back' ]"; }
# shellcheck disable=SC2012 # the names are ours
layout() { LC_ALL=C ls -A "$live" | sed -E 's/^\.\.[0-9]+\..{6}$/COPY/' | xargs; }

@test "follow keeps a copy with modes, owners and links, and never changes one that is in use" {
    mkdir -m 750 "$T/d" "$T/was-dir" && echo 1 | tee "$T"/{d/f,d/same,same,was-dir/f,gone} "$T"/$'odd \n\xff'
    chown 7:8 "$T/d/f" && ln -s /etc "$T/link"
    follow "${hooks[@]}"
    runs 1
    is_equal
    exec 8<"$live/d/f"
    inode=$(stat -Lc %i "$live/same")
    echo 2 >"$T/d/f" && chmod 600 "$T/d/f" && mv "$T/d" "$T/e" && mv "$T/e" "$T/d"
    rm -r "$T"/{was-dir,gone,link,odd*} && touch "$T/was-dir" && mkdir "$T/link" && echo 2 | tee "$T/link/f" "$T/conf"
    runs 2
    is_equal
    same "the old file" "$(cat <&8)" 1
    same "an unchanged file" "$(stat -Lc %i "$live/same")" "$inode"
    becomes layout 'COPY ..data conf d link same was-dir' layout
    same link "$(readlink "$live/conf")" ..data/conf
    ends_with 1 'another quorumfs follow' once
    sed -i s/2/edited/ "$live/conf" # this puts a file in the place of the link
    echo 3 >"$T/conf"
    wait_until 10 grep -q "is refused: \"$live/conf\" was made by somebody else" out
}

draft_is_ready() { [ "$(find "$live"/..0.* -type f 2>/dev/null | wc -l)" = 1001 ]; }

follow_large_directory() {
    mkdir -p src/d && echo 1 >src/conf && touch src/d/{1..1000}
    quorumfs publish src "$T" >/dev/null
    follow "${hooks[@]}"
    wait_until 20 draft_is_ready
}

@test "the next copy of a large directory is linked in advance, and no old copy is used again" {
    local draft round
    follow_large_directory
    exec 8<"$live/..data"
    for round in 2 3; do
        draft=$(stat -c %i "$live"/..0.*)
        echo $round >"$T/conf"
        runs $round
        same "the copy in use" "$(stat -Lc %i "$live/..data")" "$draft"
        wait_until 10 draft_is_ready
    done
    same "the first copy" "$(ls /dev/fd/8/)" ''
    kill "$job"
    wait "$job" || true
    same layout "$(layout)" 'COPY ..data conf d'
}

# bats test_tags=long
@test "links that were made in advance keep nothing of a refused revision, and hide no local edit" {
    follow_large_directory
    mv "$T/d/1" "$T/d/refused" && echo typo >"$T/conf"
    wait_until 10 grep -q 'is refused' out
    mv "$T/d/refused" "$T/d/1" && echo 2 >"$T/conf"
    runs 2
    is_equal
    wait_until 10 draft_is_ready
    rm "$live/d/2"
    daemon_kill
    daemon_start
    wait_until 20 test -e "$live/d/2"
    is_equal
}

@test "a follower that compares all does not ask the mount for each file" {
    touch "$T"/same{1..3}
    once
    echo 2 >"$T/conf"
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 within 30 strace -y -o calls -e trace=%file \
        "$QUORUMFS" follow --once "$T" "$live" 3>&-
    is_equal
    same "calls for single files" "$(grep -c '/.quorum/at/.*"same' calls)" 0
}

@test "a failed check switches nothing, and a failed reload brings the last good revision back" {
    once "${hooks[@]}"
    echo typo >"$T/conf"
    ! once "${hooks[@]}" 2>said || false
    grep -q "revision $(rev) is refused: the check failed with status 1: typo" said
    echo crash >"$T/conf"
    ! once "${hooks[@]}" || false
    ends_with 1 'the check did not end within 0.1 s' once --check 'sleep 600' --timeout 100ms
    touch "$T/..data"
    ends_with 1 'begins with two dots' once
    rm "$T/..data"
    ends_with 1 'there is no directory' quorumfs follow --once "$T/none" "$live"
    same reloads "$(xargs <loaded)" '1 crash 1'
    holds "$live/conf" '1\n'
    same layout "$(layout)" 'COPY ..data conf'
}

@test "a switch that kill -9 has interrupted is undone at the next start, also without the tree" {
    once
    echo 2 | tee "$T/conf" "$T/new"
    ends_with 137 '' once --reload 'kill -9 $PPID'
    holds "$live/conf" '2\n'
    ends_with 1 'not on a quorumfs' quorumfs follow --once "$S/unmounted" "$live" "${hooks[@]}"
    same reloads "$(xargs <loaded)" 1
    same layout "$(layout)" 'COPY ..data conf'
}

@test "a new name has its link before the switch, and the next start removes one that leads nowhere" {
    killed_at_switch() {
        within 30 strace -o /dev/null -e 'inject=/^rename:error=EIO:signal=KILL' \
            "$QUORUMFS" follow --once "$T" "$live" 3>&-
    }
    for name in first second; do # the first round fills an empty directory
        touch "$T/$name"
        run killed_at_switch
        same status "$status" 137
        same link "$(readlink "$live/$name")" "..data/$name"
        rm "$T/$name"
        once
        same layout "$(layout)" 'COPY ..data conf'
    done
}

@test "a full disk leaves the copy whole" {
    mkdir etc && mount -t tmpfs -o size=64k none etc
    once
    echo 2 >"$T/conf" && head -c 100000 /dev/zero >"$T/large"
    ends_with 1 'No space left' once
    holds "$live/conf" '1\n'
    same layout "$(layout)" 'COPY ..data conf'
}

@test "follow takes no directory of somebody else, mends an edited copy, and works without root" {
    mkdir -p "$live" && touch "$live/mine"
    ends_with 1 'needs a new or empty directory' once
    ends_with 2 'has to be a local directory' quorumfs follow --once "$T" "$T/copy"
    rm "$live/mine" && chown 1234 "$live"
    mkdir "$T/d" && echo 1 >"$T/d/f" && chmod 4755 "$T/d/f" && chmod 555 "$T/d" "$T"
    as_user follow --once "$T" "$live"
    same mode "$(stat -c %a "$live/d/f")" 755
    same "with nothing to do" "$(as_user follow --once "$T" "$live")" ''
    echo edited >"$live/d/f"
    as_user follow --once "$T" "$live"
    holds "$live/d/f" '1\n'
    same layout "$(layout)" 'COPY ..data conf d'
}

@test "--delay fills an empty directory at once, and takes only what has been the newest for so long" {
    once --delay 1h "${hooks[@]}"
    echo 2 >"$T/conf"
    once --delay 1h "${hooks[@]}" | grep -q "revision $(rev) is due in 3[56].. s"
    same reloads "$(xargs <loaded)" 1
    echo 3 >"$T/conf"
    follow --delay 500ms "${hooks[@]}"
    runs 3
    same reloads "$(xargs <loaded)" '1 3'
}

@test "follow waits for its mount, and outlives it" {
    daemon_end
    follow
    wait_until 10 grep -q 'stays as it is for now' "$S/out"
    daemon_start
    runs 1
    daemon_kill
    daemon_start
    echo 2 >"$T/conf"
    runs 2
}

@test "the unit starts follow with the settings of its example" {
    local unit=$BATS_TEST_DIRNAME/../../examples/systemd/quorumfs-follow@.service
    (
        eval "$(sed -n 's/^Environment=//p' "$unit"; sed -n 's/^#     //p' "$unit")"
        # shellcheck disable=SC2034 # the line of the unit uses them
        FROM=$T TO=$live CHECK='test -s "$PWD/conf"' RELOAD="touch $S/loaded"
        eval "quorumfs follow --once $(sed -n 's/^ExecStart=.* follow //p' "$unit" | sed 's/\${[A-Z]*}/"&"/g')"
    )
    [ -e loaded ]
}

# bats test_tags=long
@test "a follower keeps a wiped secret until it switches" {
    echo hunter2 >"$T/secret"
    once
    rm "$T/secret"
    echo wipe >"$MNT/.quorum/compact"
    once --delay 1h
    holds "$live/secret" 'hunter2\n'
    once
    ! grep -r hunter2 "$live" || false
}

# nginx_conf PORT: the configuration in the tree.
nginx_conf() {
    echo "pid $S/nginx.pid; error_log $S/nginx.log; events {} http { access_log off; server { listen 127.0.0.1:$1; return 200; } }" >"$T/conf"
}

# bats test_tags=long
@test "the guide's RELOAD that waits for a worker notices that nginx cannot take a port" {
    local reload nginx signal="kill -HUP \$(cat $S/nginx.pid)" check='nginx -e stderr -t -c "$PWD/conf"' status=0
    reload=$(sed -n "s/^RELOAD='\(newest.*\)'$/\1/p" "$BATS_TEST_DIRNAME/../../fs/manual/guide.md")
    reload=${reload/\/run/$S}
    reload=${reload/systemctl reload nginx/$signal}
    python3 -c 'import signal, socket; s = socket.create_server(("127.0.0.1", 18082)); print(flush=True); signal.pause()' >"$S/taken" 3>&- &
    jobs+=("$!")
    nginx_conf 18080
    once --reload "$reload"
    nginx -e stderr -c "$live/conf" -g 'daemon off;' 3>&- &
    nginx=$!
    {
        wait_until 10 test -s "$S/taken" && wait_until 10 curl -sf --noproxy '*' http://127.0.0.1:18080/ &&
            nginx_conf 18081 && once --check "$check" --reload "$reload" &&
            curl -sf --noproxy '*' http://127.0.0.1:18081/ &&
            nginx_conf 18082 && fails_with 'the reload did not end' once --check "$check" --reload "$reload" --timeout 5s &&
            grep 18081 "$live/conf" &&
            once --check "$check" --reload "$signal" # the signal alone reports success
    } || status=$?
    kill "$nginx"
    wait "$nginx"
    same status "$status" 0
}
