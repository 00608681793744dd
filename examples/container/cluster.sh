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
#   readers [OPTION...]     makes the Secret for readers.yaml; options as for invite --reader, or the last ones
#
# The Bash of macOS can run it.
set -euo pipefail
engine=kubectl
voters=quorumfs mounts=quorumfs-mounts # namespaces
SUCCESS=211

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
    n=$(kubectl get statefulset -n "$1" "$2" --ignore-not-found -o 'jsonpath={.spec.replicas}') || return
    for ((i = 0; i < ${n:-0}; i++)); do echo "$1/$2-$i"; done
}

list_containers() {
    local project=com.docker.compose.project filter=(--filter label=quorumfs=member) projects
    [ -z "${COMPOSE_PROJECT_NAME:-}" ] || filter+=(--filter "label=$project=$COMPOSE_PROJECT_NAME")
    members=$($engine ps -a "${filter[@]}" --format '{{.Names}}' | sort)
    [ -n "$members" ] || return 0
    # shellcheck disable=SC2086 # a word for each container
    projects=$($engine inspect --format "{{index .Config.Labels \"$project\"}}" $members | sort -u)
    [[ $projects != *$'\n'* ]] || die "several projects have members: set COMPOSE_PROJECT_NAME"
}

list_members() {
    if [ "$engine" = kubectl ]; then members=$(list_pods $voters quorumfs); else list_containers; fi
    [ -n "$members" ] || die "$engine finds no members: start them first"
    if [ "$engine" = kubectl ]; then
        admin=$(list_pods $mounts quorumfs-admin)
        members+=" $admin"
    fi
}

hide_success() {
    local line
    while IFS= read -r line || [ -n "$line" ]; do
        [ "$line" = "command terminated with exit code $SUCCESS" ] || printf '%s\n' "$line" >&2
    done
}

# kubectl exits with 0 if its connection breaks. So a step has another status for its success.
enter_pod() {
    local status=0
    { kubectl exec "$1" -n "${2%/*}" "${2#*/}" -c member -- /member.sh exit_with $SUCCESS "${@:3}" \
        2>&1 >&7 | hide_success; } 7>&1 || status=$?
    ((status != SUCCESS)) || return 0
    ((status == 0)) || return $status
    echo "cluster.sh: the connection to $2 broke, so the outcome is unknown" >&2
    return 1
}

enter() { # enter -i|-i=false MEMBER STEP...: runs a step of member.sh
    if [ "$engine" = kubectl ]; then enter_pod "$@"; else $engine exec "$1" "$2" /member.sh "${@:3}"; fi
}

step() { enter -i=false "$@" </dev/null; }
feed() { enter -i "$@"; } # the step gets the standard input

# Sets `full`, `empty` and `away`, and counts the members that keep old data in `retired`.
# `clusters` gets a line for each member that tells the id of its cluster.
survey() { # survey SECONDS: waits so long for containers that do not run
    local member state end=$((SECONDS + $1))
    full='' empty='' away='' retired=0 clusters=''
    for member in $members; do
        until state=$(step "$member" state 2>/dev/null) || ((SECONDS >= end)); do sleep 1; done
        case $state in
            'data ') full+=" $member" ;;
            data*) full+=" $member" clusters+="${state#data } $member"$'\n' ;;
            empty) empty+=" $member" ;;
            retired) empty+=" $member" retired=$((retired + 1)) ;;
            *) away+=" $member" ;;
        esac
    done
}

# A member that missed a restore still has the cluster from before it.
need_one_cluster() {
    (($(printf %s "$clusters" | cut -d ' ' -f 1 | sort -u | wc -l) > 1)) || return 0
    die "the members have different clusters. Delete the volumes of the one that you do not want," \
        "or restore a backup."$'\n'"$clusters"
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
    if [ "$engine" != kubectl ]; then
        need_sound
    elif [ -z "$admin" ]; then
        die "this needs the pod of admin.yaml"
    else
        sound=$admin
    fi
}

retry() { # a member counts as dead only after some seconds
    for _ in 1 2 3 4 5 6 7 8 9; do
        ! "$@" 2>/dev/null || return 0
        sleep 2
    done
    "$@"
}

# ---- Secrets ----

cluster_id() { step "$sound" ask control status | sed -n 's/^cluster: //p'; }

secret() { # secret create|replace NAMESPACE NAME KIND LINE [TERMS]
    local cluster
    cluster=$(cluster_id) || return
    kubectl "$1" -f - <<END
{"apiVersion": "v1", "kind": "Secret",
 "metadata": {"namespace": "$2", "name": "$3",
              "labels": {"quorumfs": "$4", "quorumfs-cluster": "$cluster"}},
 "stringData": {"line": "$5", "terms": "${6:-}"}}
END
}

