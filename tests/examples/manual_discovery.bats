#!/usr/bin/env bats
# watch --latest and announce --check, on a mount and with tokens; and the manual's load balancer.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/recipes
setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir -p "$S" "$M1/$T" && cd "$S" || return 1
    quorumfs token create "r$T" --mount "$M1" --read "$T" -o reader
    quorumfs token create "a$T" --mount "$M1" --announce "$T" -o announcer
}
teardown() {
    kill -CONT "$(on 1 daemon_pid)"
    end_all
    leave_cluster_test
}

# by_both FUNCTION TOKEN: it gets `way`, the options; `P`, a path in the tree; and a new $S.
by_both() {
    local top=$S name job
    for name in mount token; do
        S=$top/$name P=$T/$name way=(--mount "$M1")
        [ $name = mount ] || way=(--token-file "$top/$2")
        mkdir "$S" && cd "$S" || return 1
        "$1"
        for job in "${!GROUP[@]}"; do end "$job"; done
    done
}

pid_of() { pgrep -P "${GROUP[$1]}"; }
set_value() { quorumfs put "$M1/$P/${2:-f}" "$1"$'\n' >/dev/null; }
last_line_is() { becomes "the last run" "$1" tail -n 1 "$S/watch.out"; }

# The command prints the file, and then waits for as long as `hold` exists.
watch_file() {
    start watch quorumfs watch --latest "$P" "${way[@]}" -- sh -c \
        'cat "$0" || echo none; while [ -e hold ]; do sleep 0.05; done' "$M1/$P/f"
}

bursts() {
    watch_file
    prints watch none
    mkdir src
    for name in f {1..100}; do echo one >"src/$name"; done
    quorumfs publish src "$M1/$P" >/dev/null
    prints watch 'none one'
    touch hold
    set_value two
    last_line_is two
    set_value three
    rm hold
    last_line_is three
    (($(wc -l <watch.out) <= 5))
}

@test "watch --latest runs once for a publish, and again for a change during its run" { by_both bursts reader; }

swap_files() {
    set_value one
    watch_file
    prints watch one
    echo edited >"$M1/$P/.f.swp"
    sleep 0.5 # in which a run would begin; a slow machine can only miss that
    set_value two
    last_line_is two
    prints watch 'one two'
}

@test "watch --latest runs nothing for a swap file" { by_both swap_files reader; }

undone() {
    set_value one
    start watch quorumfs watch --latest "$P" "${way[@]}" -- sh -c \
        '[ -e once ] || echo >"$0/new"; ls "$0" | xargs; [ -e once ] || { sleep 1; rm "$0/new"; }; touch once' "$M1/$P"
    prints watch 'f new f'
}

@test "watch --latest runs again if its command may have seen a change that was undone" { by_both undone reader; }

compaction() {
    set_value one
    touch hold
    watch_file
    prints watch one
    set_value two
    set_value three
    quorumfs compact --mount "$M1" "$(on 1 rev)"
    rm hold
    last_line_is three
    set_value four
    last_line_is four
}

@test "watch --latest outlasts a compaction" { by_both compaction reader; }

outage() {
    set_value one
    member_end 1
    watch_file
    wait_until 10 grep 'waiting for the cluster' "$S/watch.err"
    members_start 1
    last_line_is one
    member_end 1
    members_start 1
    set_value two
    last_line_is two
}

@test "watch --latest waits for a member at its start, and outlasts a restart" { by_both outage reader; }

restore() {
    set_value old
    quorumfs backup "$M1" "$S/backup.db"
    set_value new
    watch_file
    prints watch new
    member_end 1
    rm -r "$QFS_ROOT/d1"
    quorumfs restore "$S/backup.db" "$QFS_ROOT/d1" --id 1 --cluster "$CLUSTER_LIST" --key "$QFS_ROOT/key"
    members_start 1
    quorumfs invite "$M1" --members >>"$S/../reader"
    last_line_is old
    set_value newer
    last_line_is newer
}

@test "watch --latest outlasts a restore" { by_both restore reader; }

@test "watch --latest works with a token that reads the log" {
    quorumfs token create "h$T" --mount "$M1" --history "$T" -o historian
    by_both undone historian
}

@test "watch --latest ends when its token is revoked, and refuses what cannot work" {
    start watch quorumfs watch --latest "$T" --token-file reader -- echo run
    prints watch run
    quorumfs token revoke "r$T" --mount "$M1"
    exits watch 3
    ends_with 2 COMMAND quorumfs watch --latest "$M1/$T"
    ends_with 2 'exclude each other' quorumfs watch --latest "$M1/$T" --since 1 -- true
    ends_with 127 'cannot run' quorumfs watch --latest "$M1/$T" -- nonesuch
    ends_with 1 'not on a quorumfs mount' quorumfs watch --latest "$S/typo" -- true
}

