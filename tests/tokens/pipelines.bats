#!/usr/bin/env bats
# What a pipeline needs of publish and diff, on a mount and with a token.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/readers
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
teardown() { leave_token_test; }

setup() {
    enter_token_test
    quorumfs token create "$T" --publish app -o token --mount "$M1" 2>/dev/null
}

q() {
    case $way in
    mount) quorumfs "$1" --mount "$M1" "${@:2}" ;;
    token) QUORUMFS_TOKEN_FILE=$S/token quorumfs "$@" ;;
    esac
}

# by_each_way FUNCTION: it finds src/{a,d/b} published as app, in the revision $base.
by_each_way() {
    local way base
    for way in mount token; do
        echo "by a $way:"
        rm -rf "$M1/app" src && mkdir -p src/d && echo 1 | tee src/a >src/d/b
        base=$(q publish src app --json | json 'j["revision"]')
        "$1"
    done
}

status_of() { "$@" >out 2>err && echo 0 || echo $?; }

hotfixes() {
    local fix before
    for fix in 'echo fix >a' 'sed -i s/1/fix/ d/b' 'rm a' 'echo fix >new' 'chmod 600 a' 'mv d e' \
        'mkdir new' 'rm -r ../app'; do
        base=$(q publish src app --json | json 'j["revision"]')
        (cd "$M1/app" && eval "$fix")
        before=$(<"$M1/.quorum/revision")
        ends_with 5 'nothing was changed: revision' q publish src app --if-revision "$base"
        ends_with 5 'has changed' q publish src app --if-revision "$base" -n --exit-code
        same "revision after $fix" "$(<"$M1/.quorum/revision")" "$before"
        q publish src app --if-revision "$before"
        diff -r src "$M1/app"
    done
}

@test "--if-revision undoes no newer change of any kind" { by_each_way hotfixes; }

bystanders() {
    echo 2 | tee src/d/b >"$M1/app/d/b"
    touch "$M1/app/a"
    echo mine >"$M1/app/local"
    echo elsewhere >"$M1/other"
    q put app/beat up --ttl 1h
    echo 2 >src/a
    q publish src app --if-revision "$base" --exclude local
    same 'what is there' "$(cat "$M1"/app/{a,local,beat})" $'2\nmine\nup'
    q publish src app --if-revision "$base" --exclude local | grep 'nothing differs'
}

@test "a change that it would keep does not stop it, nor does its own repetition" {
    by_each_way bystanders
}

numbers() {
    echo 2 >src/a
    ends_with 5 '"app" exists' q publish src app --if-revision 0
    ends_with 2 'the newest revision is' q publish src app --if-revision $((base + 100))
    ends_with 2 if-revision q publish src app --if-revision ''
    q publish src app/new --if-revision 0
    quorumfs compact "$(<"$M1/.quorum/revision")" --mount "$M1"
    same 'status without the history' "$(status_of q publish src app --if-revision "$base")" 1
    holds "$M1/app/a" '1\n'
}

@test "0 asks for a new DEST, and a revision that cannot be judged changes nothing" {
    by_each_way numbers
}

race() {
    local n jobs=()
    for n in $(seq 8); do
        mkdir -p "src$n" && echo "racer $n" >"src$n/a"
        q publish "src$n" app --if-revision "$base" --max-delete 9 >/dev/null 2>&1 3>&- &
        jobs+=("$!")
    done
    for n in "${jobs[@]}"; do wait "$n" && echo 0 || echo $?; done >statuses
    same statuses "$(sort statuses | xargs)" '0 5 5 5 5 5 5 5'
    jobs=()
    for n in $(seq 32); do
        q publish src "app/new/parent/$n" >/dev/null 3>&- &
        jobs+=("$!")
    done
    for n in "${jobs[@]}"; do wait "$n"; done
    same copies "$(cat "$M1"/app/new/parent/*/a | wc -l)" 32
}

