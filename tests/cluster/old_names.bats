#!/usr/bin/env bats
# A name that 0.10.0 still took is refused with one line, and the command that this line names works.
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/alone

# advises TODAY WORD...: the whole answer is known, so it shows none of the arguments.
advises() {
    local status=0
    quorumfs "${@:2}" >out 2>err || status=$?
    same "the status of $2" "$status $(<out)" '2 '
    [[ $(<err) =~ ^'quorumfs: "'$2( --[a-z-]+)?'" is an old name: use quorumfs '"$1"$ ]] || fail "$(<err)"
}

@test "each old name is refused, and its replacement does the job" {
    local create='token create NAME --read PATH --announce PATH' secret
    allow_coming_and_going
    quorumfs init "$DIR" --listen "127.0.0.1:$(next_ports)" --closed yes "${PATIENT[@]}"
    daemon_start
    mkdir "$MNT"/{conf,up} && echo v >"$MNT/conf/f"

    advises 'member add' invite
    advises 'member add' invite "$MNT"
    advises 'member add' invite "$MNT" --for 5m -o member.token
    advises 'member add --reader' invite "$MNT" --write up --reader
    advises "$create" invite "$MNT" --for 1d --name web --only conf --write up
    advises "$create" invite --on=conf --na web
    advises "$create" invite --write up
    same "the tokens" "$(cat "$MNT"/.quorum/{invitations,parts})" ''
    quorumfs member add --mount "$MNT" --for 5m -o member.token
    quorumfs member add --mount "$MNT" --write up --reader --uses 3 -o reader.token
    quorumfs token create web --mount "$MNT" --for 1d --read conf --announce up -o web.token
    same "invite --members" "$(quorumfs invite "$MNT" --members)" "$(<"$MNT/.quorum/members-line")"

    advises 'follow --token-file FILE' follow conf live --once --line "$(<web.token)"
    advises 'announce --token-file FILE' announce up/a s3cret --line=web.token -- true
    absent live
    quorumfs follow conf live --once --token-file web.token
    holds live/f 'v\n'
    same announced "$(quorumfs announce up/a here --token-file web.token -- cat "$MNT/up/a")" here

    secret=$(<reader.token)
    advises 'join DIR JOIN-TOKEN' init r1 --join "$secret"
    advises 'join DIR JOIN-TOKEN' init --join="$secret" r1
    advises 'join DIR --join-file FILE' init r1 --join-file reader.token
    advises 'join DIR JOIN-TOKEN --replace' init r1 --join "$secret" --replace
    fails_with 'did not finish' quorumfs mount r1 other # as the next line of a script would
    quorumfs join r1 "$secret" --feeds 0
    quorumfs join r2 --join-file reader.token --feeds 0
    quorumfs join r3 "$secret" --replace --feeds 0

    advises 'member remove MEMBER' remove 2 --mount "$MNT"
    quorumfs member remove 2 --mount "$MNT" | grep '^removed reader 2'

    quorumfs backup "$MNT" b.db
    advises 'restore BACKUP DIR' init restored --from b.db
    fails_with 'did not finish' quorumfs mount restored other
    quorumfs restore b.db restored

    ends_with 2 'write the whole name, --ttl or --timeout or --token-file' quorumfs announce --t=5 up/a v -- true
    ends_with 2 'write the whole name, --saves or --since' quorumfs log "$MNT" --s 1
    quorumfs log "$MNT" --si 1
    ends_with 2 'invite takes no option "--json"' quorumfs invite --members --json
    ends_with 2 'announce takes no option "--nonsense"' quorumfs announce --nonsense up/a v -- grep --line
}