checks() {
    start service quorumfs announce "$P/f" up "${way[@]}" --interval 100ms --timeout 1s \
        --check 'echo >>checks; [ ! -e hang ] || { sleep 1000 & echo $! >>hung; wait; }; [ -e ready ]' -- "${JOB[@]}" end
    prints service begun
    wait_until 10 awk 'END { exit NR < 3 }' checks
    absent "$M1/$P/f"
    for fault in 'rm ready' 'touch hang'; do
        touch ready
        becomes value up cat "$M1/$P/f"
        $fault
        wait_until 10 test ! -e "$M1/$P/f"
    done
    wait_until 10 test ! -e "/proc/$(head -n 1 hung)"
    rm hang
    becomes value up cat "$M1/$P/f"
    touch end
    exits service 0
    absent "$M1/$P/f"
    wait_until 10 eval '! pgrep -f -- "announce $P/f"'
}

@test "announce --check lists a service only while its check succeeds" { by_both checks announcer; }

@test "announce --check removes its file after a restart during which the check failed" {
    touch "$S/ready"
    start service quorumfs announce "$M1/$T/f" up --ttl 1h --interval 100ms --check 'test -e ready' -- "${JOB[@]}" end
    becomes value up cat "$M1/$T/f"
    member_end 1
    wait_until 10 grep 'not announced for now' "$S/service.err"
    members_start 1
    wait_until 10 grep 'announced again' "$S/service.err"
    member_end 1
    rm "$S/ready"
    wait_until 10 grep 'cannot be removed' "$S/service.err"
    members_start 1
    becomes entries '' ls "$M1/$T"
    same leases "$(ls "$M1/.quorum/leases")" ''
    touch "$S/ready"
    becomes value up cat "$M1/$T/f"
}

successor() {
    touch ready
    start older quorumfs announce "$P/f" older "${way[@]}" --ttl 3s --interval 100ms --check 'test -e ready' -- "${JOB[@]}" never
    becomes value older cat "$M1/$P/f"
    start newer quorumfs announce "$P/f" newer "${way[@]}" --check true -- "${JOB[@]}" end
    becomes value newer cat "$M1/$P/f"
    rm ready
    wait_until 10 grep 'has failed' older.err
    touch ready
    wait_until 10 grep succeeds older.err
    sleep 0.5 # in which it would take the file; a slow machine can only miss that
    same value "$(cat "$M1/$P/f")" newer
    touch end
    exits newer 0
    becomes value older cat "$M1/$P/f"
}

@test "announce --check leaves the file to a later announce when it recovers" { by_both successor announcer; }

LOOKS_AT_TERM=(sh -c 'trap "cat $0 || echo gone; exit 7" TERM; echo begun; while :; do sleep 0.05; done')

terms() {
    local check
    for check in '' --check=true; do
        rm -f service.out
        start service quorumfs announce "$P/f" up "${way[@]}" ${check:+"$check"} -- "${LOOKS_AT_TERM[@]}" "$M1/$P/f"
        prints service begun
        becomes value up cat "$M1/$P/f"
        kill "$(pid_of service)"
        exits service 7
        prints service 'begun gone'
    done
}

@test "announce removes its file before it passes SIGTERM on" { by_both terms announcer; }

hung_member() {
    start service quorumfs announce "$P/f" up "${way[@]}" -- "${LOOKS_AT_TERM[@]}" none
    prints service begun
    member_pause 1
    kill "$(pid_of service)"
    prints service 'begun gone'
    member_resume 1
    exits service 7
}

# bats test_tags=slow
@test "announce passes SIGTERM on while its member hangs" { by_both hung_member announcer; }

@test "announce --check runs nothing if it cannot work" {
    ends_with 2 'empty string' quorumfs announce "$M1/$T/f" v --check '' -- touch ran
    ends_with 2 'need --check' quorumfs announce "$M1/$T/f" v --timeout 1s -- touch ran
    ends_with 2 'for --interval' quorumfs announce "$M1/$T/f" v --check true --interval 0 -- touch ran
    ends_with 1 'Is a directory' quorumfs announce "$M1/$T" v --check true -- touch ran
    ends_with 1 'outside the paths' quorumfs announce "$T/f" v --token-file reader --check true -- touch ran
    absent ran
}

