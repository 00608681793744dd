#!/usr/bin/env bats
# The same commands on a mount, beside `serve`, and with a token. All three have to print the same.
# The last two run as an unknown user without a mount or /dev/fuse.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/linger
load ../lib/readers
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
teardown() { leave_token_test; }
setup() {
    enter_token_test
    rm -rf "$M1/app"
    quorumfs token create "$T" --publish app --backup -o token --mount "$M1" 2>/dev/null
    chown 54321 token
    start_stranger serve data --etcd "http://127.0.0.1:$(free_port)"
    wait_until 60 stranger ls --mount data
}

q() {
    case $way in
        mount) quorumfs "$1" --mount "$M1" "${@:2}" ;;
        socket) stranger "$1" --mount "$S/data" "${@:2}" ;;
        token) QUORUMFS_TOKEN_FILE=$S/token stranger "$@" ;;
    esac
}

revision() { q ls --json | json 'j["revision"]'; }

# A token may not list leases, so its member is asked.
lease_count() { way=${way/token/mount} && q control leases | wc -l; }

# start FILE ARGUMENT...: q in the background, with its output in FILE. $job is its process.
start() {
    : >"$1"
    # shellcheck disable=SC2317
    (within() { exec "${@:2}"; } && q "${@:2}") &>>"$1" 3>&- &
    job=$! jobs+=("$!")
}

by_each_way() {
    local way
    for way in mount socket token; do
        rm -rf "$M1/app" src && mkdir src && echo "$way:"
        "$1" >"$way.raw"
        sed -E 's/^(revision|to undo this)[ :].*/\1/; s/(revision"?[: ]+)[0-9]+/\1N/g' "$way.raw" >"$way.said"
    done
    diff mount.said socket.said
    diff mount.said token.said
}

keys() {
    local first
    q put app/a/k one
    first=$(q get app/a/k --json | json 'j["mod_revision"]')
    ends_with 5 "revision $first" q put app/a/k two --if-revision 0
    q put app/a/k one --if-revision "$first" --json # the same value is a new version too
    ends_with 5 'nothing was changed' q rm app/a/k --if-revision "$first"
    printf 'a\0\xff\r\n' | tee bytes | q put app/a/k
    q get app/a/k | cmp - bytes
    q get app/a/k --json
    same 'old value' "$(q get app/a/k --at "$first")" one
    (umask 077 && q put $'app/odd\n name' '' --if-revision 0)
    same names "$(q ls app)" $'app/a/\n"app/odd\\n name"'
    q ls -r app --json
    ends_with 4 'there is no "app/b"' q get app/b
    ends_with 1 'is a directory' q rm app/a
    head -c 2M /dev/zero | ends_with 1 max-value q put app/a/k
    q rm -r app/a --json
    ends_with 4 'there is no' q rm app/a/k
}

@test "get, put, ls and rm" { by_each_way keys; }

values() {
    local first
    mkdir src/{d,none} && echo 'a b' >src/d/line && printf 1 >src/k && ln -s k src/link
    : >src/empty && printf 'a\0\xff"' >$'src/odd\n name'
    q publish src app
    first=$(revision)
    q put app/k 2
    q get -r app --at "$first" >lines
    diff - lines >&2 <<'END'
app/d/line "a b\n"
app/empty ""
app/k 1
app/link -> k
"app/odd\n name" "a\000\377\""
END
    q get -r app --json | tee all
    same JSON "$(json '[e.get("value", e.get("value_hex", e.get("target"))) for e in j["entries"]]' <all)" \
        "['a b\n', '', '2', 'k', '6100ff22']"
    same 'a file and an empty directory' "$(q get -r app/k && q get -r app/none)" 'app/k 2'
    ends_with 4 'there is no' q get -r app/missing
}

@test "get -r prints the files below a path with their values" { by_each_way values; }

@test "get -r needs no history, and fails if it has to leave a file out" {
    quorumfs token update "$T" --read app --mount "$M1"
    quorumfs put "$M1/app/empty" ''
    quorumfs put "$M1/app/secret" 1 --mode 600
    same 'by a token' "$(way=token q get -r app)" $'app/empty ""\napp/secret 1'
    fails_with 'cannot read "app/secret"' as_user get -r "$M1/app"
    same 'as a user' "$(as_user get -r "$M1/app")" 'app/empty ""'
}

