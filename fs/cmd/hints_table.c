/* What people type who know etcdctl, consul, git, systemctl, kubectl, vault, rsync or coreutils,
 * and what does that job here. tests/unit/fs/test_commands.c checks that each advice names real
 * commands and options. */
#include "fs/cmd/hints.h"

const struct hint hints_of_commands[] = {
    /* Files and keys. */
    {"cat|read|show|view|print|head|less|lookup|kv get|kv read|more|display|value",
     "quorumfs get PATH prints a file, and with --at REV an old version; quorumfs log -p PATH "
     "shows its changes, and quorumfs status the cluster"},
    {"show REV|log REV|describe REV|inspect REV|revision REV|rev REV|changes REV|commit REV|cat "
     "REV|info REV|whatchanged",
     "quorumfs diff 4 5 shows what revision 5 has changed, and quorumfs log -p --since 4 also who "
     "did it; quorumfs log -n 5 shows the last five revisions"},
    {"set|write|create|mk|update|patch|touch|echo|tee|kv put|kv patch|store|insert|replace PATH",
     "quorumfs put PATH VALUE writes a file, and quorumfs config set NAME VALUE changes a setting"},
    {"cas|compare-and-swap|swap", "quorumfs put PATH VALUE --if-revision N writes only if nobody "
                                  "has changed the file; quorumfs get PATH --json shows N"},
    {"append|incr|increment|decr|counter|sequence",
     "on the mount, use the shell under a lock: flock FILE sh -c 'echo TEXT >> FILE'; without a "
     "mount, use quorumfs get PATH --json and quorumfs put PATH VALUE --if-revision N"},
    {"ttl|expire|lease grant|lease create|lease add|lease new|expiry|ephemeral|temp|lease "
     "set|lease attach|lease put",
     "quorumfs put PATH VALUE --ttl 30s writes a file that expires; quorumfs lease list shows the "
     "time left of each lease, and getfattr -n user.quorum.lease FILE names that of a file; "
     "quorumfs announce keeps a file while a command runs; quorumfs token list "
     "shows when tokens expire"},
    {"keepalive|keep-alive|lease keep-alive|lease keepalive|lease renew|lease extend|lease "
     "refresh|lease update",
     "quorumfs announce PATH VALUE -- COMMAND renews a lease while COMMAND runs; repeating "
     "quorumfs put with --ttl renews it, too"},
    {"del|delete|unlink|rmdir|erase|kv delete|kv del|kv rm|kv "
     "destroy|drop|clear|empty|delete-tree|rmtree",
     "quorumfs rm PATH removes a file, and with -r a directory"},
    {"list|files|dir|ll|tree|keys|kv list|kv ls",
     "quorumfs ls -r PATH lists files; there are also quorumfs member list, quorumfs token list, "
     "quorumfs lease list and quorumfs config list"},
    {"stat|describe|inspect|exists|kv metadata|metadata|meta|attr|xattr|getfattr|info PATH",
     "quorumfs get PATH --json shows a file with its revision, and fails if it is missing; on the "
     "mount, use stat FILE and getfattr -n user.quorum FILE; quorumfs status shows the cluster"},
    {"kv|key", "quorumfs get, quorumfs put, quorumfs rm, quorumfs ls and quorumfs watch work on "
               "keys; quorumfs member rotate-key replaces the TLS key of a member"},
    {"mkdir|setdir", "quorumfs put PATH VALUE creates the directories above a file; on a mount, "
                     "mkdir works as usual"},
    {"mv|move|rename",
     "use mv on the mount, where it is atomic; quorumfs move-leader moves the leader"},
    {"ln|link|symlink|hardlink", "use ln -s TARGET NAME on the mount; there are no hard links, but "
                                 "with the setting hard-links = copy, ln makes a copy"},
    {"edit|vi|vim|nano|sed|editor",
     "use your editor on the file in the mount, where saving is one atomic write; without a mount, "
     "use quorumfs get and quorumfs put"},
    {"chmod|chown|chgrp|owner|mode|perms|permission|permissions|setfacl|getfacl|acl|access",
     "on the mount, use chmod, chown and ls -l as usual, but there are no ACLs; quorumfs token "
     "create NAME --read PATH gives another machine access to a path, and quorumfs token list "
     "shows who has that"},
    {"grep|search|find|locate|query|glob",
     "on the mount, grep -r TEXT DIR searches the contents, and find DIR -name PATTERN the names; "
     "the mount has old revisions below .quorum/at/REV; quorumfs ls -r PATH lists all names, and "
     "quorumfs log -p prints the history for grep"},
    {"cp|copy|rsync|scp|duplicate",
     "within the mount, use cp -a; quorumfs publish SRC DEST copies into the tree, and quorumfs "
     "follow PATH DIR --plain --once out of it"},
    {"push|commit|add|apply|deploy|upload|import|load|release|kv import|seed|ingest|untar|extract",
     "quorumfs publish SRC DEST copies a directory into the tree in one revision; quorumfs migrate "
     "OLD NEW imports an etcd, and quorumfs restore BACKUP DIR a backup; quorumfs member add adds "
     "a machine"},
    {"pull|fetch|clone|checkout|download|mirror|replicate|subscribe|deliver|distribute",
     "quorumfs follow PATH DIR keeps a local copy; with --plain --once it copies only once; "
     "quorumfs rollback PATH REV puts an old version back into the tree"},
    {"export|dump|archive|bundle|tar|kv export|zip",
     "quorumfs follow PATH DIR --plain --once copies a directory out, and so does tar -C "
     "MOUNTPOINT -cf FILE PATH; on the mount, .quorum/tar/REV/PATH.tar is an archive of any "
     "revision; quorumfs backup FILE saves the tree with its history"},
    {"txn|transaction|batch|begin|atomic|tx|multi",
     "quorumfs publish SRC DEST changes many files at once, and quorumfs put --if-revision N "
     "writes on a condition; for both together, mkdir MOUNTPOINT/.quorum/txn/NAME begins a "
     "transaction, as quorumfs-control(5) describes"},
    {"tail|events|event|monitor|notify|listen|stream|observe|inotify",
     "quorumfs watch PATH prints each change, and quorumfs log -f also who made it; quorumfs "
     "status and quorumfs control metrics show the cluster"},
    {"exec-watch|hook|trigger|on-change|webhook|onchange",
     "quorumfs watch PATH -- COMMAND runs a command for each change"},
    {"destroy|teardown|uninstall|nuke|cluster destroy|cluster delete|cluster remove",
     "to end a cluster, run quorumfs stop on each member, disable its unit, and delete its data "
     "directory; quorumfs member remove takes one member out, and quorumfs rm PATH removes a file"},
    {"env|envdir|envconsul|getenv|dotenv",
     "no command turns files into variables: name a file of the mount in EnvironmentFile= of a "
     "unit, or use NAME=$(quorumfs get PATH); quorumfs config list shows the daemon's own "
     "settings"},
    {"template|templates|render|generate", "there are no templates: let quorumfs follow PATH DIR "
                                           "--reload COMMAND run your renderer after each change"},
    {"namespace|namespaces|tenant|workspace|bucket|project",
     "there are no namespaces: use a directory for each, and quorumfs token create NAME --publish "
     "PATH to give it to a team"},
    {"queue|enqueue|dequeue|pop|barrier",
     "there is no such command: the examples work-queue.sh and barrier.sh do it with files; "
     "quorumfs lock NAME -- COMMAND lets one machine run at a time"},
    {"validate|lint|schema|guard|hooks|pre-commit",
     "the cluster takes any content: quorumfs follow PATH DIR --check COMMAND refuses a bad one on "
     "each machine, and quorumfs publish SRC DEST --wait --undo then takes it back; quorumfs check "
     "verifies a backup, and with --settings a quorumfs.conf"},
    {"persist|lease detach",
     "quorumfs put PATH VALUE without --ttl makes a file that expires permanent again"},
    {"unprotect", "umount MOUNTPOINT ends what quorumfs protect has done, and chattr -i MOUNTPOINT "
                  "makes it writable again"},
    {"member cancel|member revoke", "quorumfs token list shows the unused join tokens, and "
                                    "quorumfs token revoke NAME cancels one"},
    {"member priority|member prefer|member weight|priority",
     "members have no priorities: quorumfs move-leader MEMBER makes another voter the leader"},
    {"member rename|member name", "a member has only its number and the host name of its machine, "
                                  "which quorumfs member list shows"},
    {"truncate", "quorumfs put PATH '' empties a file, and quorumfs compact REV cuts the history"},
    {"sync", "quorumfs publish SRC DEST copies into the tree, and quorumfs follow PATH DIR out of "
             "it; a member needs no sync, since each read sees all earlier writes, and quorumfs "
             "control revision prints the newest revision"},
    {"flush|fsync", "there is no need: a write is on the disks of a majority when close returns"},

    /* History. */
    {"oldest|compacted",
     "quorumfs control status shows up to which revision the history is compacted"},
    {"history|blame|annotate|reflog|audit|who|changes|versions|revisions|rollout history|kv "
     "history|author|last|recent|timeline|changelog|deleted|trash|shortlog",
     "quorumfs log PATH shows who changed or removed what, and with -p how; quorumfs config get "
     "retain shows how long that is kept"},
    {"undo|revert|reset|undelete|recover|rollout undo|rollout abort|kv rollback|kv "
     "undelete|redo|rewind|unrm|restore REV|rollout rollback|rollout revert|rollout "
     "cancel|rollback list",
     "quorumfs rollback PATH undoes the last change, or goes back to a revision; quorumfs restore "
     "BACKUP DIR recovers a lost cluster; if a member is left, give its data directory as BACKUP, "
     "since that is newer"},
    {"compare|cmp|drift|dry-run|plan|preview",
     "quorumfs diff REV PATH compares revisions; quorumfs publish SRC DEST -n compares with local "
     "files"},
    {"revision|rev|rev-parse|current|index|get revision",
     "quorumfs control revision prints the current revision, and quorumfs log lists the earlier "
     "ones"},
    {"tag|bookmark|pin|label|mark|checkpoint|savepoint",
     "a bookmark names a revision: mkdir MOUNTPOINT/.quorum/bookmarks/NAME makes one for the "
     "current revision, ls there lists them, its file revision has the number for quorumfs "
     "rollback PATH REV, and rmdir "
     "removes it. It keeps that revision until the history is about twice what the setting retain "
     "allows, but does not stop quorumfs compact"},
    {"branch|switch|merge|rebase|stash|cherry-pick|bisect|fork",
     "there are no branches: copy a directory with cp -a, change the copy, and apply it with "
     "quorumfs publish SRC DEST; quorumfs log shows the one line of revisions"},
    {"compaction|gc|prune|vacuum|clean|cleanup|trim|defragment|shrink|defrag|reclaim|optimize|"
     "compress|compact status",
     "quorumfs compact REV forgets old history, whose disk space is then used again; only quorumfs "
     "compact --wipe shrinks the database file, at the cost of all history"},
    {"retain|retention|keep|autocompact|auto-compact",
     "quorumfs config get retain shows how much history is kept, and quorumfs config set retain "
     "time:30d changes that"},
    {"wipe|history clear|history purge|history delete|log clear|purge|shred|forget|redact|expunge",
     "after quorumfs rm PATH, quorumfs compact --wipe removes all history from the disks; quorumfs "
     "member remove removes a machine, and quorumfs rollout PATH --forget its lost followers"},
    {"rollout status|rollout show|rollout "
     "list|followers|agents|follower|consumers|subscribers|watchers|deployments|rollouts|progress|"
     "follow list|follow status|publish status",
     "quorumfs rollout PATH shows which followers have applied the newest revision"},
    {"unfollow|unsubscribe|follow stop",
     "stop the process or the unit that runs quorumfs follow; quorumfs rollout PATH --forget then "
     "drops it from the list"},
    {"rollout start|rollout restart|rollout pause|rollout resume|canary|stagger|rollout wait",
     "quorumfs publish SRC DEST --wait --undo rolls a change out; quorumfs follow --delay TIME "
     "makes a machine wait for the others"},

    /* The cluster. */
    {"health|healthy|slow|clock|skew|info|ping|ready|alarm|alarms|doctor|troubleshoot|cluster|"
     "cluster-info|cluster-health|endpoint|is-active|is-failed|list-units|state|lag|rtt|check "
     "health|status health|status "
     "cluster|diagnose|diag|healthz|healthcheck|quorum|majority|topology|overview|summary|alerts|"
     "warnings|problems|latency|replication|test|selftest|serve status|mount status|init "
     "status|join status",
     "quorumfs status shows the cluster and what is wrong; an alarm ends by itself when its cause "
     "is gone"},
    {"bench|check perf|check datascale|benchmark|perf|performance|speed|profile",
     "there is no benchmark command: time your own work on the mount, and read the latencies in "
     "quorumfs control metrics"},
    {"uptime|pid|term|id|cluster-id|cluster id|uuid|whereami",
     "quorumfs control status shows the ids of the cluster and of this member, the term, the pid "
     "and the uptime"},
    {"await|until",
     "quorumfs status --wait waits until the cluster is healthy, and quorumfs publish --wait for "
     "the followers; quorumfs wait PATH waits for a file"},
    {"members|nodes|node|peers|peer|servers|hosts|list-members|list-peers|cluster members|cluster "
     "list|node list|node ls|member ls|member status|member show|member info|member health|get "
     "nodes|get members|ls members|status members|status nodes|machines|voters|member get|member "
     "describe|member count|member version|member versions|member lag",
     "quorumfs member list shows the members; quorumfs member add and quorumfs member remove "
     "change them"},
    {"readers|reader|replicas|replica|status readers|observer",
     "quorumfs status --readers lists the readers, quorumfs member add --reader adds one, and "
     "quorumfs member remove NAME removes one"},
    {"clients|connections|ps|lsof",
     "quorumfs status --readers lists the connected readers, quorumfs status --parts the users of "
     "access tokens, quorumfs rollout PATH --json each follower, and quorumfs status --locks the "
     "holders of locks; fuser -m MOUNTPOINT lists "
     "the local processes"},
    {"leader|primary|master|status leader|member leader",
     "quorumfs member list shows the leader, and quorumfs move-leader MEMBER changes it"},
    {"transfer-leader|transfer-leadership|step-down|stepdown|failover|switchover|handover|leader "
     "transfer|leader move|leader set|operator step-down|member "
     "move-leader|reelect|abdicate|transfer|member transfer|member step-down",
     "quorumfs move-leader MEMBER makes another voter the leader"},
    {"operator|raft", "see quorumfs member list, quorumfs member remove and quorumfs move-leader"},
    {"add-member|add-node|scale|node add|cluster add|member invite|member "
     "create|grow|expand|enroll|join-token|member new|token join|join create",
     "quorumfs member add prints a join token; give it to quorumfs join on the new machine"},
    {"member join|node join|cluster join|connect",
     "quorumfs join DIR JOIN-TOKEN joins a cluster; quorumfs member add prints that token on a "
     "member"},
    {"leave|remove node|remove member|remove "
     "reader|force-leave|remove-member|remove-peer|remove-node|decommission|evict|kick|node "
     "remove|node rm|node delete|cluster leave|member rm|member del|member delete|member "
     "leave|expel|retire|member evict|member kick|member forget|member prune|member drop",
     "quorumfs member remove MEMBER removes a machine for good"},
    {"replace|member replace|rejoin|resync|rebuild|reinit|member rejoin|member reset|member resync",
     "quorumfs member remove MEMBER removes the old machine; then use quorumfs member add and "
     "quorumfs join for the new one"},
    {"promote|demote|witness|arbiter|learner|standby|voter|member role",
     "quorumfs member promote MEMBER gives a member a vote, and quorumfs member demote MEMBER "
     "takes it away"},
    {"member update|member move|member set|readdress|member address|member edit",
     "to change its address, set listen in its quorumfs.conf, and run systemctl restart "
     "quorumfs@NAME; see \"Move a member\" in quorumfs(7)"},
    {"force-new-cluster|force-quorum|disaster-recovery|recovery|unsafe-recover|cluster "
     "recover|cluster reset",
     "after a majority is lost for good, quorumfs restore OLDDIR DIR creates a new cluster from "
     "the data of a stopped member, or from a backup"},
    {"drain|cordon|uncordon|maint|maintenance|member drain|member stop|member pause",
     "quorumfs stop hands the leadership over and stops a member; quorumfs member demote MEMBER "
     "takes its vote away; no mode stops the writes of the whole cluster"},
    {"freeze|unfreeze|thaw|read-only|readonly|ro|pause|resume|suspend|quiesce|lockdown|immutable|"
     "fence",
     "there is no read-only mode for the whole cluster. To stop writes on a machine, run quorumfs "
     "stop and then quorumfs mount DIR MOUNTPOINT -o ro; chmod -R a-w PATH stops all users but "
     "root, and quorumfs token revoke NAME a token; quorumfs backup FILE needs no pause"},
    {"upgrade|downgrade|level|self-update|features|member upgrade|migrate level",
     "install the release and run systemctl restart quorumfs@NAME on one member after the other; "
     "quorumfs status shows their releases; then quorumfs config set level N turns the new "
     "features on for good, and only before that can you go back"},
    {"metrics|stats|memory|cpu|top|prometheus|statistics|exporter|telemetry|monitoring|grafana|"
     "counters|dashboard",
     "quorumfs control metrics prints them on a mount, and the setting metrics serves them over "
     "HTTP; quorumfs control status shows counts and sizes"},
    {"du|df|size|usage|space|quota|count|wc|disk|disks|disk-usage|capacity|free|storage|resize|db|"
     "database|largest",
     "quorumfs control status shows the number of files, the bytes used, the quota and the size of "
     "the history; for a directory, use du -sh --apparent-size DIR or find DIR -type f | wc -l on "
     "the mount; quorumfs config set quota SIZE changes the quota"},
    {"limit|limits",
     "quorumfs config list shows the limits; quorumfs config set quota SIZE changes that of the "
     "tree, and quorumfs config set max-value SIZE that of a file"},
    {"hash|hashkv|checksum|endpoint "
     "hashkv|consistency|consistent|integrity|digest|sha256sum|md5sum|fingerprint|member "
     "verify|member check|member hash",
     "quorumfs control hash prints the revision and a hash of the tree, which is the same on all "
     "members at that revision; for one file, use sha256sum on the mount; quorumfs check FILE "
     "verifies a backup"},
    {"logs|journal|journalctl|syslog|dmesg|log daemon",
     "quorumfs log shows the history of files. The daemon's log is in journalctl -u quorumfs@NAME "
     "or in syslog, and without these in the file log of the data directory; quorumfs config set "
     "log-level debug adds failed calls"},
    {"log-level|loglevel|verbose|trace|log level|log debug|logging|verbosity",
     "quorumfs config set log-level debug logs each failed call, until the daemon restarts; "
     "quorumfs status shows what is wrong"},
    {"debug",
     "quorumfs config set log-level debug logs each failed call. For a bug report, collect "
     "quorumfs version, quorumfs status --json, and the log: journalctl -u quorumfs@NAME"},
    {"why|explain|errors|error|last-error", "quorumfs status shows what is wrong; quorumfs config "
                                            "set log-level debug logs why each call fails"},
    {"settings|setting|configure|options|set-property|config show|config view|config dump|config "
     "ls|config read|config write|config edit|conf|cfg|sysctl|tune|defaults|params|config "
     "print|config all",
     "use quorumfs config list, quorumfs config get NAME or quorumfs config set NAME VALUE"},
    {"config unset|config reset|config delete",
     "quorumfs help settings shows the default; set it with quorumfs config set NAME VALUE"},

    /* A machine. */
    {"start|run|up|agent|server|daemon|dev|enable|install|autostart|boot|systemd|serve start|serve "
     "run",
     "quorumfs mount DIR MOUNTPOINT starts a member, and quorumfs serve DIR does so without a "
     "mount; with systemd, use systemctl enable --now quorumfs@NAME"},
    {"bootstrap|setup|new|format|mkfs|cluster init|cluster create",
     "quorumfs init DIR --listen HOST creates a cluster"},
    {"umount|unmount|down|shutdown|kill|quit|exit|halt|disable|detach|serve stop",
     "quorumfs stop unmounts, and keeps the data; with systemd, use systemctl disable --now "
     "quorumfs@NAME"},
    {"restart|reload|daemon-reload|remount|config reload|reboot|serve restart|serve reload",
     "use systemctl restart quorumfs@NAME, or quorumfs stop and quorumfs mount; quorumfs config "
     "set needs no restart; quorumfs follow PATH DIR --reload COMMAND reloads a service"},
    {"mounts|mount list|mount ls|mount show|mountpoint|where|clusters|datadir|data-dir",
     "quorumfs status shows each mount of this machine, and findmnt -t fuse.quorumfs, too"},
    {"ui|web|gui|shell|console|repl|browse",
     "there is none: the mount is the interface, so use cd, ls and cat there; quorumfs status "
     "shows the cluster"},
    {"completion",
     "completion for bash is installed with the program; if your shell has not loaded it, source "
     "share/bash-completion/completions/quorumfs, below /usr or /usr/local"},
    {"man|manual|docs|commands|doc|tutorial|examples|howto",
     "quorumfs help lists the commands, quorumfs help COMMAND has an example, and the manual "
     "begins at quorumfs(7)"},
    {"bugreport|report|support|support-bundle", "collect the output of quorumfs status, quorumfs "
                                                "control metrics and journalctl -u quorumfs@NAME"},

    /* Backups and damage. */
    {"snapshot|save|snapshot save|snapshot create|backup create|backup save|snap|backup "
     "take|backup make|backup run|backup start",
     "quorumfs backup FILE saves the tree, quorumfs check FILE verifies that, and quorumfs restore "
     "FILE DIR restores it"},
    {"snapshot restore|backup restore|backup load|backup import|backup recover|backup "
     "extract|backup mount",
     "quorumfs restore BACKUP DIR creates a new cluster from a backup; to get single files, then "
     "use quorumfs mount DIR MOUNTPOINT and cp"},
    {"snapshot status|snapshot inspect|snapshot verify|backup verify|backup check|backup "
     "status|backup info|backup validate|backup inspect|backup show|backup describe|restore "
     "verify|restore check",
     "quorumfs check FILE verifies a backup, and shows its revision, time and number of files"},
    {"schedule|cron|timer|backup schedule|backup enable",
     "nothing is scheduled by the cluster: let cron or a systemd timer run quorumfs backup DIR, or "
     "for a job that is to run on one machine quorumfs lock NAME --timeout 0 -- COMMAND"},
    {"backups|snapshots|backup list|backup ls|backup delete|backup rm|backup remove|backup "
     "prune|snapshot list|snapshot ls|snapshot delete|snapshot rm|snapshot remove|snapshot "
     "prune|restore list",
     "a backup is an ordinary file, of which the cluster keeps no list: use ls and rm where you "
     "have put them; quorumfs check FILE verifies one, and quorumfs backup DIR writes one with the "
     "date in its name"},
    {"verify|fsck|scrub|repair|config check|config validate|corruption|fix",
     "quorumfs check FILE verifies a backup or an unused data directory, and with --settings its "
     "quorumfs.conf; quorumfs control hash prints a hash that is the same on all members with the "
     "same data; a running member scrubs and repairs its database by itself, and quorumfs status "
     "shows damage"},
    {"make-mirror", "no command mirrors a cluster: quorumfs follow PATH DIR keeps a copy of files, "
                    "quorumfs backup FILE saves all, and quorumfs migrate OLD NEW copies an etcd"},
    {"from-etcd|etcd|etcdctl|import etcd|export etcd|gateway|proxy|grpc-proxy|api",
     "quorumfs migrate OLD NEW copies an etcd, and with --to-etcd back to one; for etcd's API, put "
     "etcd = http://127.0.0.1:2379 into quorumfs.conf and restart, or use quorumfs serve DIR "
     "without a mount"},

    /* Locks, leases and services. */
    {"elect|election|campaign|elect leader",
     "quorumfs lock NAME --value TEXT -- COMMAND runs COMMAND on one machine at a time, and the "
     "mount's file .quorum/locks/NAME has the TEXT of that one; quorumfs move-leader MEMBER "
     "changes the leader of the cluster"},
    {"mutex|semaphore|flock|exec|lock "
     "acquire|acquire|trylock|try-lock|with-lock|singleton|once|run-once|lock run|lock take|lock "
     "create|lock wait",
     "quorumfs lock NAME -- COMMAND runs COMMAND on one machine at a time, or with --limit N on "
     "several"},
    {"lock PATH", "to lock a file of the mount on all machines, use flock FILE COMMAND; quorumfs "
                  "lock NAME -- COMMAND takes a plain name"},
    {"locks|holders|holder|who-holds|lock list|lock ls|lock status|lock show|status "
     "locks|lslocks|waiters|lock info|lock who|lock holder|lock holders|lock owner|lock get|lock "
     "check",
     "quorumfs status --locks shows who holds each lock"},
    {"unlock|force-unlock|break-lock|resign|lock break|lock release|lock unlock|lock rm|lock "
     "delete|steal|lock remove|lock revoke|lock clear|lock kill|lock steal|lock force|lock free",
     "a lock ends with its process, or after session-ttl if its machine is offline; quorumfs "
     "status --locks shows the machine and the process that took it; a shell or child that shares "
     "the descriptor holds it too, and fuser -v FILE on that machine lists all that you have to "
     "stop"},
    {"leases|lease ls|lease timetolive|lease ttl|lease show|lease lookup|lease "
     "status|sessions|session|lease info|lease get|lease inspect|lease remaining|lease keys",
     "quorumfs lease list shows each lease, and when it expires"},
    {"lease rm|lease delete|lease remove|deregister|unannounce|services deregister|lease del|lease "
     "expire|lease cancel|lease end|lease release|unregister|withdraw",
     "quorumfs lease revoke NAME removes a lease with its files; an announcement also ends with "
     "its command"},
    {"register|service|services|catalog|discover|advertise",
     "quorumfs announce PATH VALUE -- COMMAND registers a service while it runs, and quorumfs ls "
     "PATH lists such files"},

    /* Access. */
    {"user|users|role|roles|auth|policy|grant|useradd|adduser|passwd|token add|token new|token "
     "issue|token generate|group|rbac|share|allow|apikey|credentials|token make",
     "quorumfs token create NAME --read PATH gives access to a path. On a mount, owners and modes "
     "count; the users of etcd's API are managed with etcdctl"},
    {"token edit|token set|token grant|token modify|token change|token allow",
     "quorumfs token update NAME --read PATH replaces the rights of an access token"},
    {"whoami|can-i|auth can-i|auth whoami",
     "on a mount you are your Unix user, whom id shows. A token cannot list its own rights: "
     "quorumfs token list on a member does"},
    {"tokens|token ls|token show|token lookup|token info|status tokens|invite list|token get|token "
     "inspect|token describe|token status|token verify|token check|token "
     "test|invites|invitations|invite ls|invite show|invite status",
     "quorumfs token list shows the access tokens and the join tokens"},
    {"revoke|token delete|token rm|token remove|token del|invite "
     "revoke|deny|ban|block|uninvite|token disable|token expire|token cancel|invite cancel|invite "
     "delete|invite rm",
     "quorumfs token revoke NAME revokes an access token or a join token"},
    {"invite create|invite new|invite add",
     "quorumfs member add prints a join token, with --reader for a reader"},
    {"renew|token renew|token extend|extend|token refresh",
     "quorumfs token update NAME --for TIME extends an access token; repeating quorumfs put with "
     "--ttl renews a lease; quorumfs member rotate-key replaces the TLS key of a member"},
    {"rotate|rekey|keyring|keygen|rotate-key|member rekey|key rotate|keys rotate|token reset|token "
     "regenerate|token rekey",
     "quorumfs token rotate NAME replaces the secret of an access token, and quorumfs member "
     "rotate-key the TLS key of a member"},
    {"login|logout|context|remote", "give commands --token-file FILE, or set QUORUMFS_TOKEN_FILE; "
                                    "quorumfs token create writes such a file"},
    {"tls|ssl|mtls|https|secure|security|insecure",
     "quorumfs status shows whether members use TLS, and quorumfs config set closed yes turns it "
     "on; no certificate expires unless you use your own CA, and quorumfs member rotate-key "
     "replaces the key of a member"},
    {"port|ports|address|firewall", "quorumfs member list shows the address and port of each "
                                    "member; the setting listen in quorumfs.conf changes them"},
    {"encrypt|decrypt|encryption|seal|unseal|secrets|secret|vault",
     "the disk is not encrypted, so put the data directory on an encrypted one, and guard a secret "
     "with chmod 600; quorumfs status shows whether members use TLS; quorumfs compact --wipe "
     "removes a deleted secret from the history"},
    {"cert|certs|certificate|ca|pki|x509",
     "no certificate expires unless you use your own CA (the setting tls-cert); then quorumfs "
     "status warns in time, quorumfs control metrics has the date, and a renewed file is read "
     "without a restart; quorumfs member rotate-key replaces the key of a member"},

    /* Our own commands, with too many or too few words. */
    {"get",
     "it takes one PATH, and --at REV for an old version; for several files, use cat on the mount"},
    {"ls", "it takes one PATH, and --at REV for an old listing"},
    {"log|watch", "it takes one PATH, and --since REV for where to begin; quorumfs watch PATH -- "
                  "COMMAND runs a command after a change"},
    {"put", "a VALUE with spaces needs quotes; quorumfs publish writes several files at once"},
    {"rm", "it takes one PATH; quorumfs publish changes several files at once"},
    {"publish", "SRC is one local directory or file, and DEST its path in the tree"},
    {"member add", "the new machine needs no name or address: give the join token that this prints "
                   "to quorumfs join there"},
    {"restore", "to put a file back as it was, use quorumfs rollback PATH"},
    {"check", "for a running cluster, use quorumfs status"},
    {0},
};

