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

@test "telling of a commit does not make a file longer that was emptied meanwhile" {
    put f one
    actor_start A
    A open 3 f wa
    inject hold
    remote 'put f two'
    A ftruncate 3 0
    inject go
    told
    A write 3 four
    same position "$(sed -n 's/^pos:\t//p' "/proc/${ACTOR_PID[A]}/fdinfo/3")" 4
}