history() {
    local first
    mkdir src/d && echo 1 >src/d/f && echo 1 >src/same && echo 1 >src/kind && ln -s ../same src/d/link
    setfattr -n user.a -v 1 src/d/f && chmod 705 src/d
    q publish src app/conf -m first
    first=$(revision)
    echo 2 >src/d/f && rm src/kind src/d/link && mkdir src/kind && setfattr -n user.b -v 2 src/d/f
    seq 60000 >src/large # more than one command of the log
    q publish src app/conf -n
    q publish src app/conf --owner 7:8 --json
    rm src/large && echo 3 >src/new
    q publish src app/conf --owner keep
    same owners "$(q ls app/conf --json | json '*(e["uid"] for e in j["entries"])')" '7 7 0 7'
    q diff "$first" app
    q log app --since "$first" | sort
    q rollback app/conf "$first"
    same 'after the rollback' "$(q diff "$first" app/conf)" ''
    q rollback app/conf
    same 'after undoing that' "$(q get app/conf/d/f)" 2
    q rollout app/conf
}

@test "publish, diff, log, rollback and rollout" { by_each_way history; }

leases() {
    local first
    first=$(revision)
    q put app/stays 1 --ttl 1h
    q put app/stays 2
    q put app/goes 1 --ttl 1h
    q put app/goes 2 --ttl 3s
    start watched watch app/goes --since "$first"
    wait_until 60 grep -q delete watched
    kill "$job"
    same events "$(cut -d' ' -f2- watched | xargs)" 'put app/goes put app/goes delete app/goes'
    same left "$(q ls app) $(lease_count)" 'app/stays 0'
    q backup "$way.db" >/dev/null && quorumfs check "$way.db" >/dev/null
}

@test "put --ttl, watch and backup" { by_each_way leases; }

lease_of() { getfattr --absolute-names --only-values -n user.quorum.lease "$M1/$1"; }

# writes ARGUMENT...: this put of app/beat makes a new version, although the one before was alike.
writes() {
    local before
    before=$(q put app/beat up --ttl 1h --mode 644)
    [ "$(q put app/beat "$@")" != "$before" ] || fail "put $* has only renewed the lease"
}

has_aged() {
    local way=${way/token/mount}
    (($(q control "leases/$(q control leases)/remaining") < 3600))
}

is_renewed() { [ "$(q put app/beat up --ttl 1h)" = "$said" ] && ! has_aged; }

renewals() {
    local said head
    said=$(q put app/beat up --ttl 1h) head=$(revision)
    wait_until 60 has_aged
    wait_until 60 is_renewed
    same changes "$(q put app/beat up --ttl 1h --json | json 'j["changes"]')" '[]'
    same revision "$(revision)" "$head"
    writes down --ttl 1h
    writes up --ttl 2h
    writes up
    writes up --ttl 1h --mode 600
    writes up --ttl 1h -m why
    said=$(q put app/beat up --ttl 1h --mode 644)
    q put app/beat up --ttl 1h --if-revision "${said#revision }"
    ends_with 5 'nothing was changed' q put app/beat up --ttl 1h --if-revision "${said#revision }"
    q rm -r app
}

@test "put --ttl with the same value and TTL only renews the lease" { by_each_way renewals; }

@test "put --ttl does not renew the lease of another writer or file, or one that has ended" {
    local way=mount lease
    q put app/beat up --ttl 1h --mode 666
    chmod 777 "$M1/app"
    lease=$(lease_of app/beat)
    way=token q put app/beat up --ttl 1h
    [ "$(lease_of app/beat)" != "$lease" ]
    q put app/beat up --ttl 1h
    lease=$(lease_of app/beat)
    as_user put "$M1/app/beat" up --ttl 1h
    [ "$(lease_of app/beat)" != "$lease" ]
    q put app/beat up --ttl 1h
    lease=$(lease_of app/beat)
    touch "$M1/app/other" && setfattr -n user.quorum.lease -v "$lease" "$M1/app/other"
    q put app/beat up --ttl 1h
    [ "$(lease_of app/beat)" != "$lease" ]
    q put app/beat up --ttl 1s
    wait_until 60 test ! -e "$M1/app/beat"
    q put app/beat up --ttl 1s --json | grep -q added
    find "$M1/.quorum/leases" -mindepth 1 -maxdepth 1 -exec rmdir {} + || true # one may expire
}