const struct hint hints_of_same_options[] = {
    {"--rev|--revision|--version|--version-of|--as-of|--time|--date", "--at|--since"},
    {"--from|--after|--start|--start-rev|--from-rev", "--since"},
    {"-r|-R|--recurse|--prefix|--all|-a|--tree", "--recursive"},
    {"--max-count|--limit|--lines|--tail|--count|--number|-1|-2|-3|-4|-5|-6|-7|-8|-9", "--last"},
    {"--count|--max-uses|--use-limit|-n", "--uses|--limit"},
    {"--diff|-u", "--patch"},
    {"--watch|-w", "--follow|--wait"},
    {"--write-out|-w|--format|--output|-o|-j|--porcelain|--name-only|--name-status|--stat",
     "--json"},
    {"--out|--file|--output-file", "--output"},
    {"--lease|--expire|--expires|--expiry|--expires-in|--valid-for|--duration|--ttl|--for",
     "--ttl|--for"},
    {"--cas|--version|--if-version|--if-match|--if-rev|--mod-revision|--modify-index|--prev-index",
     "--if-revision"},
    {"--msg|--comment|--reason", "--message"},
    {"--dryrun|--check|--simulate|--noop|--preview|--diff", "--dry-run"},
    {"--ignore|--filter|--exclude-from", "--exclude"},
    {"--chown|--user", "--owner"},
    {"--chmod|--perms", "--mode"},
    {"--exec|--command|--cmd|--run|--hook|--on-change|--exechook-command", "--reload"},
    {"--validate|--test|--verify|--check-cmd", "--check"},
    {"--one-time|--onetime|--oneshot|--one-shot", "--once"},
    {"--atomic|--rollback|--rollback-on-failure|--auto-rollback", "--undo"},
    {"--wait|-w|-t|--try|--nonblock|--no-wait|--command-timeout|--request-timeout", "--timeout"},
    {"--token", "--token-file|--join-file"},
    {"--token-file|--join-token", "--join-file"},
    {"--readonly|--ro|--read-only", "--read-only|--read"},
    {"--write|--rw|--read-write", "--publish"},
    {"--path|--prefix|--policy|--scope|--only", "--read"},
    {"--replica|--non-voter|--nonvoter|--no-vote", "--reader"},
    {"--foreground|--no-daemon", "-f"},
    {"--initial-cluster|--peers|--members", "--cluster"},
    {"--initial-cluster-token", "--token"},
    {"--retry-join", "--join"},
    {"--snapshot|--restore|--backup", "--from"},
    {"--tls", "--closed"},
    {"--physical|--all|--purge", "--wipe"},
    {"--mountpoint|--mount-point|--data-dir|--dir|-C", "--mount"},
    {0},
};