@test "of pipelines with one revision one wins, and those into one new parent all do" {
    by_each_way race
}

messages() {
    local message
    message=$(printf 'subject\n\nx' && printf 'é%.0s' {1..400})
    echo 2 >src/a
    q publish src app -m "$message"
    same bytes "$(q log app -n 1 --json | json 'len(j["message"].encode()), j["message"][-1]')" '254 é'
    q put app/a 3 -m "$message"
    q rollback app "$base" -m "$message" --now
}

@test "a long message is cut between two characters" { by_each_way messages; }

exit_codes() {
    same 'equal copy' "$(status_of q publish src app -n --exit-code)" 0
    same 'equal revisions' "$(status_of q diff "$base" app --exit-code)" 0
    echo drift >"$M1/app/a"
    same drift "$(status_of q publish src app -n --exit-code)$(<err)" 1
    same 'drift as JSON' "$(status_of q publish src app -n --exit-code --json)" 1
    same 'drift without the option' "$(status_of q publish src app -n)" 0
    same diff "$(status_of q diff "$base" app --exit-code)$(<err)" 1
    same 'diff as JSON' "$(status_of q diff app --exit-code --json)" 1
    ends_with 2 'cannot read' q publish missing app -n --exit-code
    ends_with 2 missing q diff "$base" app/missing --exit-code
    same 'a full disk' "$(q diff "$base" app --exit-code >/dev/full || echo $?)" 2
    ends_with 2 'needs --dry-run' q publish src app --exit-code
    ends_with 2 'needs --dry-run' q publish src app -p
    echo 1 >"$M1/app/a"
    same 'a change that was taken back' "$(status_of q diff "$base" app --exit-code)" 0
}

@test "--exit-code gives 1 for a difference, and more for an error" { by_each_way exit_codes; }

@test "--exit-code is no 0 for a change in a directory that is closed to the user" {
    local before user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
    install -m 755 "$QUORUMFS" program
    mkdir -p "$M1/$T.d/closed" && chmod 700 "$M1/$T.d/closed"
    before=$(<"$M1/.quorum/revision")
    echo 2 >"$M1/$T.d/closed/f"
    same status "$(status_of "${user[@]}" ./program diff "$before" "$M1/$T.d" --exit-code)" 2
    grep 'cannot read .*closed' err
}

preview() {
    rm -rf copy && mkdir copy && cp -r "$M1/app" copy
    echo 2 >src/a && chmod 755 src/a && rm -r src/d && mkdir src/e && echo 3 >src/e/c
    ln -s a src/link
    q publish src app -n -p >changes.diff
    same revision "$(<"$M1/.quorum/revision")" "$base"
    (cd copy && git apply ../changes.diff)
    diff -r src copy/app
    test -x copy/app/a
    q publish src app/new/parent -n -p | grep -x '+3'
}

@test "-n -p shows the contents, as a patch that git applies" { by_each_way preview; }

# left_out OPTION...: prints the files of src that a publish to an empty directory leaves out.
left_out() {
    rm -rf "$M1/app"
    q publish src app "$@" >/dev/null
    comm -23 <(cd src && find . -type f | sort) <(cd "$M1/app" && find . -type f | sort) | xargs
}

stars() {
    local pattern
    mkdir -p src/{d/e,secrets} && touch src/{,d/,d/e/}tls.key src/secrets/db 'src/#a#'
    for pattern in '**/*.key' $'*.key\r' '*.key ' $'\xef\xbb\xbf*.key'; do
        same "$pattern" "$(left_out --exclude "$pattern")" './d/e/tls.key ./d/tls.key ./tls.key'
    done
    same 'a directory at the top' "$(left_out --exclude '**/secrets/**')" ./secrets/db
    same 'no comment' "$(left_out --exclude '#*#')" './#a#'
    same 'taken back' "$(left_out --exclude '*.key' --exclude '!d/**')" ./tls.key
    rm src/tls.key src/d/e/tls.key
    q publish src app --exclude '**/*.key'
    test -e "$M1/app/d/e/tls.key"
}