removed_leases() {
    local name
    for name in k d/a d/b; do q put "app/$name" 1 --ttl 1h; done
    q rm app/k
    same 'leases after rm' "$(lease_count)" 2
    q rm -r app/d
    same 'leases after rm -r' "$(lease_count)" 0
}

@test "rm ends the leases of put --ttl" { by_each_way removed_leases; }

links_and_errors() {
    mkdir src/d && echo 1 >src/d/f && ln -s d src/link
    q publish src app
    ends_with 1 'symbolic link to "d"' q get app/link --at head
    q rm app/link/ --json
    q get app/d/f
    ends_with 1 '"app/d/f" is not a directory' q put app/d/f/k 1
    ends_with 1 'put writes only files' q put app/d 1
    ends_with 1 'out of range' q get app/d/f --at 999999
    ends_with 1 'is not in the tree' q log app/never
    q put app/k 1 -m "$(seq 999)"
}

@test "links and errors" { by_each_way links_and_errors; }

switched_link() {
    local first second
    mkdir src/{blue,green}
    for name in blue green; do echo $name | tee src/$name/{db,$name}; done
    ln -s blue src/current
    ln -s current/db src/db
    q publish src app
    first=$(revision)
    q put app/blue/db later
    second=$(revision)
    ln -sfn green src/current
    q publish src app
    for name in current/db db; do same "$name" "$(q get app/$name --at "$first")" blue; done
    q get -r app/current/ --at "$first" | grep blue/blue
    q ls app/current/ --at "$first" | grep blue/blue
    q diff "$first..$second" app/current/db | grep -x +later
    ends_with 4 'there is no' q get app/current/green --at "$first"
    ends_with 1 'symbolic link "app/current"' q diff "$first" app/current/db
    ends_with 1 'symbolic link "app/current"' q log app/current/db --since "$first"
    ends_with 1 'symbolic link "app/current"' q rollback app/current/db "$first"
    q rollback app/current "$first"
}

@test "a path at an old revision leads through the links of that revision" { by_each_way switched_link; }

