/* What people type who know etcdctl, consul, git, systemctl, kubectl, vault, rsync or coreutils,
 * and what does that job here. tests/unit/fs/test_commands.c checks that each advice names real
 * commands and options. */
#include "fs/cmd/hints.h"

const struct hint hints_of_commands[] = {
    /* Files and keys. */
    {"cat|read|show|view|print|head|less|lookup|kv get|kv read",
     "quorumfs get PATH prints a file, and with --at REV an old version"},
    {"set|write|create|mk|update|patch|touch|echo|tee|kv put|kv patch",
     "quorumfs put PATH VALUE writes a file"},
    {"cas|compare-and-swap|swap", "quorumfs put PATH VALUE --if-revision N writes only if nobody "
                                  "has changed the file; quorumfs get PATH --json shows N"},
    {"ttl|expire|lease grant|lease create|lease add|lease new",
     "quorumfs put PATH VALUE --ttl 30s writes a file that expires; quorumfs announce keeps one "
     "while a command runs"},
    {"keepalive|keep-alive|lease keep-alive|lease keepalive|lease renew",
     "quorumfs announce PATH VALUE -- COMMAND renews a lease while COMMAND runs; repeating "
     "quorumfs put with --ttl renews it, too"},
    {"del|delete|unlink|rmdir|erase|destroy|kv delete|kv del|kv rm|kv destroy",
     "quorumfs rm PATH removes a file, and with -r a directory"},
    {"list|dir|ll|tree|find|keys|kv list|kv ls",
     "quorumfs ls -r PATH lists files; there are also quorumfs member list, quorumfs token list, "
     "quorumfs lease list and quorumfs config list"},
    {"stat|describe|inspect|exists|kv metadata",
     "quorumfs get PATH --json shows a file with its revision, and quorumfs status the cluster"},
    {"kv|key",
     "quorumfs get, quorumfs put, quorumfs rm, quorumfs ls and quorumfs watch work on keys"},
    {"mkdir|setdir", "quorumfs put PATH VALUE creates the directories above a file; on a mount, "
                     "mkdir works as usual"},
    {"mv|move|rename",
     "use mv on the mount, where it is atomic; quorumfs move-leader moves the leader"},
    {"ln|link|chmod|chown|chgrp|grep|search|edit|vi|wc",
     "use the usual program on the files of the mount; without a mount, use quorumfs get and "
     "quorumfs put"},
    {"cp|copy|rsync|sync", "quorumfs publish SRC DEST copies into the tree, and quorumfs follow "
                           "PATH DIR --plain --once out of it"},
    {"push|commit|add|apply|deploy|upload|import|load|release|kv import",
     "quorumfs publish SRC DEST copies a directory into the tree in one revision; quorumfs member "
     "add adds a machine"},
    {"pull|fetch|clone|checkout|download|mirror|replicate|subscribe|template",
     "quorumfs follow PATH DIR keeps a local copy; with --plain --once it copies only once"},
    {"export|dump|archive|bundle|tar|kv export",
     "quorumfs follow PATH DIR --plain --once copies a directory out; quorumfs backup FILE saves "
     "the tree with its history"},
    {"txn|transaction|batch|begin|atomic",
     "quorumfs publish SRC DEST changes many files at once, and quorumfs put --if-revision N "
     "writes on a condition; for both together, see .quorum/txn in quorumfs(5)"},
    {"tail|events|event|monitor|notify|listen",
     "quorumfs watch PATH prints each change, and quorumfs log -f also who made it"},
    {"exec-watch|hook|trigger|on-change",
     "quorumfs follow PATH DIR --reload COMMAND runs a command after each change"},

    /* History. */
    {"history|blame|annotate|reflog|audit|who|changes|versions|revisions|rollout history|kv "
     "history",
     "quorumfs log PATH shows who changed what, and with -p how"},
    {"undo|revert|reset|undelete|recover|rollout undo|rollout abort|kv rollback|kv undelete",
     "quorumfs rollback PATH undoes the last change, or goes back to a revision; quorumfs restore "
     "BACKUP DIR recovers a lost cluster"},
    {"compare|cmp", "quorumfs diff REV PATH compares revisions; quorumfs publish SRC DEST -n "
                    "compares with local files"},
    {"revision|rev|rev-parse", "quorumfs control revision prints the current revision"},
    {"tag|branch|switch|merge|rebase|stash|cherry-pick|bisect|bookmark|pin",
     "the history is one line of numbered revisions, which quorumfs log shows; to keep one from "
     "being compacted, see .quorum/bookmarks in quorumfs(5)"},
    {"compaction|gc|prune|vacuum|clean|cleanup|trim|truncate|defrag|defragment|shrink",
     "quorumfs compact REV forgets old history, whose disk space is then used again; the setting "
     "retain does that by itself"},
    {"wipe|purge|shred|forget", "quorumfs compact --wipe removes all history from the disks; "
                                "quorumfs member remove removes a machine"},
    {"rollout status|rollout show|rollout list|followers|agents",
     "quorumfs rollout PATH shows which followers have applied the newest revision"},
    {"rollout start|rollout restart|rollout pause|rollout resume|canary",
     "quorumfs publish SRC DEST --wait --undo rolls a change out; quorumfs follow --delay TIME "
     "makes a machine wait for the others"},

    /* The cluster. */
    {"health|healthy|info|ping|ready|alarm|alarms|doctor|debug|troubleshoot|cluster|cluster-info|"
     "cluster-health|endpoint|is-active|is-failed|list-units|state|lag|rtt|check health|check "
     "perf|status health|status cluster",
     "quorumfs status shows the cluster and what is wrong; an alarm ends by itself when its cause "
     "is gone"},
    {"wait|await", "quorumfs status --wait waits until the cluster is healthy, and quorumfs "
                   "publish --wait for the followers"},
    {"members|nodes|node|peers|peer|servers|hosts|list-members|list-peers|cluster members|cluster "
     "list|node list|node ls|member ls|member status|member show|member info|member health|get "
     "nodes|get members|ls members|status members|status nodes",
     "quorumfs member list shows the members; quorumfs member add and quorumfs member remove "
     "change them"},
    {"readers|reader|replicas|replica|status readers",
     "quorumfs status --readers lists the readers, and quorumfs member add --reader adds one"},
    {"leader|primary|master|status leader|member leader",
     "quorumfs member list shows the leader, and quorumfs move-leader MEMBER changes it"},
    {"transfer-leader|transfer-leadership|step-down|stepdown|failover|switchover|handover|leader "
     "transfer|leader move|leader set|operator step-down|member move-leader",
     "quorumfs move-leader MEMBER makes another voter the leader"},
    {"operator|raft", "see quorumfs member list, quorumfs member remove and quorumfs move-leader"},
    {"add-member|add-node|scale|node add|cluster add|member invite|member create",
     "quorumfs member add prints a join token; give it to quorumfs join on the new machine"},
    {"member join|node join|cluster join|connect",
     "quorumfs join DIR JOIN-TOKEN joins a cluster; quorumfs member add prints that token on a "
     "member"},
    {"leave|force-leave|remove-member|remove-peer|remove-node|decommission|evict|kick|node "
     "remove|node rm|node delete|cluster leave|member rm|member del|member delete|member leave",
     "quorumfs member remove MEMBER removes a machine for good"},
    {"replace|member replace", "quorumfs member remove MEMBER removes the old machine; then use "
                               "quorumfs member add and quorumfs join for the new one"},
    {"promote|demote|learner|standby|voter|member role",
     "quorumfs member promote MEMBER gives a member a vote, and quorumfs member demote MEMBER "
     "takes it away"},
    {"member update|member move|member set|member rename",
     "to change its address, restart the member with another setting listen; see \"Move a member\" "
     "in quorumfs(7)"},
    {"drain|cordon|uncordon|maint|maintenance",
     "quorumfs stop hands the leadership over and stops a member; quorumfs member demote MEMBER "
     "takes its vote away"},
    {"upgrade|downgrade|level|self-update",
     "install the release and restart one member after the other; then quorumfs config set level N "
     "turns its features on for good; see quorumfs-releases(7)"},
    {"metrics|stats|top|prometheus",
     "quorumfs control metrics prints them on a mount; the setting metrics serves them over HTTP"},
    {"du|df|size|usage|space|quota|count",
     "quorumfs control status shows the bytes used, the quota and the size of the history; "
     "quorumfs config set quota SIZE changes the quota"},
    {"hash|hashkv|checksum|endpoint hashkv",
     "quorumfs control hash prints the revision and a hash of this machine's tree"},
    {"logs|journal|journalctl",
     "quorumfs log shows the history of files. The daemon's log is in journalctl -u quorumfs@NAME "
     "or in syslog, and quorumfs config set log-level debug adds failed calls"},
    {"log-level|loglevel|verbose|trace|log level|log debug",
     "quorumfs config set log-level debug logs each failed call, until the daemon restarts"},
    {"why|explain|errors", "quorumfs status shows what is wrong; quorumfs config set log-level "
                           "debug logs why each call fails"},
    {"settings|setting|configure|options|set-property|config show|config view|config dump|config "
     "ls|config read|config write|config edit",
     "use quorumfs config list, quorumfs config get NAME or quorumfs config set NAME VALUE"},
    {"config unset|config reset|config delete",
     "quorumfs help settings shows the default; set it with quorumfs config set NAME VALUE"},

    /* A machine. */
    {"start|run|up|agent|server|daemon|dev|enable|install",
     "quorumfs mount DIR MOUNTPOINT starts a member, and quorumfs serve DIR does so without a "
     "mount; with systemd, use systemctl enable --now quorumfs@NAME"},
    {"bootstrap|setup|new|format|mkfs|cluster init|cluster create",
     "quorumfs init DIR --listen HOST creates a cluster"},
    {"umount|unmount|down|shutdown|kill|quit|exit|halt|disable|uninstall",
     "quorumfs stop unmounts, and keeps the data; with systemd, use systemctl disable --now "
     "quorumfs@NAME"},
    {"restart|reload|daemon-reload|remount|config reload",
     "use systemctl restart quorumfs@NAME, or quorumfs stop and quorumfs mount; quorumfs config "
     "set needs no restart"},
    {"mounts", "quorumfs status shows each mount of this machine"},
    {"completion", "the package installs completion for bash; quorumfs help lists the commands"},
    {"man|manual|docs|commands",
     "quorumfs help lists the commands, and the manual begins at quorumfs(7)"},

    /* Backups and damage. */
    {"snapshot|save|snapshot save|snapshot create|backup create|backup save",
     "quorumfs backup FILE saves the tree, quorumfs check FILE verifies that, and quorumfs restore "
     "FILE DIR restores it"},
    {"snapshot restore|backup restore",
     "quorumfs restore BACKUP DIR creates a new cluster from a backup"},
    {"snapshot status|snapshot inspect|snapshot verify|backup verify|backup check|backup "
     "status|backup info",
     "quorumfs check FILE verifies a backup"},
    {"verify|validate|fsck|scrub|repair|lint|config check|config validate",
     "quorumfs check verifies a backup or an unused data directory, and with --settings its "
     "quorumfs.conf; a running member scrubs and repairs its database by itself"},
    {"make-mirror|from-etcd|etcd",
     "quorumfs migrate OLD NEW copies an etcd; quorumfs serve DIR serves etcd's API"},

    /* Locks, leases and services. */
    {"elect|election|campaign|mutex|semaphore|flock|exec|lock acquire",
     "quorumfs lock NAME -- COMMAND runs COMMAND on one machine at a time, or with --limit N on "
     "several"},
    {"locks|holders|lock list|lock ls|lock status|lock show|status locks",
     "quorumfs status --locks shows who holds each lock"},
    {"unlock|force-unlock|break-lock|resign|lock break|lock release|lock unlock|lock rm|lock "
     "delete",
     "a lock ends with its process, or after session-ttl if its machine is offline; quorumfs "
     "status --locks shows which process to stop"},
    {"leases|lease ls|lease timetolive|lease ttl|lease show|lease lookup|lease "
     "status|sessions|session",
     "quorumfs lease list shows each lease, and when it expires"},
    {"lease rm|lease delete|lease remove|deregister|unannounce|services deregister",
     "quorumfs lease revoke NAME removes a lease with its files; an announcement also ends with "
     "its command"},
    {"register|service|services|catalog|discover|advertise",
     "quorumfs announce PATH VALUE -- COMMAND registers a service while it runs, and quorumfs ls "
     "PATH lists such files"},

    /* Access. */
    {"user|users|role|roles|auth|acl|policy|grant|permission|permissions|useradd|adduser|passwd|"
     "token add|token new|token issue|token generate",
     "quorumfs token create NAME --read PATH gives access to a path. On a mount, owners and modes "
     "count; the users of etcd's API are managed with etcdctl"},
    {"tokens|whoami|token ls|token show|token lookup|token info|status tokens|invite list",
     "quorumfs token list shows the access tokens and the join tokens"},
    {"revoke|token delete|token rm|token remove|token del|invite revoke",
     "quorumfs token revoke NAME revokes an access token or a join token"},
    {"renew|token renew|token extend",
     "quorumfs token update NAME --for TIME extends an access token"},
    {"rotate|rekey|keyring|keygen|rotate-key|member rekey",
     "quorumfs token rotate NAME replaces the secret of an access token, and quorumfs member "
     "rotate-key the TLS key of a member"},
    {"login|logout|context|remote", "give commands --token-file FILE, or set QUORUMFS_TOKEN_FILE; "
                                    "quorumfs token create writes such a file"},
    {"tls|cert|certs|certificate|ssl|encrypt|seal|unseal|secrets",
     "quorumfs status shows whether members use TLS, and quorumfs config set closed yes turns it "
     "on; the disk is not encrypted"},

    /* Our own commands, with too many or too few words. */
    {"get", "it takes one PATH, and --at REV for an old version"},
    {"ls", "it takes one PATH, and --at REV for an old listing"},
    {"log|watch", "it takes one PATH, and --since REV for where to begin; quorumfs follow --reload "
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
    {"--rev|--revision|--version-of|--as-of|--time|--date", "--at|--since"},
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
    {"--cas|--if-version|--if-match|--if-rev|--mod-revision|--modify-index|--prev-index|--if-"
     "absent|--if-not-exists|--create",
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
    {"max-request-bytes|max-file-size|max-value-size", "max-value"},
    {"auto-compaction-retention|auto-compaction-mode|retention|history|keep", "retain"},
    {"heartbeat-interval", "heartbeat"},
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
    {"loglevel|verbosity|logging", "log-level"},
    {0},
};

const struct option_hint hints_of_options[] = {
    {"get", "--prefix|-r|-R|--recurse|--recursive|--keys|--keys-only|--from-key",
     "quorumfs ls -r PATH lists the files below a path, and quorumfs follow PATH DIR --plain "
     "--once copies them"},
    {"get", "--print-value-only|--raw|--field", "get prints only the value"},
    {"get|ls", "-w|--watch|-f|--follow",
     "quorumfs watch PATH prints each change; for JSON, use --json"},
    {"ls", "-l|--long", "quorumfs ls --json shows more than the names"},
    {"watch|log|diff|publish|follow|rollback", "--prefix|-r|-R|--recursive|--recurse|-a|--archive",
     "it always covers all that is below the path"},
    {"publish|follow", "--delete|--prune|--mirror",
     "it always removes what the source no longer has"},
    {"rm", "-f|--force", "it never asks; a PATH that is missing gives exit status 4"},
    {"put", "-f|--file|--from-file", "it reads standard input: quorumfs put PATH < FILE"},
    {"put", "-p|--parents", "it always creates the directories above the file"},
    {"rollback", "--to|--rev|--revision|--to-revision|--at|--hard",
     "the revision is an argument: quorumfs rollback PATH REV"},
    {"diff", "--from|--to|--rev|--revision|--since|--at",
     "revisions are arguments: quorumfs diff REV..REV PATH"},
    {"compact", "--before|--older-than|--keep|--rev|--revision|--to",
     "the revision or time is an argument: quorumfs compact \"7 days ago\""},
    {"log", "--author|--user|--grep|--until|--before|--oneline",
     "filter the output of quorumfs log --json"},
    {"log|diff", "--color|--colour|--no-color|--no-colour",
     "a terminal gets colour unless NO_COLOR is set"},
    {"restore", "--from|--file", "the backup is an argument: quorumfs restore BACKUP DIR"},
    {"token", "--name", "the name is an argument: quorumfs token create NAME --read PATH"},
    {"backup", "-o|--output|--file|--to", "the file is an argument: quorumfs backup FILE"},
    {"init|join|restore|mount|serve", "--data-dir|--dir|--data",
     "the data directory is the argument DIR"},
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
     "a new member votes only once it has caught up; quorumfs member demote MEMBER keeps it from "
     "voting"},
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
     "a script is never asked to confirm, and a refusal cannot be overridden"},
    {NULL, "--no-pager", "only log and diff use a pager"},
    {0},
};
