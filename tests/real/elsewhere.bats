#!/usr/bin/env bats
# The rows for programs that the manual names, and that a test of another folder runs thoroughly.
# bats file_tags=slow

load table

teardown() { record 0; }

# ---- On a mount ---------------------------------------------------------------------------------

@test "coreutils" { see mount/tools.bats 'cp, cp -a, cp -r'; }
@test "cp -a and mv, with hard-links = copy" { see mount/links.bats 'cp -a and mv bring a tree'; }
@test "tail -f" { see mount/version.bats 'tail -f goes on'; }
@test "bash and dash" { see mount/commit.bats 'a group of commands is one revision'; }
@test "sed -i" { see mount/tools.bats 'sed -i'; }
@test "find" { see mount/tools.bats 'find by name'; }
@test "tar" { see mount/tools.bats 'tar keeps times'; }
@test "rsync" { see mount/tools.bats 'rsync -a both ways'; }
@test "git" { see mount/tools.bats 'git: init, add, commit'; }
@test "patch and git apply" { see mount/patches.bats 'patch and git apply take the diff'; }
@test "make" { see mount/tools.bats 'make builds'; }
@test "vim" { see mount/tools.bats 'vim -es saves'; }
@test "flock" { see mount/tools.bats 'flock: one at a time'; }
@test "inotifywait" { see mount/tools.bats 'inotifywait wakes up'; }
@test "getfattr" { see mount/commit.bats 'each commit counts in user.quorum.version'; }
@test "SQLite with a rollback journal" { see mount/locked.bats 'sqlite3: two sessions'; }
@test "SQLite with locking_mode=exclusive" { see mount/mappers.bats 'SQLite works with mmap_size'; }
@test "gold, lld and tdb, with shared-mappings = no" { see mount/mappers.bats 'with shared-mappings = no'; }
@test "Python" { see jobs/whole.bats 'Python'; }
@test "Node.js" { see jobs/whole.bats 'Node,'; }
@test "nginx and busybox cat" { see cluster/sendfile.bats 'busybox, Python, cp and nginx'; }
@test "nginx that is reloaded in an outage" { see jobs/offline.bats 'by default, nginx that is reloaded'; }
@test "nginx with /etc/nginx in the tree" { see services/boot.bats 'nginx whose /etc/nginx is in the tree'; }
@test "Ansible" { see examples/manual_programs.bats 'the play is one revision'; }

# ---- Behind a follower --------------------------------------------------------------------------

@test "nginx, Apache, BIND, dnsmasq and HAProxy" { see services/services.bats 'no service answers from a refused'; }
@test "sshd" { see services/recipes.bats 'ssh.conf'; }
@test "sudo" { see services/recipes.bats 'sudo.conf'; }
@test "cron" { see services/recipes.bats 'cron.conf'; }
@test "Postfix" { see services/recipes.bats 'postfix.conf'; }
@test "update-ca-certificates" { see services/recipes.bats 'ca.conf'; }

# ---- Around the daemon --------------------------------------------------------------------------

@test "systemd" { see services/boot.bats 'nginx serves its site after a cold boot'; }
@test "Prometheus" { see examples/deployment.bats 'alerts fire for readers'; }
@test "podman and podman-compose" { see kubernetes/compose.bats 'each container is restarted in turn'; }
@test "Kubernetes and Helm" { see kubernetes/chart.bats 'one install gives a cluster'; }
@test "Kubernetes on etcd's API" { see kubernetes/move.bats 'a deployment is scaled after the move'; }
@test "etcdutl" { see etcd/beside.bats 'the way back says how to raise the revisions'; }
@test "etcd, as the other side of migrate" { see etcd/migrate.bats 'an etcd with TLS and roles is followed'; }