# bats test_tags=slow
@test "in random histories with links, get --at equals .quorum/at" {
    local way step name path wanted seen found=0 names=(a b c) targets=(a b c d1 d2 d1 d2 ../app/d1 d2/f none)
    local paths=({a,b,c}{/f,/f,/up/f,})
    local -A revisions
    RANDOM=${QFS_SEED:-1}
    for step in $(seq "$(rounds_of 12 100)"); do
        rm -rf src
        mkdir -p src/d{1,2}
        for name in "${names[@]}"; do
            if ((RANDOM % 5)); then ln -s "${targets[RANDOM % ${#targets[@]}]}" "src/$name"; else mkdir "src/$name"; fi
        done
        for name in d1 d2; do ln -s "../${names[RANDOM % 3]}" src/$name/up; done
        find src -type d -exec sh -c 'for d; do echo "$d $0" >$d/f; done' "$step" {} +
        for way in mount socket; do
            revisions[$way$step]=$(q publish src app --json | grep -oP '^\{"revision":\K\d+')
        done
    done
    for ((; step > 0; step--)); do
        for _ in 1 2 3; do
            path=app/${paths[RANDOM % ${#paths[@]}]}
            wanted=$(cat "$M1/.quorum/at/${revisions[mount$step]}/$path") || wanted=fails
            [ "$wanted" = fails ] || found=$((found + 1))
            for way in mount socket token; do
                seen=$(q get "$path" --at "${revisions[${way/token/mount}$step]}") || seen=fails
                same "$path of step $step by $way" "$seen" "$wanted"
            done
        done
    done
    ((found > 0))
}

@test "an old revision can be read although today's link loops or leaves the tree" {
    local first target way
    mkdir -p "$M1/app/d"
    echo old >"$M1/app/d/f"
    first=$(<"$M1/.quorum/revision")
    for target in d "$S"; do
        rm -r "$M1/app/d"
        ln -s "$target" "$M1/app/d"
        same 'by its key' "$(way=mount q get app/d/f --at "$first")" old
        same 'by its full path' "$(quorumfs get "$M1/app/d/f" --at "$first")" old
        same 'from within' "$(cd "$M1/app" && quorumfs get d/f --at "$first")" old
    done
    for way in mount token; do ends_with 1 'link "app/d" leads out of the tree' q get app/d/f --at head; done
}

increment() {
    local seen status=5
    q put "app/own$1" x >/dev/null || return
    while ((status == 5)); do
        read -ra seen < <(q get app/n --json | json 'j["value"], j["mod_revision"]')
        q put app/n $((seen[0] + 1)) --if-revision "${seen[1]}" &>/dev/null && status=0 || status=$?
    done
    return "$status"
}

crowd() {
    local i all=()
    q put app/n 0
    head -c 600K /dev/urandom >src/a && cp src/a src/b
    for i in {1..4}; do # large transactions of a mount and of requests take turns
        q publish src "app/large$i" >/dev/null &
        all+=("$!")
        quorumfs publish src "$M1/$T/$way$i" >/dev/null &
        all+=("$!")
    done
    for i in "${all[@]}"; do wait "$i"; done # a mount takes 16 transactions of a user
    all=()
    for i in {1..20}; do
        increment "$i" &
        all+=("$!")
    done
    for i in "${all[@]}"; do wait "$i"; done
    same 'count and names' "$(q get app/n) $(q ls app | wc -l)" '20 25'
}

@test "writers at the same time lose nothing" { by_each_way crowd; }

dashes() {
    local value
    q put app/k good
    for value in '-m 64 -p hunter2' -march=hunter2 '-h hunter2' -h --version -m --json=hunter2 $'-----BEGIN KEY-----\nhunter2'; do
        ends_with 2 'write -- before it' q put app/k "$value" </dev/null
    done
    {
        q put app/k "$value" || q put "$value" || q put app/k my "$value" || q put app/k my hunter2 || true
    } </dev/null &>errors
    same 'errors, and those with the value' "$(wc -l <errors) $(grep -c hunter2 errors)" '4 0'
    same value "$(q get app/k)" good
    q put app/k -- "$value"
    same 'value behind --' "$(q get app/k)" "$value"
    ends_with 0 revision q put app/k -mwhy 1
    echo piped | q put app/k -mwhy 2>errors
    same 'said of a message' "$(<errors)" ''
    same 'value beside a message' "$(q get app/k)" piped
    echo other | ends_with 2 'to store standard input, give no VALUE' q put app/k -
    same 'value after that' "$(q get app/k)" piped
    echo other | q put app/k --json -- - >/dev/null
    same 'a dash' "$(q get app/k)" -
    q put app/k @daily
    same 'an at sign, as in etcdctl' "$(q get app/k)" @daily
    for _ in 1 2; do ends_with 0 revision q put app/beat --ttl=1h --json </dev/null; done
    q rm app/beat
    ends_with 1 'write -- before it' q put app/k --message=x </dev/null
}

@test "put neither loses nor shows a value that begins with a dash" { by_each_way dashes; }

empty_input() {
    for _ in 1 2; do ends_with 0 revision q put app/k </dev/null; done
    q put app/k good
    ends_with 1 'standard input is empty' q put app/k </dev/null
    ends_with 1 "give '' as VALUE" q put app/k < <(false)
    same value "$(q get app/k)" good
    ends_with 0 revision q put app/k ''
}

@test "put does not replace a value by an empty input" { by_each_way empty_input; }

@test "put does not read the token and the value from one stream" {
    quorumfs put app/k good --token-file /dev/stdin <token
    ends_with 2 'standard input has the token' quorumfs put app/k --token-file /dev/stdin <token
    ends_with 2 'standard input has the token' quorumfs put app/k --token-file /dev/fd/0 < <(cat token)
    same value "$(<"$M1/app/k")" good
}

@test "a token in base64 is refused for that reason, and is not shown" {
    base64 token >encoded
    ends_with 2 'it is in base64' quorumfs ls app --token-file encoded
    ends_with 2 '"cWZwM..."' quorumfs ls app --token-file "$(<encoded)"
}

patterns() {
    local pattern
    echo 1 >src/private
    for pattern in src/private ./src/private "$S/src/private"; do
        ends_with 2 'did you mean "/private"' q publish src app --exclude "$pattern"
    done
    ends_with 4 'there is no' q get app/private
    q publish src app -n --exclude src/absent
    mkdir src/src && echo 1 >src/src/private
    q publish src app --exclude private --exclude src/private --exclude doc/absent --exclude .git 2>errors
    same warnings "$(<errors)" ''
}

@test "publish refuses an --exclude that begins with the path of the source" { by_each_way patterns; }

checkout() {
    local option
    mkdir -p src/{.git,sub/module,deep/er/.git}
    echo 'url = https://ci:hunter2@host/repo' | tee src/{.git/config,deep/er/.git/config,sub/module/.git}
    touch src/{conf,.gitignore} && mkfifo src/.git/socket && truncate -s 1G src/.git/pack
    chmod 0 src/deep/er/.git
    for option in -n --json --message=again; do
        q publish src app "$option" 2>errors
        same "said with $option" "$(grep -c '/\.git" is left out' errors) $(wc -l <errors)" '3 3'
    done
    same names "$(q ls -r app | grep git)" app/.gitignore
    q publish src app --exclude .git 2>errors
    same 'said of what is excluded' "$(<errors)" ''
}

@test "publish leaves .git out at any depth, says so, and does not read it" { by_each_way checkout; }

old_checkout() {
    mkdir src/.git && echo hunter2 >src/.git/config && touch src/conf
    q put app/.git/config old
    local ends=0
    q publish src app 2>errors || ends=$?
    same status "$ends" 1
    grep 'config" would change, and may hold credentials' errors
    same 'that copy' "$(q get app/.git/config)" old
    q publish src/.git app/.git
    same 'one that is named' "$(q get app/.git/config)" hunter2
    mkdir -p src/.git/{logs,refs/heads/fix}
    echo main | tee src/.git/{HEAD,refs/heads/fix/config}
    echo 'pull https://ci:hunter3@host/repo' >src/.git/logs/HEAD
    q publish src app
    ends_with 4 'there is no' q get app/.git/logs/HEAD
    mv src/conf conf
    fails_with 'has no file to publish' q publish src app
    mv conf src/conf
    same 'its other files' "$(q get app/.git/HEAD)" main
    mv src/.git src/git
    q publish src app
    ends_with 4 'there is no' q get app/.git/config
    q rollback app
    same 'after a rollback' "$(q get app/.git/config)" hunter2
}

@test "publish updates a .git that the tree has, but stores no new password in it" { by_each_way old_checkout; }

empty_source() {
    local option
    q put app/keys/alice 1
    ends_with 1 'has no file to publish' q publish src app
    mkdir src/{keys,.git} && touch src/{.git/config,notes~}
    for option in -n --json --now; do
        ends_with 1 '--max-delete 1 allows that' q publish src app --exclude '*~' --exclude .git "$option"
    done
    rm src/notes~
    fails_with 'has no file to publish' q publish src app
    fails_with 'allows 0' q publish src app --max-delete 0
    same value "$(q get app/keys/alice)" 1
    q publish src app --max-delete 1
    q publish src app >/dev/null # nothing is left to lose
    q put app/keys/alice 1
    ln -s keys src/link
    q publish src app
}

@test "publish empties DEST only if --max-delete allows that" { by_each_way empty_source; }

# put_and_show ARGUMENT...: puts the file `value`, and prints the events and the tree that result.
put_and_show() {
    local before
    before=$(<"$M1/.quorum/revision")
    q put "$@" <value >/dev/null
    quorumfs log "$M1/app" --since "$before" | sed -n 's/^    //p'
    (cd "$M1" && find app -printf '%p %m %U:%G\n' | sort &&
        getfattr -R -d -m '^user\.(own|quorum\.version)' app | paste -sd' ')
    cmp value "$M1/$1"
}

large_values() {
    local start
    for start in '' '\177ELF' 'PK\3\4'; do
        { printf '%b' "${start//\\/\\0}" && head -c 8000 /dev/zero; } >value
        put_and_show app/keystore
        setfattr -n user.own -v 1 "$M1/app/keystore"
        exec 8<"$M1/app/keystore" && flock 8
        put_and_show app/keystore
        fails_with '' flock -n "$M1/app/keystore" true
        exec 8<&-
    done
    chown 7:8 "$M1/app/keystore"
    put_and_show app/keystore --mode 440
    put_and_show app/keystore --ttl 1h
    put_and_show app/keystore
}

team_directories() {
    echo v >value
    install -d -m 2775 -g 77 "$M1/app" && install -d -m 1755 "$M1/app/plain" && chmod g-s "$M1/app/plain"
    put_and_show app/sub/key
    put_and_show app/a/b/c/key --mode 640
    (umask 077 && put_and_show app/private/key)
    put_and_show app/plain/sub/key
    cp value src && q publish src app/x/y/z >/dev/null
    stat -c '%a %g' "$M1"/app/x{,/y}
}

# like_a_mount FUNCTION
like_a_mount() {
    local way
    for way in mount token; do rm -rf "$M1/app" src && mkdir src && "$1" >"$way.said"; done
    diff mount.said token.said
}

@test "put of a large value by token keeps the file and its locks, as on a mount" { like_a_mount large_values; }

@test "put by token inherits the setgid bit, as on a mount" {
    like_a_mount team_directories
    quorumfs token create "$T.deep" --publish app/above/own -o deep --mount "$M1" 2>/dev/null
    quorumfs put app/above/own/sub/key v --token-file deep
    same "above the token's path" "$(stat -c '%a %g' "$M1"/app/above{,/own,/own/sub} | sort -u)" '2755 77'
}

too_much() {
    local long
    long=$(printf "/$(printf 'n%.0s' {1..200})%.0s" {1..21})
    mkdir -p many "deep$long" && (cd many && seq 16385 | xargs touch)
    ends_with 1 '16384 changes and 64 MiB: do it in parts' q publish many app
    ends_with 1 'allowed are 4095' q publish deep app
    ends_with 2 'allowed are 4095' q put "app$long" v
}

@test "a change that is too large or too deep is refused" { by_each_way too_much; }

closed_pipe() {
    local first
    first=$(revision)
    q put app/k 1
    q watch app --since "$first" | grep -m1 -o 'put app/k'
    [[ ${PIPESTATUS[0]} == @(1|141) ]] # 1 if SIGPIPE is ignored
}

@test "watch ends when its pipe is closed" { by_each_way closed_pipe; }

@test "watch follows a switched link on a mount, and refuses it elsewhere" {
    local way first app=$M1/app
    mkdir -p "$app"/v{1,2,3} && ln -s v1 "$app/current"
    first=$(<"$M1/.quorum/revision")
    way=mount start live watch app/current/c --since "$first"
    echo 1 | tee "$app"/v{1,2}/c
    wait_until 60 grep v1/c live
    ln -s "$app/v2" "$app/next" && mv -T "$app/next" "$app/current"
    echo 2 | tee "$app"/v{1,2}/c
    rm "$app/current"
    wait_until 60 eval '[ "$(wc -l <live)" = 5 ]'
    ln -s v3 "$app/current"
    echo 3 | tee "$app"/v{1,2,3}/c
    way=mount start replayed watch app/current/c --since "$first"
    for file in live replayed; do
        wait_until 60 grep v3/c $file
        same $file "$(cut -d' ' -f2- $file | sed 's,app/,,g' | paste -sd,)" \
            'put v1/c,delete current,rename next -> current,put v2/c,delete current,symlink current,put v3/c'
    done
    way=socket q publish "$(cp -a "$app" . && echo app)" app
    for way in socket token; do ends_with 1 '"app/current" is a symbolic link' q watch app/current/c; done
}

# start_wait ARGUMENT...: returns when the command has looked. It says so only on a terminal.
# It runs as the user $WAITER, if that is set.
start_wait() {
    local -A option=([mount]="--mount=$M1" [socket]=--mount=data [token]=--token-file=token)
    : >waiting
    python3 -I -S -c 'import os, sys
master, terminal = os.openpty()
os.set_inheritable(master, True)
os.dup2(terminal, 1)
if uid := int(os.getenv("WAITER", 0)): os.setgroups([]); os.setgid(uid); os.setuid(uid)
os.execv(sys.argv[1], sys.argv[1:])' "$QUORUMFS" wait "$@" "${option[$way]}" 2>>waiting 3>&- &
    job=$! jobs+=("$!")
    wait_until 60 grep -q 'waiting for' waiting
}

waits() {
    q wait app/d/k --absent
    ends_with 75 'timed out' q wait app/d/k --timeout 100ms
    start_wait app/d/k --timeout 2m
    q put app/d/k ''
    wait "$job"
    q wait app/d/k --value '' --timeout 0
    ends_with 75 'timed out' q wait app/d/k --absent --timeout 0
    ends_with 1 '--value is for files' q wait app/d --value 1
    ends_with 2 'exclude each other' q wait app/d/k --value 1 --absent
    q put app/d/k 'ready!'
    start_wait app/d/k --value ready --timeout 2m
    kill -STOP "$job"
    echo ready | q put app/d/k
    q put app/d/k over
    kill -CONT "$job"
    wait "$job"
    start_wait app/d/k --absent --timeout 2m
    q rm -r app/d
    wait "$job"
}

@test "wait ends when a path exists, has had a value for a moment, or is gone" { by_each_way waits; }

@test "an ordinary user's wait sees a file that was private at first, as with cp -a" {
    mkdir -p "$M1/app" source
    echo ready >source/k
    chmod a+rX "$M1/app" source source/k
    install "$QUORUMFS" "$QFS_ROOT/waiter"
    WAITER=1234 QUORUMFS=$QFS_ROOT/waiter way=mount start_wait "$M1/app/copy/k" --timeout 1m
    cp -a source "$M1/app/copy"
    wait "$job"
    WAITER=1234 QUORUMFS=$QFS_ROOT/waiter way=mount start_wait "$M1/app/late" --value ready --timeout 2m
    install -m 600 source/k "$M1/app/late"
    wait_until 60 grep -q 'waiting for the permission' waiting
    ends_with 1 'cannot read' as_user wait "$M1/app/late" --value ready
    chmod 644 "$M1/app/late"
    wait "$job"
}

compact_after() { # COMMAND...: $job sees neither its changes nor any others before they are compacted
    kill -STOP "$job"
    "$@"
    q put app/other 1
    q put app/other 2
    way=${way/token/mount} q compact head >/dev/null
    kill -CONT "$job"
}

compactions() {
    local status=0
    q put app/d/k 1
    start_wait app/ready --timeout 2m
    compact_after true
    q put app/ready 1
    wait "$job"
    start_wait app/ready --absent --timeout 2m
    compact_after q rm app/ready
    wait "$job"
    start watched watch app/d --since "$(revision)"
    q put app/d/first 1
    wait_until 60 grep -q first watched
    compact_after true
    q put app/d/second 1
    wait_until 60 grep -q second watched
    compact_after q rm app/d/k
    wait_until 60 has_ended "$job"
    wait "$job" || status=$?
    same 'status after a lost removal' "$status" 1
}

@test "wait and watch outlive a compaction, unless watch has lost a change" { by_each_way compactions; }

@test "wait works with a token that may only read" {
    quorumfs token update "$T" --read app --mount "$M1"
    way=token start_wait app/k --value ready --timeout 2m
    way=mount q put app/k ready
    wait "$job"
    way=token start_wait app/link --timeout 2m
    ln -s k "$M1/app/link"
    wait "$job"
    way=token ends_with 75 'timed out' q wait app/link --absent --timeout 0
    way=token start_wait app/link --absent --timeout 2m
    rm "$M1/app/link"
    wait "$job"
    way=token start switches watch app/link
    wait_until 60 eval 'ln -sfn "$RANDOM" "$M1/app/link" && grep "symlink app/link" switches'
    way=token start_wait app/k --absent --timeout 2m
    rm -r "$M1/app"
    wait "$job"
    way=token ends_with 1 'outside the paths' q wait other --absent
}

handlers() {
    local first revs=() handler='echo "$QUORUMFS_REVISION $QUORUMFS_EVENT $QUORUMFS_PATH" >>"$0"; [ $QUORUMFS_EVENT = put ]'
    q put app/k 0
    first=$(revision)
    revs+=("$(q put 'app/$(a b)' 1)" "$(q put app/k 2)" "$(q rm app/k)" "$(q put app/k 3)")
    ends_with 1 "status 1 for \"app/k\" in ${revs[2]}" q watch app --since "$first" -- sh -c "$handler" "$way.ran"
    same runs "$(sed 's/^/revision /' "$way.ran" | paste -sd,)" "${revs[0]} put app/\$(a b),${revs[1]} put app/k,${revs[2]} delete app/k"
    ends_with 1 '"false" has failed' q watch --since "$first" -- app -- false
    ends_with 2 'too many' q watch -- echo true
    ends_with 127 'cannot run' q watch app -- nonesuch
}

@test "watch runs a command for each change, until that fails" { by_each_way handlers; }

mode() { q get app/k --json | json 'j["mode"], j["value"]'; }

modes() {
    (umask 077 && q put app/k 1 --mode 640)
    q put app/k 2
    same 'a mode that stays' "$(mode)" '0640 2'
    q put app/k 3 --mode 400
    same 'a new mode' "$(mode)" '0400 3'
    ends_with 2 'for --mode' q put app/k 4 --mode ''
}

@test "put --mode" { by_each_way modes; }

@test "a token in a variable works, and reaches no child process" {
    QUORUMFS_ACCESS_TOKEN=$(<token)$'\r\n'
    export QUORUMFS_ACCESS_TOKEN
    echo 1 | stranger put app/k
    stranger follow app live --once --state state --reload "env >$S/reload.env"
    same copy "$(<live/k)" 1
    quorumfs lock --mount "$M1" "$T" -- sh -c 'env; cat /proc/$PPID/environ' >lock.env
    same 'environments without it' "$(grep -L qfp1 reload.env lock.env | xargs)" 'reload.env lock.env'
    QUORUMFS_ACCESS_TOKEN=hunter2 ends_with 2 '"$QUORUMFS_ACCESS_TOKEN" has no token' stranger get app/k
    QUORUMFS_ACCESS_TOKEN=hunter2 stranger get app/k --token-file token
}

@test "a child of a command with a token uses no unnamed mount of another cluster" {
    local child=(quorumfs lock --mount "$M1" "$T" -- "$QUORUMFS") other
    stranger init other --listen "127.0.0.1:$(free_port)" --closed yes
    start_stranger serve other --etcd "http://127.0.0.1:$(free_port)"
    wait_until 60 stranger ls --mount other
    other=$(stranger token create other --publish app --mount other)
    QUORUMFS_ACCESS_TOKEN=$other ends_with 2 'another cluster' "${child[@]}" put app/k 1
    QUORUMFS_ACCESS_TOKEN=${other:0:50} ends_with 2 'another cluster' "${child[@]}" put app/k 1
    absent "$M1/app"
    QUORUMFS_ACCESS_TOKEN=$other "${child[@]}" put "$M1/app/named" 1
    QUORUMFS_ACCESS_TOKEN=$(<token) "${child[@]}" put app/same 1
    QUORUMFS_ACCESS_TOKEN=$(<token) fails_with 'set QUORUMFS_TOKEN_FILE' \
        stranger watch app --since head-1 -- "$QFS_ROOT/program" get app/same
    same "a script's own value" \
        "$(QUORUMFS_ACCESS_TOKEN=own quorumfs lock --mount "$M1" "$T" -- printenv QUORUMFS_ACCESS_TOKEN)" own
}

start_as_user() { # FILE ARGUMENT...
    setpriv --reuid 54321 --regid 54321 --clear-groups "$QFS_ROOT/program" "${@:2}" &>"$1" 3>&- &
    jobs+=("$!")
    wait_until 60 eval 'readlink "/proc/${jobs[-1]}"/fd/* | grep -q events'
}

@test "a user's follow and watch learn what has changed while a directory above was closed" {
    local first app=$M1/app
    mkdir -p "$app/web" source/d
    echo 1 | tee "$app"/web/{changed,gone,same} source/d/g
    first=$(<"$M1/.quorum/revision")
    start_as_user followed follow "$app/web" live --state state
    has changed 1
    start_as_user watched watch "$app/web" --since "$first"
    start_as_user copied watch "$app/x/d/g" --since "$first"
    cp -a source "$app/x"
    wait_until 60 grep 'put app/x/d/g' copied
    echo 1 >"$app/web/before"
    wait_until 60 grep before watched
    has before 1
    chmod 700 "$app"
    echo 2 | tee "$app"/web/{changed,new,secret}
    rm "$app"/web/{gone,secret}
    chmod 755 "$app"
    has changed 2
    same copy "$(names)" 'before changed new same'
    chmod 775 "$app"
    echo 1 >"$app/web/last"
    wait_until 60 grep last watched
    same events "$(cut -d' ' -f2- watched | sed 's,app/web/,,' | paste -sd,)" \
        'put before,delete gone,put changed,put new,put last'
    same 'events of the copy' "$(wc -l <copied)" 1
}

@test "the log shows the opening of a directory above only to users, also among many revisions" {
    local first i
    mkdir -p "$M1/app/web"
    first=$(<"$M1/.quorum/revision")
    chmod 700 "$M1/app"
    chmod 755 "$M1/app"
    for i in {1..600}; do echo "$i" >"$M1/app/other"; done
    i=$M1/.quorum/log/$first..$(<"$M1/.quorum/revision")/app/web/.events
    same 'for root' "$(grep -c attrib "$i")" 0
    same 'for a user' "$(setpriv --reuid 54321 --regid 54321 --clear-groups grep attrib "$i" | cut -f1)" $((first + 2))
}
