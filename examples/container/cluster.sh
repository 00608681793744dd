#!/bin/bash
# Looks after members in Kubernetes or in the containers of a compose file. It needs kubectl, or
# podman or docker. See "Kubernetes" and "Containers" in quorumfs(7).
#
#   cluster.sh [--podman | --docker] COMMAND [ARGUMENT...]
#
#   found [SETTING...]      makes a new, empty tree; refuses if any member has data
#   mend                    lets each member without data join, as a new member
#   recover                 makes a new cluster of the newest data, when the majority is lost
#   backup FILE             writes a verified copy of the tree and its history
#   restore FILE [OPTION...]    makes a new cluster of such a copy
#   publish SRC DEST [OPTION...]    as quorumfs publish, with a SRC of this machine
#   log, diff, rollback, rollout, status, config, control, invite, remove    as in quorumfs
#   run COMMAND...          runs it in the tree, like: run ls -l conf
#   line NAMESPACE NAME OPTION...   makes the Secret NAME for sidecars; options as for invite --name
#   readers [OPTION...]     makes the Secret for readers.yaml; options as for invite --reader
#
# The Bash of macOS can run it.
set -euo pipefail
engine=kubectl
voters=quorumfs mounts=quorumfs-mounts # namespaces

die() {
    echo "cluster.sh: $*" >&2
    exit 1
}

usage() {
    sed -n '5,16s/^# \{0,3\}//p' "$0" >&2
    exit 2
}

# ---- The containers. In Kubernetes one is named NAMESPACE/POD. ----

list_pods() { # list_pods NAMESPACE STATEFULSET
    local n i
    n=$(kubectl get statefulset -n "$1" "$2" --ignore-not-found -o 'jsonpath={.spec.replicas}')
    for ((i = 0; i < ${n:-0}; i++)); do echo "$1/$2-$i"; done
}

list_members() {
    if [ "$engine" = kubectl ]; then
        members=$(list_pods $voters quorumfs)
        members+=" $(list_pods $mounts quorumfs-admin)"
    else
        members=$($engine ps -a --filter label=quorumfs=member --format '{{.Names}}' | sort)
    fi
    [ -n "${members// /}" ] || die "$engine finds no members: start them first"
}

enter() { # enter -i|-i=false MEMBER STEP...: runs a step of member.sh
    if [ "$engine" = kubectl ]; then
        kubectl exec "$1" -n "${2%/*}" "${2#*/}" -c member -- /member.sh "${@:3}"
    else
        $engine exec "$1" "$2" /member.sh "${@:3}"
    fi
}

step() { enter -i=false "$@" </dev/null; }
feed() { enter -i "$@"; } # the step gets the standard input

# Sets `full`, `empty` and `away`, and counts the members that keep old data in `retired`.
survey() { # survey SECONDS: waits so long for containers that do not run
    local member state end=$((SECONDS + $1))
    full='' empty='' away='' retired=0
    for member in $members; do
        until state=$(step "$member" state 2>/dev/null) || ((SECONDS >= end)); do sleep 1; done
        case $state in
            data) full+=" $member" ;;
            empty) empty+=" $member" ;;
            retired) empty+=" $member" retired=$((retired + 1)) ;;
            *) away+=" $member" ;;
        esac
    done
}

# A member that does not run may have the only copy, or may go on with the old cluster.
survey_all() {
    survey "${PATIENCE:-300}"
    [ -z "$away" ] || die "nothing was changed, because these members do not run:$away"
}

# Sets `sound` to a member that reaches a majority.
find_sound() {
    for sound in $members; do
        ! step "$sound" ask control revision >/dev/null 2>&1 || return 0
    done
    return 1
}

need_sound() {
    find_sound || die "no member reaches a majority. \"cluster.sh status\" and their logs say why." \
        "If most have lost their data, run \"cluster.sh recover\"."
}

need_mount() {
    if [ "$engine" = kubectl ]; then sound=$mounts/quorumfs-admin-0; else need_sound; fi
}

retry() { # a member counts as dead only after some seconds
    for _ in 1 2 3 4 5 6 7 8 9; do
        ! "$@" 2>/dev/null || return 0
        sleep 2
    done
    "$@"
}

# ---- Secrets ----

secret() { # secret create|replace NAMESPACE NAME KIND LINE [TERMS]
    kubectl "$1" -f - <<END
{"apiVersion": "v1", "kind": "Secret",
 "metadata": {"namespace": "$2", "name": "$3", "labels": {"quorumfs": "$4"}},
 "stringData": {"line": "$5", "terms": "${6:-}"}}
END
}

secrets() { # secrets KIND FIELD: namespace, name and that field
    local field="{{with .data.$2}}{{base64decode .}}{{end}}"
    kubectl get secrets -A -l "quorumfs=$1" -o \
        "go-template={{range .items}}{{.metadata.namespace}} {{.metadata.name}} $field{{\"\\n\"}}{{end}}"
}