# Prints namespace, name and that field of each such Secret. The field is in Base64.
secrets() { # secrets KIND FIELD
    kubectl get secrets -A -l "quorumfs=$1" -o \
        "go-template={{range .items}}{{.metadata.namespace}} {{.metadata.name}} {{.data.$2}}{{\"\\n\"}}{{end}}"
}

decode() { base64 --decode <<<"$1"; }

do_line() {
    local line all verb=create
    (($# > 2)) || usage
    need_sound
    all=$(secrets line line)
    [[ $'\n'$all != *$'\n'"$1 $2 "* ]] || verb=replace
    line=$(step "$sound" ask invite --name "$1.$2" "${@:3}")
    ! secret $verb "$1" "$2" line "$line" || return 0
    step "$sound" ask control parts "remove $1.$2"
    die "the line was withdrawn, since its Secret could not be made"
}

invitations() { step "$sound" ask control invitations | cut -d ' ' -f 1 | sort; }

# Sets `old_id` and `old_options` from the Secret of the readers. The options are one a line, in Base64.
read_terms() {
    local all
    all=$(secrets readers terms | sed -n "s/^$mounts invitation //p")
    read -r old_id old_options <<<"$(decode "$all")"
}

# shellcheck disable=SC2120 # the command line gives it options
do_readers() {
    local line before id options verb=create
    need_sound
    read_terms
    if (($# == 0)); then
        while read -r options; do [ -z "$options" ] || set -- "$@" "$options"; done < <(decode "$old_options")
    fi
    options=$(printf '%s\n' "$@" | base64 | tr -d '\n')
    before=$(invitations)
    line=$(step "$sound" ask invite --reader --uses 100000 --for 366d --forget-after 1h "$@")
    id=$(invitations | comm -13 <(echo "$before") - | head -n 1)
    [ -z "$old_id" ] || verb=replace
    secret $verb $mounts invitation readers "$line" "$id $options"
    [[ -z $old_id || $before != *"$old_id"* ]] || step "$sound" ask control invitations "revoke $old_id"
    [[ -z $old_id || $options = "$old_options" ]] ||
        echo "warning: readers that have joined keep their rights until \"cluster.sh remove NODE\"" >&2
}

# A line names members by their keys. New pods would not know a member that came later.
renew_lines() {
    local all namespace name line today known
    today=$(step "$sound" ask invite --members)
    known=$(step "$sound" ask status --parts) || true
    all=$(secrets line line)
    while read -r namespace name line; do
        [ -n "$name" ] || continue
        line=$(decode "$line" 2>/dev/null | grep -o 'qfp1[[:alnum:]]*') || line=''
        if [[ $line =~ ^[[:alnum:]]+$ && $known == *" $namespace.$name "* ]]; then
            secret replace "$namespace" "$name" line "$line $today"
        else
            echo "warning: the tree has no line for the Secret $name in $namespace, so its pods get" \
                "no files: run \"cluster.sh line $namespace $name --only PATH\"" >&2
        fi
    done <<<"$all"
}

check_secrets() {
    local old
    old=$(kubectl get secrets -A -o name -l "quorumfs in (line,readers),quorumfs-cluster!=$(cluster_id)")
    [ -z "$old" ] || die "new pods get no files by these Secrets. \"cluster.sh mend\" renews them," \
        "or says what to do:" "$old"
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
    need_one_cluster
    need_sound
    join_empty
    for member in $full; do retry step "$member" settle; done
    step "$sound" ask status --wait --timeout 2m || status=1
    if [ "$engine" = kubectl ]; then
        renew_lines
        read_terms
        [ -z "$old_id" ] || do_readers
        check_secrets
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
    need_one_cluster
    ! find_sound || die "$sound reaches a majority, so nothing is lost: run \"cluster.sh mend\""
    hold_all
    clusters=''
    for member in $full; do
        end=$(step "$member" end) ||
            die "the data of $member is damaged: delete its volume, or restore a backup"
        ends+="$end $member"$'\n' clusters+="${end##* } $member"$'\n'
    done
    need_one_cluster
    read -r _ _ _ newest < <(printf %s "$ends" | sort -k1,1nr -k2,2nr)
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
    survey 0
    need_one_cluster
    find_sound || read -r _ sound <<<"$clusters"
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
    survey 0
    need_one_cluster
    need_mount
    feed "$sound" publish "$name" "${@:2}" <"$temporary"
}

do_run() {
    need_mount
    feed "$sound" run "$@"
}

do_status() {
    survey 0
    need_one_cluster
    read -r sound _ <<<"$full"
    [ -z "$away" ] || echo "these members do not run:$away" >&2
    [ -z "$empty" ] || echo "these members have no data:$empty" >&2
    [ -n "$sound" ] && step "$sound" ask status "$@" && [ -z "$away$empty" ] || return
    [ "$engine" != kubectl ] || check_secrets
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
    log | diff | rollback | rollout) need_mount ;;
    config | control | invite | remove) need_sound ;;
    *)
        "do_$command" "$@"
        exit
        ;;
esac
step "$sound" ask "$command" "$@"