const struct hint hints_of_settings[] = {
    {"quota-backend-bytes|max-size|size", "quota"},
    {"max-request-bytes|max-file-size|file-size|max-file|max-value-size", "max-value"},
    {"auto-compaction-retention|auto-compaction-mode|retention|history-retention|history|keep",
     "retain"},
    {"heartbeat-interval", "heartbeat"},
    {"lock-ttl|lock-timeout|session-timeout", "session-ttl"},
    {"metrics-port|metrics-addr|prometheus", "metrics"},
    {"listen-peer-urls|bind|address|addr|host|port", "listen"},
    {"initial-advertise-peer-urls|advertise-addr", "advertise"},
    {"listen-client-urls|client", "etcd"},
    {"advertise-client-urls", "etcd-advertise"},
    {"listen-metrics-urls", "metrics"},
    {"cert-file", "etcd-cert"},
    {"key-file", "etcd-key"},
    {"trusted-ca-file", "etcd-ca"},
    {"peer-cert-file", "tls-cert"},
    {"peer-key-file", "tls-key"},
    {"peer-trusted-ca-file", "tls-ca"},
    {"name|node|node-id", "id"},
    {"loglevel|verbosity|logging|debug|verbose|log", "log-level"},
    {0},
};

const struct option_hint hints_of_options[] = {
    {"get|ls", "--count|--count-only", "on the mount, find DIR -type f | wc -l counts the files"},
    {"get", "--all|--prefix|-r|-R|--recurse|--recursive|--keys|--keys-only|--from-key",
     "quorumfs ls -r PATH lists the files below a path, and quorumfs follow PATH DIR --plain "
     "--once "
     "copies them; on the mount, find DIR -type f | wc -l counts them, and grep -r . DIR prints "
     "them with their values"},
    {"get|ls", "--consistency|--stale|--serializable|--local",
     "below .quorum/local, the mount has this machine's own copy of the tree, which needs no "
     "majority and may be out of date"},
    {"watch", "--rev|--revision",
     "--since REV shows the changes after REV, so to begin with revision 5, give --since 4"},
    {"diff", "--name-only|--name-status|--stat", "--json lists only the names that differ"},
    {"get", "--print-value-only|--raw|--field", "get prints only the value"},
    {"get|ls", "-w|--watch|-f|--follow",
     "quorumfs watch PATH prints each change; for JSON, use --json"},
    {"ls", "-l|--long|-t|-S|--size|--sort",
     "quorumfs ls --json shows more than the names; on the mount, use ls -l, du and find"},
    {"watch|log|diff|publish|follow|rollback", "--prefix|-r|-R|--recursive|--recurse|-a|--archive",
     "it always covers all that is below the path"},
    {"publish|follow", "--delete|--prune|--mirror",
     "it always removes what the source no longer has"},
    {"rm", "-f|--force", "it never asks; a PATH that is missing gives exit status 4"},
    {"put", "-f|--file|--from-file", "it reads standard input: quorumfs put PATH < FILE"},
    {"put", "--if-absent|--if-not-exists|--create",
     "--if-revision 0 writes only if the file does not exist"},
    {"put", "-p|--parents", "it always creates the directories above the file"},
    {"rollback", "--to|--rev|--revision|--version|--to-revision|--at|--hard",
     "the revision is an argument: quorumfs rollback PATH REV"},
    {"diff", "--from|--to|--rev|--revision|--version|--since|--at",
     "revisions are arguments: quorumfs diff REV..REV PATH"},
    {"compact", "--before|--older-than|--keep|--rev|--revision|--to",
     "the revision or time is an argument: quorumfs compact \"7 days ago\""},
    {"log", "--diff-filter|--deleted",
     "quorumfs diff REV..REV --json lists the files that were added, changed and removed"},
    {"log",
     "--author|--user|--by|--host|--member|--token|--grep|-S|--until|--before|--to|--"
     "oneline|--reverse",
     "filter the output, as in quorumfs log -p | grep -e ^revision -e TEXT, or give quorumfs log "
     "--json to jq; "
     "quorumfs diff REV..REV shows the changes between two revisions or times"},
    {"log|diff", "--path|--file", "the path is an argument: quorumfs log PATH"},
    {"watch", "--exec|--run|--command|--cmd",
     "quorumfs follow PATH DIR --reload COMMAND runs a command after each change"},
    {"watch", "--once|-1|-n|--count|--timeout",
     "use timeout 1m quorumfs watch PATH, or quorumfs wait PATH for a certain state"},
    {"put", "--owner", "use chown on the mount, or quorumfs publish SRC DEST --owner USER:GROUP"},
    {"rm", "-n|--dry-run",
     "quorumfs ls -r PATH lists what it would remove, and quorumfs rollback PATH undoes it"},
    {"backup", "--compress|--gzip|-z|--encrypt|--incremental|--keep|--path",
     "a backup is one complete, plain file: use gzip, gpg or rm on it; for a part of the tree, use "
     "tar on the mount"},
    {"restore", "--rev|--revision|--at|--to|--path|--time",
     "quorumfs rollback PATH REV puts files back as they were; for one file of a backup, use "
     "quorumfs restore BACKUP DIR with a scratch directory, then quorumfs mount DIR MOUNTPOINT, "
     "and copy the file"},
    {"restore", "-n|--dry-run|--test", "quorumfs check FILE verifies a backup by a trial restore"},
    {"check", "--mount|--data-dir|--dir",
     "its argument is a backup or an unused data directory; for a running cluster, quorumfs status "
     "shows the health, and quorumfs control metrics the latencies"},
    {"protect|mount", "--mount|--mountpoint|--mount-point",
     "the mount point is the argument MOUNTPOINT"},
    {"migrate", "--mount", "NEW is the URL in a member's setting etcd"},
    {"migrate", "-f|--force|--overwrite",
     "--replace takes a NEW that has keys or files, and deletes those that OLD lacks"},
    {"lock", "--try|--nonblock|--no-wait|-n",
     "quorumfs lock NAME --timeout 0 does not wait, and neither does flock -n FILE COMMAND on the "
     "mount; --limit N allows N holders"},
    {"lock", "--shared|-s", "use flock -s FILE COMMAND on the mount, or --limit N"},
    {"status", "-w|--watch|-f|--follow",
     "use watch quorumfs status; --wait waits until the cluster is healthy, and --json prints "
     "JSON"},
    {"log|diff", "--color|--colour|--no-color|--no-colour",
     "a terminal gets colour unless NO_COLOR is set"},
    {"restore", "--from|--file", "the backup is an argument: quorumfs restore BACKUP DIR"},
    {"token", "--write|--rw|--read-write",
     "the right to write is --publish PATH: quorumfs token create NAME gives it to a new token, "
     "and quorumfs token update NAME replaces all rights of an existing one"},
    {"token", "--remove|--remove-read|--remove-write|--remove-publish|--drop|--deny|--add",
     "quorumfs token update NAME replaces all rights, so give it those that the token is to have; "
     "quorumfs token list shows the present ones"},
    {"token", "--admin|--root|--full",
     "the widest rights are --publish PATH for each top directory, and --backup; no token covers "
     "the root of the tree, or administers the cluster"},
    {"token", "--all|--expired",
     "quorumfs token list shows all tokens, and quorumfs token revoke NAME revokes one"},
    {"stop", "--all|--cluster", "run quorumfs stop on each machine"},
    {"token", "--name", "the name is an argument: quorumfs token create NAME --read PATH"},
    {"backup", "-o|--output|--file|--to", "the file is an argument: quorumfs backup FILE"},
    {"init|join|restore|mount|serve", "--data-dir|--dir|--data",
     "the data directory is the argument DIR"},
    {"init|join|restore|serve", "--mount", "it mounts nothing; quorumfs mount DIR MOUNTPOINT does"},
    {"init|mount|serve", "--force-new-cluster",
     "quorumfs restore OLDDIR DIR creates a new cluster from the data of a stopped member"},
    {"mount|serve", "--join|--join-file|--retry-join|--cluster|--initial-cluster|--from",
     "first create the data directory with quorumfs join, quorumfs init or quorumfs restore"},
    {"mount", "-d|--daemon|--detach|--background",
     "mount goes into the background unless it has -f"},
    {"mount", "--read-only|--readonly|--ro|-r", "use -o ro"},
    {"mount|serve", "--debug|--verbose|-v", "use --log-level debug"},
    {"join", "--reader|--learner|--replica",
     "the join token says what the machine becomes: see quorumfs member add --reader"},
    {"member add|invite", "--peer-urls|--address|--host",
     "the new machine tells its address when it runs quorumfs join"},
    {"member add|invite", "--learner|--standby",
     "a new member votes once it has caught up, and quorumfs member demote MEMBER then takes its "
     "vote away; quorumfs member add --reader is for a machine that never votes"},
    {"member list", "--readers|--all|-a", "quorumfs status --readers lists the readers, too"},
    {"status", "--members|--cluster|--leader|--health|--all|-a",
     "status always shows all members, and the leader"},
    {"status", "--tokens", "quorumfs token list shows the tokens"},
    {"status", "--leases", "quorumfs lease list shows the leases"},
    {"lock", "--ttl",
     "a lock lasts as long as COMMAND; after a machine has failed, it ends within the setting "
     "session-ttl"},
    {"lock", "--list", "quorumfs status --locks shows who holds each lock"},
    {"config", "--list|-l|--get|--set|--unset",
     "use quorumfs config list, quorumfs config get NAME or quorumfs config set NAME VALUE"},
    {NULL,
     "--endpoints|--endpoint|--server|--http-addr|--address|--addr|--host|--url|--context|--"
     "kubeconfig",
     "a command uses the mount of this machine, or the one that --mount names; from another "
     "machine, use --token-file FILE"},
    {NULL, "--user|--password|--cacert|--cert|--key|--token|--token-file",
     "on a member, a command has the rights of its user; elsewhere, commands on files take "
     "--token-file FILE, which quorumfs token create writes"},
    {NULL, "-v|--verbose|--debug",
     "quorumfs config set log-level debug makes the daemon log why calls fail; quorumfs version "
     "prints the version"},
    {NULL, "-q|--quiet|--silent", "redirect the output to /dev/null; errors go to standard error"},
    {NULL, "-f|--force|-y|--yes",
     "a script is never asked to confirm, and no option overrides all refusals"},
    {NULL, "--no-pager", "only log and diff use a pager"},
    {0},
};