do_line() {
    local line
    (($# > 2)) || usage
    need_sound
    line=$(step "$sound" ask invite --name "$1.$2" "${@:3}")
    secret create "$1" "$2" line "$line" && return
    step "$sound" ask control parts "remove $1.$2"
    die "the line was withdrawn, since its Secret could not be made"
}

invitations() { step "$sound" ask control invitations | cut -d ' ' -f 1 | sort; }

# The terms in the Secret are the id of the invitation, and its options.
do_readers() {
    local line old before id verb=create
    need_sound
    old=$(secrets readers terms | cut -d ' ' -f 3)
    before=$(invitations)
    line=$(step "$sound" ask invite --reader --uses 100000 --for 366d --forget-after 1h "$@")
    id=$(invitations | comm -13 <(echo "$before") - | head -n 1)
    [ -z "$old" ] || verb=replace
    secret $verb $mounts invitation readers "$line" "$id $*"
    [[ -z $old || $before != *"$old"* ]] || step "$sound" ask control invitations "revoke $old"
}

# A line names members by their keys. New pods would not know a member that came later.
renew_lines() {
    local all namespace name line today
    today=$(step "$sound" ask invite --members)
    all=$(secrets line line)
    while read -r namespace name line _; do
        [ -z "$name" ] || secret replace "$namespace" "$name" line "$line $today"
    done <<<"$all"
}

renew_invitation() {
    local all options
    all=$(secrets readers terms)
    read -r _ _ _ options <<<"$all"
    # shellcheck disable=SC2086 # the options are meant to be split
    [ -z "$all" ] || do_readers $options
}

# ---- Members ----

# The dead members go first, since no new member gets a vote while a voter is dead.
join_empty() {
    local member address line
    for member in $empty; do
        address=$(step "$member" address)
        retry step "$sound" forget "$address"
    done
    for member in $empty; do
        line=$(step "$sound" ask invite)
        printf '%s: ' "$member"
        feed "$member" join <<<"$line"
        retry step "$member" settle
    done
}

fill_up() {
    local member status=0
    survey 60
    need_sound
    join_empty
    for member in $full; do retry step "$member" settle; done
    step "$sound" ask status --wait --timeout 2m || status=1
    if [ "$engine" = kubectl ]; then
        renew_lines
        renew_invitation
    fi
    return $status
}

release_all() {
    local member
    for member in $members; do step "$member" release 2>/dev/null || true; done
}

do_mend() {
    release_all
    fill_up
}

do_found() {
    local first
    survey_all
    [ -z "$full" ] || die "there is a tree already, on$full: run \"cluster.sh mend\""
    ((retired == 0)) || die "members keep the data of an earlier tree in DATA.before:" \
        "restore a backup, or delete their volumes"
    read -r first _ <<<"$empty"
    step "$first" found "$@"
    step "$first" ask status --wait --timeout 2m >/dev/null
    fill_up
}

hold_all() {
    local member
    trap release_all EXIT
    for member in $members; do step "$member" hold; done
}

# The new cluster starts only when no other member can go on with the old one.
begin_anew() { # begin_anew FIRST backup|data [OPTION...]
    local member
    step "$1" prepare "${@:2}"
    for member in $members; do [ "$member" = "$1" ] || step "$member" retire; done
    step "$1" adopt
    trap - EXIT
    release_all
    step "$1" ask status --wait --timeout 10m >/dev/null
    fill_up
}

do_recover() {
    local member end ends='' newest
    survey_all
    [ -n "$full" ] || die "no member has data: run \"cluster.sh restore FILE\""
    ! find_sound || die "$sound reaches a majority, so nothing is lost: run \"cluster.sh mend\""
    hold_all
    for member in $full; do
        end=$(step "$member" end) ||
            die "the data of $member is damaged: delete its volume, or restore a backup"
        ends+="$end $member"$'\n'
    done
    read -r _ _ newest < <(printf %s "$ends" | sort -k1,1nr -k2,2nr)
    echo "$newest has the newest data"
    begin_anew "$newest" data
}

do_restore() {
    local first
    (($# > 0)) || usage
    [ -f "$1" ] || die "\"$1\" is no file"
    survey_all
    first=${members%%[[:space:]]*}
    trap release_all EXIT
    feed "$first" receive <"$1"
    hold_all
    begin_anew "$first" backup "${@:2}"
}

# ---- Files ----

do_backup() {
    (($# == 1)) || usage
    [ ! -s "$1" ] || [ "$(head -c 15 "$1")" = "SQLite format 3" ] ||
        die "\"$1\" is there and is no backup: remove it, or name another FILE"
    find_sound || { survey 0 && read -r sound _ <<<"$full"; }
    [ -n "$sound" ] || die "no member that runs has data"
    temporary=$(mktemp "$1.XXXXXX")
    trap 'rm -f "$temporary"' EXIT
    step "$sound" backup | gzip -d >"$temporary"
    sync
    mv "$temporary" "$1"
}

# The archive is whole before it is sent, so a file that cannot be read publishes nothing.
do_publish() {
    local name=.
    [[ $# -gt 1 && $1 != -* && $2 != -* ]] || usage
    temporary=$(mktemp)
    trap 'rm -f "$temporary"' EXIT
    export COPYFILE_DISABLE=1 # or the tar of macOS adds files
    if [ -d "$1" ]; then
        tar -czf "$temporary" -C "$1" .
    else
        name=./$(basename "$1")
        tar -czhf "$temporary" -C "$(dirname "$1")" "$name"
    fi
    need_mount
    feed "$sound" publish "$name" "${@:2}" <"$temporary"
}

do_status() {
    survey 0
    read -r sound _ <<<"$full"
    [ -z "$away" ] || echo "these members do not run:$away" >&2
    [ -z "$empty" ] || echo "these members have no data:$empty" >&2
    [ -n "$sound" ] && step "$sound" ask status "$@" && [ -z "$away$empty" ]
}

case ${1:-} in --podman | --docker) engine=${1#--} && shift ;; esac
command=${1:-}
case $command in
    found | mend | recover | restore | backup | publish | status) ;;
    line | readers) [ "$engine" = kubectl ] || die "$command is for Kubernetes: use invite" ;;
    log | diff | rollback | rollout | run | config | control | invite | remove) ;;
    *) usage ;;
esac
shift
list_members
case $command in
    log | diff | rollback | rollout) need_mount && step "$sound" ask "$command" "$@" ;;
    run) need_mount && step "$sound" run "$@" ;;
    config | control | invite | remove) need_sound && step "$sound" ask "$command" "$@" ;;
    *) "do_$command" "$@" ;;
esac
