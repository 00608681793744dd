#!/usr/bin/env bats
# The rows of the table whose programs take long to start, or come from conda-forge. See table.bash.
# shellcheck disable=SC2016 # a job's shell expands its text
# bats file_tags=long

load table
load jobs

setup_file() { table_file --max-value 2M; }
teardown_file() { table_file_end; }
setup() { enter_row; }
teardown() { leave_row; }

needs_clients() {
    command -v micromamba >/dev/null || skip "micromamba is missing"
    PATH=$PATH:$("$QFS_LIB/userland.sh" clients)/bin
}

# edit_key KEY FILE VALUE: as an administrator does it, which is by the file if there is one.
edit_key() {
    if on_peer; then
        ctl put "$1" "$3" >&2
    else
        mkdir -p "$M2/${2%/*}"
        printf %s "$3" >"$M2/$2"
    fi
}

# answers WHAT EXPECTED COMMAND...: as `becomes`, and it prints the answer.
answers() {
    becomes "$@"
    echo "$1: $2"
}

@test "rdiff-backup" {
    row stats_first reads 'rm -rf backup && rdiff-backup --api-version 201 --no-fsync backup --include "$1" \
        --exclude "**" "${1%/*}" backup >&2 && cat backup/f'
}

traefik_job() {
    local name key=traefik/http/services/web/loadbalancer/servers/0/url
    local -A urls
    for name in blue green; do
        mkdir "$name"
        echo "$name" >"$name/color"
        start_server "exec busybox httpd -f -h $name -p 127.0.0.1:\$2"
        urls[$name]=http://127.0.0.1:$PORT
    done
    ctl put traefik/http/routers/web/rule 'PathPrefix(`/`)'
    ctl put traefik/http/routers/web/service web
    ctl put $key "${urls[blue]}"
    start_server 'exec traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false \
        --entryPoints.web.address="127.0.0.1:$2" --providers.etcd.endpoints="$ETCD"'
    answers "at its start" blue shell "$CURL http://127.0.0.1:$PORT/color"
    edit_key $key "@/$key" "${urls[green]}"
    answers "after an edit" green shell "$CURL http://127.0.0.1:$PORT/color"
}

@test "Traefik" {
    needs_clients
    etcd_row traefik_job
}

address_of() { busybox nslookup -type=a "$1" "127.0.0.1:$PORT" | sed -n '/^Name:/ { n; s/^Address: //p }'; }

coredns_job() {
    ctl put /skydns/test/shop/web '{"host":"10.0.0.7"}'
    start_server 'printf "%s\n" "shop.test:$2 {" "bind 127.0.0.1" "etcd {" "endpoint http://$ETCD" } } >Corefile
        exec coredns'
    answers "at its start" 10.0.0.7 address_of web.shop.test
    edit_key /skydns/test/shop/web skydns/test/shop/web '{"host":"10.0.0.8"}'
    answers "after an edit" 10.0.0.8 address_of web.shop.test
    ETCD=$E3 ctl del /skydns/test/shop/web
    answers "after a removal" '' address_of web.shop.test
}

@test "CoreDNS" {
    needs_clients
    etcd_row coredns_job
}

kube() { within 60 kubectl --kubeconfig kube/config "$@"; }

kubernetes_job() {
    spawn "$QFS_LIB/../../examples/kube-apiserver.sh" kube "http://$E1,http://$E2,http://$E3"
    wait_until 60 kube get --raw /readyz
    wait_until 60 kube get namespace default
    kube create configmap colors --from-literal sky=blue
    kube get configmap colors --output json >stale.json
    spawn sh -c 'exec kubectl --kubeconfig kube/config get configmap colors --watch \
        --output "jsonpath={.data.sky} " >watched'
    wait_until 20 grep blue watched
    kube patch configmap colors --patch '{"data":{"sky":"grey"}}'
    answers "a watch" 'blue grey ' cat watched
    status_of "an update of an old version" kube replace --filename stale.json
    kube delete configmap colors
    status_of "a deleted object" kube get configmap colors
}

@test "kube-apiserver and kubectl, with kube-apiserver.sh" {
    needs_clients
    ROW_SECONDS=300 etcd_row kubernetes_job
}
