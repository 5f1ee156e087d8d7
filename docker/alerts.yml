# Prometheus alerts. The metric names are etcd's, so rules written for etcd work alongside these.
# A learner or replica that is down is recognized by its last scrape within seven days, and otherwise counts as a voter.
groups:
  - name: etcd
    rules:
      - alert: EtcdMemberDown
        expr: up{job="etcd"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "member {{ $labels.instance }} does not answer"
      - alert: EtcdMemberMissing
        # A pod that is pending or evicted is not a scrape target, so only its peers can report it.
        expr: >-
          max by (Remote) (etcd_network_active_peers{job="etcd"} and etcd_network_known_peers{job="etcd"} > 0) == 0
          unless on (Remote) label_replace(last_over_time(etcd_server_id{job="etcd"}[7d]) and ignoring (server_id)
          last_over_time(etcd_server_is_learner{job="etcd"}[7d]) == 1, "Remote", "$1", "server_id", "(.*)")
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "no member is connected to member {{ $labels.Remote }}: run etcdnet doctor"
      - alert: EtcdLearnerMissing
        expr: >-
          max by (Remote) (etcd_network_active_peers{job="etcd"} and etcd_network_known_peers{job="etcd"} > 0) == 0
          and on (Remote) label_replace(last_over_time(etcd_server_id{job="etcd"}[7d]) and ignoring (server_id)
          last_over_time(etcd_server_is_learner{job="etcd"}[7d]) == 1, "Remote", "$1", "server_id", "(.*)")
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "no member is connected to the learner or replica {{ $labels.Remote }}: run etcdnet doctor"
      - alert: EtcdClusterMissing
        expr: count(last_over_time(up{job="etcd"}[1d])) unless count(up{job="etcd"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus no longer finds any member of the cluster"
      - alert: EtcdQuorumAtRisk
        # A cluster of one or two members never has a spare member, so alert only if a member is down.
        expr: >-
          sum(up{job="etcd"} unless last_over_time(etcd_server_is_learner{job="etcd"}[7d]) == 1)
          < count(up{job="etcd"} unless last_over_time(etcd_server_is_learner{job="etcd"}[7d]) == 1)
          <= floor(count(up{job="etcd"} unless last_over_time(etcd_server_is_learner{job="etcd"}[7d]) == 1) / 2) + 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} members are left; one more lost stops all writes, if they have not stopped"
      - alert: EtcdNoLeader
        expr: >-
          etcd_server_has_leader{job="etcd"} == 0 unless on (instance)
          (etcd_server_is_learner{job="etcd"} == 1 and ignoring (role) etcdnet_server_role{job="etcd", role="replica"})
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "member {{ $labels.instance }} knows no leader"
      - alert: EtcdReplicaCutOff
        expr: >-
          etcd_server_has_leader{job="etcd"} == 0 and on (instance)
          (etcd_server_is_learner{job="etcd"} == 1 and ignoring (role) etcdnet_server_role{job="etcd", role="replica"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "replica {{ $labels.instance }} knows no leader, so its clients get errors or stale data"
      - alert: EtcdReplicaBehind
        # The offset makes the rule independent of the write rate and of the times of the scrapes.
        expr: >-
          etcd_server_proposals_applied_total{job="etcd"}
          < scalar(max(etcd_server_proposals_committed_total{job="etcd"} offset 1m)) and on (instance)
          (etcd_server_is_learner{job="etcd"} == 1 and ignoring (role) etcdnet_server_role{job="etcd", role="replica"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "replica {{ $labels.instance }} is over a minute behind: look at its disk and network"
      - alert: EtcdArbiterLeads
        expr: etcd_server_is_leader{job="etcd"} == 1 and on (instance) etcdnet_server_role{job="etcd", role="arbiter"}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "arbiter {{ $labels.instance }} has not handed over the leadership: run etcdnet doctor"
      - alert: EtcdMemberWaiting
        # A waiting member answers scrapes, so it counts as up. A change of the reason must not restart the timer.
        expr: max without (reason) (etcdnet_join_waiting{job="etcd"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} waits to join a cluster: its /readyz and etcdnet doctor say why"
      - alert: EtcdManyLeaderChanges
        expr: >-
          increase(etcd_server_leader_changes_seen_total{job="etcd"}[15m]) > 4 unless on (instance)
          (etcd_server_is_learner{job="etcd"} == 1 and ignoring (role) etcdnet_server_role{job="etcd", role="replica"})
        labels: { severity: warning }
        annotations:
          summary: >-
            member {{ $labels.instance }} saw {{ $value | printf "%.0f" }} leader changes in 15 minutes:
            look at its disk and network
      - alert: EtcdMemberStalled
        # A stalled member still answers scrapes, so EtcdQuorumAtRisk counts it as up.
        expr: >-
          etcdnet_server_stalled{job="etcd"} == 1 unless on (instance)
          (etcd_server_is_learner{job="etcd"} == 1 and ignoring (role) etcdnet_server_role{job="etcd", role="replica"})
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is stalled in its {{ $labels.stage }} stage: run etcdnet doctor"
      - alert: EtcdMemberLacksCpu
        expr: etcdnet_server_cpu_saturated{job="etcd"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "requests queue on {{ $labels.instance }}, which lacks CPU time: run etcdnet doctor"
      - alert: EtcdRepeatedStalls
        expr: increase(etcdnet_server_stalls_total{job="etcd"}[1h]) > 3.5
        labels: { severity: warning }
        annotations:
          summary: "the {{ $labels.stage }} stage of {{ $labels.instance }} stalls repeatedly: its log says why"
      - alert: EtcdClientsRedirected
        expr: etcdnet_server_redirecting_clients{job="etcd"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sends its clients to other members: run etcdnet doctor"
      - alert: EtcdRepeatedHandovers
        # A handover to a preferred member follows each of its restarts, and is not a fault.
        expr: sum by (reason) (increase(etcdnet_server_leader_handovers_total{job="etcd", reason!="priority"}[1h])) > 3.5
        labels: { severity: warning }
        annotations:
          summary: "leaders repeatedly hand over the leadership for the reason {{ $labels.reason }}: read their logs"
      - alert: EtcdSlowFsync
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the log of {{ $labels.instance }} needs {{ $value | humanizeDuration }} for an fsync"
      - alert: EtcdSlowCommits
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(etcd_disk_backend_commit_duration_seconds_bucket{job="etcd"}[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }} needs {{ $value | humanizeDuration }} to write a batch to its store:
            look at its disk and processor
      - alert: EtcdSlowPeer
        # No write waits for a learner or replica, so it may be far away.
        expr: >-
          histogram_quantile(0.99, sum by (instance, To, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket{job="etcd"}[5m]))) > 0.15
          unless on (instance) etcd_server_is_learner{job="etcd"} == 1
          unless on (To) label_replace(last_over_time(etcd_server_id{job="etcd"}[7d]) and ignoring (server_id)
          last_over_time(etcd_server_is_learner{job="etcd"}[7d]) == 1, "To", "$1", "server_id", "(.*)")
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizeDuration }} to {{ $labels.To }} and back"
      - alert: EtcdProposalsFail
        expr: rate(etcd_server_proposals_failed_total{job="etcd"}[15m]) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "proposals of {{ $labels.instance }} fail"
      - alert: EtcdStoreNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / (etcd_server_quota_backend_bytes{job="etcd"} > 0) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the store of {{ $labels.instance }} has filled more than 80 % of its quota: compact, or raise the quota"
      - alert: EtcdMemoryNearlyFull
        expr: etcdnet_memory_quota_used_bytes{job="etcd"} / (etcdnet_memory_quota_bytes{job="etcd"} > 0) > 0.7
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses more than 70 % of its memory quota: compact, or give it more memory"
      - alert: EtcdDiskFillingUp
        expr: predict_linear(etcdnet_disk_free_bytes{job="etcd"}[6h], 4 * 3600) < etcdnet_disk_reserve_bytes
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "at this rate, the {{ $labels.dir }} volume of {{ $labels.instance }} is full within 4 hours"
      - alert: EtcdDiskNearlyFull
        expr: etcdnet_disk_free_bytes{job="etcd"} < 2 * etcdnet_disk_reserve_bytes or etcdnet_disk_free_inodes{job="etcd"} < 10 * etcdnet_disk_reserve_inodes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the {{ $labels.dir }} volume of {{ $labels.instance }} is low on space or inodes: run etcdnet doctor"
      - alert: EtcdDiskFull
        # A full replica raises no alarm, and EtcdReplicaFull reports it.
        expr: >-
          (etcdnet_disk_free_bytes{job="etcd"} < etcdnet_disk_reserve_bytes
          or etcdnet_disk_free_inodes{job="etcd"} < etcdnet_disk_reserve_inodes) unless on (instance)
          (etcd_server_is_learner{job="etcd"} == 1 and ignoring (role) etcdnet_server_role{job="etcd", role="replica"})
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "the {{ $labels.dir }} volume of {{ $labels.instance }} is full, so writes fail: run etcdnet doctor"
      - alert: EtcdReplicaFull
        # A write is rejected if it would cross a limit, so the usage may stay just below it.
        expr: >-
          (etcd_server_is_learner{job="etcd"} == 1 and ignoring (role) etcdnet_server_role{job="etcd", role="replica"})
          and on (instance) (
          etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd"} / (etcd_server_quota_backend_bytes{job="etcd"} > 0) > 0.95
          or etcdnet_memory_quota_used_bytes{job="etcd"} / (etcdnet_memory_quota_bytes{job="etcd"} > 0) > 0.95
          or etcdnet_disk_free_bytes{job="etcd"} < 1.1 * etcdnet_disk_reserve_bytes
          or etcdnet_disk_free_inodes{job="etcd"} < etcdnet_disk_reserve_inodes)
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "replica {{ $labels.instance }} is out of space, so its clients cannot write: run etcdnet doctor"
      - alert: EtcdLogLinesDropped
        expr: increase(etcdnet_log_dropped_lines_total{job="etcd"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} drops log lines: check its log collector, or the disk of its log file"
      - alert: EtcdAuditLinesDropped
        expr: increase(etcdnet_audit_log_dropped_lines_total{job="etcd"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} drops audit lines: check the output of its --etcdnet-audit-log"
      - alert: EtcdStoreCorrupted
        expr: etcdnet_store_corrupted{job="etcd"} == 1
        labels: { severity: critical }
        annotations:
          summary: "the store of {{ $labels.instance }} is corrupted: run etcdnet doctor before you restart it"
      - alert: EtcdHistoryConflict
        expr: etcdnet_server_history_conflicts{job="etcd"} > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a peer with other data, and does not replicate with it: read its log"
      - alert: EtcdMemberDiverged
        expr: etcdnet_server_diverged{job="etcd"} == 1
        labels: { severity: critical }
        annotations:
          summary: "the data of {{ $labels.instance }} differs from the majority's, so it stopped serving: see its log"
      - alert: EtcdMembersDisagree
        expr: increase(etcdnet_server_state_mismatches_total{job="etcd"}[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "the data of {{ $labels.instance }} differs from another member's: its log says how"
      - alert: EtcdMemberWouldNotRestart
        expr: etcdnet_server_restartable{job="etcd"} == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} would not start again from its current files: its log and doctor say why"
      - alert: EtcdPolicyReloadFailed
        expr: etcdnet_policy_last_reload_successful{job="etcd"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot load its policy file and would fail to restart: its log says why"
      - alert: EtcdBackupsFail
        expr: increase(etcdnet_backup_failures_total{job="etcd"}[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot save its backups: its log says why"
      - alert: EtcdBackupOverdue
        # The ranges bridge restarts. The first is as long as "for", so that a member that is removed, or stops saving
        # backups on purpose, raises no alert.
        expr: >-
          last_over_time(etcdnet_backup_interval_seconds{job="etcd"}[30m])
          unless time() - last_over_time(etcdnet_backup_last_success_timestamp_seconds{job="etcd"}[7d])
          < last_over_time(etcdnet_backup_interval_seconds{job="etcd"}[30m]) + 300
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "the {{ $labels.target }} backup of {{ $labels.instance }} is overdue: its log says why"
      - alert: EtcdBackupLogGap
        expr: time() - etcdnet_backup_log_last_gap_timestamp_seconds{job="etcd"} < 3600
        labels: { severity: warning }
        annotations:
          summary: "some revisions cannot be restored from the backups of {{ $labels.instance }}: its log says why"
      - alert: EtcdBackupLogStalled
        expr: time() - etcdnet_backup_log_timestamp_seconds{job="etcd"} > 300
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "recent revisions cannot be restored from the backups of {{ $labels.instance }}: its log says why"
      - alert: EtcdCertificateExpiresSoon
        expr: (etcdnet_certificate_expiry_timestamp_seconds{job="etcd", kind!="crl"} - time()) / 86400 < 30
        # Automatic renewal often begins 30 days before the expiry.
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.subject }} in --{{ $labels.flag }} of {{ $labels.instance }} has less than 30 days left"
      - alert: EtcdCertificateExpiryImminent
        expr: (etcdnet_certificate_expiry_timestamp_seconds{job="etcd", kind!="crl"} - time()) / 86400 < 3
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.subject }} in --{{ $labels.flag }} of {{ $labels.instance }} has less than 3 days left"
      - alert: EtcdClientCertificateExpiresSoon
        # The member sets the state from each certificate's lifetime, so short-lived ones need no other threshold.
        expr: etcdnet_client_certificate_expiry_timestamp_seconds{job="etcd", state="expiring"}
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the certificate of a client of {{ $labels.instance }} needs renewal: 'etcdnet doctor' names it"
      - alert: EtcdClientCertificateExpiryImminent
        expr: etcdnet_client_certificate_expiry_timestamp_seconds{job="etcd", state=~"imminent|rejected"}
        labels: { severity: critical }
        annotations:
          summary: "a client certificate at {{ $labels.instance }} has expired or soon will: 'etcdnet doctor' names it"
      - alert: EtcdCrlOutdated
        # Many CRLs are valid for only a few days, and an outdated one causes no outage.
        expr: etcdnet_certificate_expiry_timestamp_seconds{job="etcd", kind="crl"} < time()
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the CRL of {{ $labels.subject }} in --{{ $labels.flag }} of {{ $labels.instance }} is outdated"
      - alert: EtcdManyDescriptors
        expr: process_open_fds{job="etcd"} / process_max_fds{job="etcd"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is short of file descriptors"
      - alert: EtcdLimitReached
        expr: increase(etcdnet_limit_reached_total{job="etcd", limit!~"policy-.*|memory-wait|request-size|txn-operations"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has reached its {{ $labels.limit }} limit; its log names the remedy"
      - alert: EtcdNotInHaproxy
        expr: haproxy_server_status{proxy="members", state="UP"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "HAProxy has taken {{ $labels.server }} out of rotation"
