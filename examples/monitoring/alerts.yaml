# Rules of Prometheus for a cluster of quorumfs, of what the setting metrics or metrics-textfile.sh gives. Put the file beside prometheus.yml, and name it there
# under rule_files.
groups:
  - name: quorumfs
    rules:
      - alert: QuorumfsNoLeader
        expr: quorumfs_has_leader == 0 unless quorumfs_is_reader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          description: "Most members do not answer, or this one is cut off. Nothing can be read or written there; .quorum/health names who is missing."
      - alert: QuorumfsGone
        expr: absent(quorumfs_info unless on(instance, member) quorumfs_is_reader == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "no member of quorumfs gives metrics"
          description: "The tree is mounted on no member, or all members are down. Readers do not count."
      # It goes by the instances, so that it ends when they serve a restored cluster with a new id.
      - alert: QuorumfsClusterGone
        expr: >-
          group by (cluster) (last_over_time(quorumfs_info[1d]) unless on(instance) quorumfs_info)
          unless on(cluster) (quorumfs_info unless on(instance, member) quorumfs_is_reader == 1)
          and on() (quorumfs_info unless on(instance, member) quorumfs_is_reader == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "no member of the cluster {{ $labels.cluster }} gives metrics"
          description: "All its members are down, while another cluster runs. This alert ends after a day, also if they stay down."
      - alert: QuorumfsNoReserve
        expr: quorumfs_may_fail == 0 and quorumfs_voters > 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "one more failure stops the cluster of {{ $labels.instance }}"
          description: "Voters do not answer. `quorumfs status` names them."
      - alert: QuorumfsCertificate
        expr: (quorumfs_certificate_end_timestamp_seconds > 0) - time() < 3600
        labels: {severity: critical}
        annotations:
          summary: "a certificate in the chain of {{ $labels.instance }} ends within the hour"
          description: "The other members refuse it from then on. .quorum/health names the certificate."
      - alert: QuorumfsMissing
        expr: count by (cluster) (quorumfs_info unless on(instance, member) quorumfs_is_reader == 1) < max by (cluster) (quorumfs_members * on(instance, member) group_left(cluster) quorumfs_info)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "members of quorumfs give no metrics"
          description: "The tree is not mounted there, or the machine is down. Look at `quorumfs status` on another one."
      - alert: QuorumfsUnhealthy
        expr: quorumfs_healthy == 0 or quorumfs_alarm == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} says that something is wrong"
          description: "`quorumfs status` and .quorum/health say what."
      - alert: QuorumfsDiskLow
        expr: quorumfs_disk_free_bytes < 1e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free for its data"
          description: "When the disk of a member is full, writes through it are refused. A leader with a full disk hands over to a member that has space."
      - alert: QuorumfsQuota
        expr: quorumfs_live_bytes > 0.8 * quorumfs_quota_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the tree has used {{ $value | humanize1024 }}B, more than 80 % of its quota"
          description: "Above the quota writes are refused. Remove files, or raise it with quorumfs config set quota SIZE."
      - alert: QuorumfsFailedCommits
        expr: increase(quorumfs_failed_commits_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} commits on {{ $labels.instance }} have failed"
          description: "The log of that member has the file and the reason of each."
      - alert: QuorumfsLag
        expr: >-
          (max by (cluster) (quorumfs_raft_commit_index * on(instance, member) group_left(cluster) quorumfs_info)
          - on(cluster) group_right() (quorumfs_raft_applied_index * on(instance, member) group_left(cluster) quorumfs_info)) > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanize }} entries behind"
          description: "Its disk or its network is slow. Reads there wait until it has caught up."
      - alert: QuorumfsReadersAway
        expr: >-
          min by (cluster) (((quorumfs_readers_known - quorumfs_readers_fed) unless on(instance, member) quorumfs_is_reader == 1)
          * on(instance, member) group_left(cluster) quorumfs_info) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} readers of quorumfs get no changes"
          description: "They are down, not mounted, or cut off. `quorumfs status --readers` names them; `quorumfs member remove` forgets one."
      - alert: QuorumfsFollowerFails
        expr: quorumfs_followers_refused + quorumfs_followers_silent > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "a follower on {{ $labels.instance }} does not run the newest revision"
          description: "It has refused that revision, has died, or has an expired token. `quorumfs rollout PATH` says which."
      - alert: QuorumfsFollowerToken
        expr: (quorumfs_followers_token_end_timestamp_seconds > 0) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "a token of the followers at {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "They get no changes from then on. `quorumfs status` names the token."
      - alert: QuorumfsReadersLag
        expr: >-
          max by (cluster) ((quorumfs_readers_lag_entries unless on(instance, member) quorumfs_is_reader == 1)
          * on(instance, member) group_left(cluster) quorumfs_info) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a reader of quorumfs is {{ $value | humanize }} entries behind"
          description: "Reads there wait until it has caught up. `quorumfs status --readers` names it."