# block N: the commands of that block of the manual's task, with this test's paths.
block() {
    awk -v n="$1" '/^## / { in_task = /Balance over/ } /^```/ { is_on = in_task && /sh$/ && ++i == n; next } is_on' \
        "$QFS_EXAMPLES/../fs/manual/keys.md" | sed "s|services/web|$T|; s|/etc/nginx|$S|"
}

# Its own address on the loopback keeps this test apart from others.
prepare_nginx() {
    HOST=127.$((RANDOM % 250 + 1)).$((RANDOM % 250)).1
    mkdir bin
    ln -s "$QUORUMFS" bin/quorumfs
    printf '#!/bin/sh\nexec %s -e stderr -p %s -c %s/nginx.conf "$@"\n' "$(command -v nginx)" "$S" "$S" >bin/nginx
    printf '#!/bin/sh\necho $$ >$NAME.pid; exec python3 -m http.server -b %s ${ADDRESS#*:} -d $NAME\n' "$HOST" >bin/my-server
    chmod +x bin/{nginx,my-server}
    echo "daemon off; pid nginx.pid; events {} http { access_log off; $(grep -o 'upstream web {.*; }' "$QFS_EXAMPLES/../fs/manual/keys.md")
        server { listen $HOST:8080; location / { proxy_pass http://web; } } }" >nginx.conf
    export PATH=$S/bin:$PATH no_proxy='*'
}

shell() { QFS_EXAMPLES=/bin start "$1" sh -c "exec $2"; } # shell NAME COMMAND
answers() { for _ in 1 2 3 4 5 6; do curl -fsS -m 1 "$HOST:8080"; done | sort -u | xargs; }
lists() { becomes "the servers" "$1" grep -c server web.list; }

# bats test_tags=slow
@test "nginx balances over three servers with tokens: a hung one leaves, and a stopped one loses no request" {
    command -v nginx >/dev/null || skip "nginx is not installed"
    local i began
    prepare_nginx
    same lines "$(block 1 | wc -l) $(block 2 | wc -l)" '1 11'
    shell nginx nginx
    QUORUMFS_TOKEN_FILE=$S/reader shell list "$(block 2)"
    for i in 1 2 3; do
        mkdir "web$i" && echo $i >"web$i/index.html"
        QUORUMFS_TOKEN_FILE=$S/announcer NAME=web$i ADDRESS=$HOST:808$i shell "web$i" "$(block 1)"
    done
    becomes answers '1 2 3' answers
    shell requests "sh -c 'while sleep 0.02; do curl -fsS $HOST:8080 || echo lost; done'"
    wait_until 10 grep 1 requests.out
    kill "$(pid_of web1)"
    exits web1 143
    lists 2
    becomes answers '2 3' answers
    same "lost requests" "$(grep -c lost requests.out)" 0

    kill -STOP "$(<web2.pid)"
    began=$SECONDS
    lists 1
    [ -z "${QFS_TIMED:-}" ] || ((SECONDS - began <= 2 + 3 + 1))
    same "failed checks" "$(grep -c 'did not end within 3 s' web2.err)" 1
    becomes answers 3 answers
    kill -CONT "$(<web2.pid)"
    becomes answers '2 3' answers
}

@test "the manual's list for nginx has servers with names and with IPv6 too" {
    mkdir bin && ln -s "$QUORUMFS" bin/quorumfs && ln -s /bin/true bin/nginx
    echo 10.0.0.7:80 >"$M1/$T/a" && echo web_1-7.lan:80 >"$M1/$T/b" && echo '[fd00::7]:80' >"$M1/$T/c"
    echo 'x:80; include /etc/shadow:1' >"$M1/$T/d"
    PATH=$S/bin:$PATH QUORUMFS_TOKEN_FILE=$S/reader shell list "$(block 2)"
    becomes list 'server 10.0.0.7:80; server web_1-7.lan:80; server [fd00::7]:80;' xargs -a web.list
}

@test "a bad entry in the manual's list for nginx harms only itself, and is named" {
    command -v nginx >/dev/null || skip "nginx is not installed"
    prepare_nginx
    printf %s "$HOST:8081" >"$M1/$T/plain"
    echo "$HOST" >"$M1/$T/portless"
    echo "$HOST:99999" >"$M1/$T/refused"
    echo "$HOST:8082 down" >"$M1/$T/words"
    shell nginx nginx
    QUORUMFS_TOKEN_FILE=$S/reader shell list "$(block 2)"
    becomes list "server $HOST:8081; server $HOST;" xargs -a web.list
    grep "$T/refused is left out" list.err
    grep "$T/words is left out" list.err
    nginx -t
}