@test "two stars span any number of directories, and the end of a line does not count" { by_each_way stars; }

bad_patterns() {
    local pattern
    echo 2 >src/a
    for pattern in '' ' ' / ./a d//b d/../a '[a' "a\\" '[[:word:]]' '!a' 'd**/b' $'a\nb'; do
        ends_with 2 'bad --exclude' q publish src app --exclude "$pattern"
    done
    ends_with 2 'did you mean "/a"' q publish src app --exclude ./a
    same revision "$(<"$M1/.quorum/revision")" "$base"
}

@test "a pattern that cannot match is refused" { by_each_way bad_patterns; }

@test "the advice for --exclude-from leaves out what the list names" {
    local advice
    mkdir src && touch src/{a,b,'c d'} && printf '# keys\r\na\r\n\r\nc d\r\n' >LIST
    advice=$(quorumfs publish src "$M1/$T/app" --exclude-from LIST 2>&1 | grep -o 'sed .* xargs -d [^ ]*')
    eval "$advice \"\$QUORUMFS\" publish src \"\$M1/\$T/app\""
    same published "$(ls "$M1/$T/app")" b
}

like_git() {
    local option=(--mount "$M1")
    [ "$way" = mount ] || option=(--token-file token)
    MOUNTPOINT=$M1 within 500 python3 -I -S -X utf8 "$BATS_TEST_DIRNAME/patterns.py" "$way${QFS_SEED:-1}" \
        "$(rounds_of 25 1000)" app "$QUORUMFS" publish "${option[@]}"
}

@test "random patterns copy and remove what git check-ignore does not name" { by_each_way like_git; }

own_undo() {
    echo 2 >src/a && rm -r src/d && echo 2 >src/new
    q publish src app
    q rollback app "$base"
    echo 1 | tee "$M1/app/"{.a.swp,gone} && rm "$M1/app/gone"
    echo 3 >src/a
    q publish src app --if-revision "$base"
    diff -r src "$M1/app"
    ends_with 5 "revision $(<"$M1/.quorum/revision") has changed" q publish src/a app/new --if-revision "$base"
}

@test "--if-revision is not stopped by a change that was undone, or by a swap file" { by_each_way own_undo; }

secrets() {
    mkdir -m 700 src/closed
    echo old-secret | tee src/{tls.key,opened} >src/closed/db && chmod 600 src/{tls.key,opened}
    q publish src app
    (umask 077 && echo by-hand-secret >"$M1/app/password" && echo new-secret >src/added)
    echo new-secret | tee src/{tls.key,opened} >src/closed/db && chmod 644 src/opened
    echo public >src/a && chmod 700 src
    same status "$(status_of q publish src app -n -p --exit-code)" 1
    same 'secrets that are shown' "$(cat out err | grep -cE '(old|new|hand)-secret')" 0
    same 'files that are named' "$(grep -c '^Files .* differ$' out)" 5
    grep -x +public out
    rm -rf copy && mkdir copy && cp -a "$M1/app" copy
    ! git -C copy apply ../out || fail 'git has applied a patch that lacks contents'
    q publish src app -n -p --show-secrets | git -C copy apply
    diff -r src copy/app
    ends_with 2 'needs --patch' q publish src app -n --show-secrets
}

closed_dest() {
    q publish src app
    chmod 700 "$M1/app"
    echo new-secret | tee src/a >src/added
    { q publish src app -n -p && q publish src/a app/a -n -p; } >out
    same 'secrets that are shown' "$(grep -c secret$ out)" 0
    same 'files that are named' "$(grep -c '^Files .* differ$' out)" 3
}

@test "-n -p prints no file that the top of DEST, or a directory above it, protects" { by_each_way closed_dest; }

@test "-n -p prints no file that is closed to others on either side, unless it is asked to" { by_each_way secrets; }
