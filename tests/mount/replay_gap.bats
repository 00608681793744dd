# inotify after a member was away for longer than history is kept.
load ../lib/harness
load ../lib/replay

@test "a directory from which a name has gone meanwhile is told as changed, and no other" {
    mkdir lost same
    echo 1 | tee lost/f same/f >/dev/null
    record "$S/events" "$T/lost" "$T/same"
    remote away
    remote 'unlink lost/f'
    remote back
    told
    recorded
    same events "$(cut -f 1,3 "$S/events" | tr '\t' ' ')" '1 ATTRIB,ISDIR'
}
