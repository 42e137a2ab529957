# Alert rules for Prometheus: rule_files of both sites' servers, so that each site watches the other, too.
# Scrape /metrics of every clusterd (--http-listen) under the job name clusterd. The names of Kafka's alerts are those
# that Strimzi's users know. Every metric is one of clusterd/metrics; a test keeps it so.
groups:
  - name: zero-rpo
    rules:
      - alert: MirrorNotZeroRpo
        expr: kafka_server_mirror_topic_desired_sync == 1 unless kafka_server_mirror_rpo_seconds == 0
        for: 30s
        labels:
          severity: major
          # A join in each expression would drop the alerts of a process that has not named its site.
          cluster_id: &site >-
            {{ $info := printf "kafka_server_site_info{job=%q, instance=%q}" $labels.job $labels.instance -}}
            {{ $sites := printf "%s or on () last_over_time(%s[1d])" $info $info | query -}}
            {{ if eq (len $sites) 1 }}{{ first $sites | label "cluster_id" }}{{ else }}unknown{{ end }}
        annotations:
          summary: "{{ $labels.topic }} in mirror {{ $labels.mirror }} is configured as SYNC, but SYNC is not confirmed. Losing the source now may lose acknowledged records."
          remedy: "Run clusterctl mirrors --describe --mirror {{ $labels.mirror }} on the destination to see the cause."
      - alert: MirrorReleasedMarkerPresent
        expr: kafka_server_mirror_released_topics > 0
        for: 5m
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ $value }} topics were released from mirror {{ $labels.mirror }} and have not returned to SYNC: their acks do not wait for it."
      - alert: MirrorHoldsAcks
        expr: kafka_server_mirror_gate_stalled > 0
        for: 30s
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is blocking acks on {{ $value }} partitions; producers time out with MIRROR_SYNC_REPLICATION_TIMEOUT."
          remedy: "Repair the destination, or run clusterctl mirrors --release-sync on the source, which suspends zero RPO. With a witness the release is automatic, and clusterctl status says why it has not happened."
      - alert: AutomaticFailoverNotReady
        expr: max by (cluster_id, mirror) (kafka_server_mirror_automatic_failover_ready) == 0 unless max by (cluster_id, mirror) (kafka_server_mirror_automatic_failover_suspended) == 1
        for: 1m
        labels: {severity: major}
        annotations:
          summary: "Automatic failover of mirror {{ $labels.mirror }} is not ready at site {{ $labels.cluster_id }}: writes might not resume by themselves if a site were lost."
          remedy: "Run clusterctl status at that site to see the reason."
      - alert: AutomaticFailoverSuspended
        expr: max by (cluster_id, mirror) (kafka_server_mirror_automatic_failover_suspended) == 1
        labels: {severity: warning}
        annotations:
          summary: "An operator has suspended automatic failover of mirror {{ $labels.mirror }}, so site {{ $labels.cluster_id }} decides nothing by itself."
          remedy: "It ends by itself at the time that clusterctl status shows, or with clusterctl mirrors --resume-failover."
      - alert: WitnessNearQuota
        expr: kafka_server_mirror_witness_size_bytes / kafka_server_mirror_witness_quota_bytes > 0.8
        for: 10m
        labels: {severity: major}
        annotations:
          summary: "The witness of site {{ $labels.cluster_id }} is close to its quota. Once it is full, nothing is decided automatically."
          remedy: "Start it with --auto-compaction-retention=1m. clusterctl doctor shows whether it compacts."
      - alert: TopicsUnprotected
        expr: max by (cluster_id) (kafka_server_site_unprotected_topics) > 0
        for: 1m
        labels: {severity: major}
        annotations:
          summary: "{{ $value }} topics at site {{ $labels.cluster_id }} should be protected and are not."
          remedy: "Run clusterctl status at that site to see the cause and its remedy."
      - alert: WritesMoved
        expr: max by (cluster_id) (kafka_server_site_role{role="writer"}) and max by (cluster_id) (max_over_time(kafka_server_site_role{role="standby"}[1h]))
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.cluster_id }} was a standby within the last hour, and now takes the writes: a failover, switchover or stop has happened."
          remedy: "Run clusterctl audit history at that site to see who decided."
      - alert: MirrorUnderMinIsr
        expr: kafka_server_mirror_gate_under_min_isr > 0
        for: 10s
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "Mirror {{ $labels.mirror }} has too few in-sync replicas for {{ $value }} partitions; acks=all writes are rejected."
      - alert: MirrorSyncLatencyHigh
        expr: histogram_quantile(0.99, rate(kafka_server_mirror_sync_replication_latency_ms_bucket[5m])) > 1000
        for: 5m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "p99 replication latency of mirror {{ $labels.mirror }} on {{ $labels.topic }} is {{ printf `%.0f` $value }} ms."
      - alert: MirrorUnprotectedAcks
        expr: increase(kafka_server_mirror_unprotected_acks_total[5m]) > 0
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "acks=0 or acks=1 producers write to mirrored topics; these records may be lost in a failover. clusterctl status names the clients."
  - name: mirroring
    rules:
      - alert: MirrorNoProgress
        expr: kafka_server_mirror_lag_seconds > 30 or ignoring (partition) kafka_server_mirror_topic_lag_seconds > 30
        for: 1m
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ $labels.topic }}{{ with $labels.partition }}/{{ . }}{{ end }} of mirror {{ $labels.mirror }} is {{ printf `%.0f` $value }} s behind its source."
      - alert: MirrorTaskStuck
        expr: kafka_server_mirror_task_last_success_age_seconds{task!="metadata"} > 30 or kafka_server_mirror_task_last_success_age_seconds{task="metadata"} > 300
        for: 1m
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "Task {{ $labels.task }} of mirror {{ $labels.mirror }} has not succeeded for {{ printf `%.0f` $value }} s."
      - alert: MirrorPartitionsFailing
        expr: kafka_server_mirror_sync_partitions_failing > 0
        for: 1m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} cannot be fetched by mirror {{ $labels.mirror }}."
      - alert: MirrorRegistrationRejected
        expr: increase(kafka_server_mirror_sync_registration_rejected_total[10m]) > 0
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "The source rejected the sync registration of mirror {{ $labels.mirror }}: {{ $labels.reason }}."
      - alert: MirrorBusy
        expr: kafka_server_mirror_described == 0
        for: 1m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "Mirror {{ $labels.mirror }} is too busy to respond to scrapes, so its other metrics are missing."
  - name: resources
    rules:
      - alert: VolumeFillingUp
        expr: kafka_log_volume_free_bytes / kafka_log_volume_size_bytes < 0.15
        for: 5m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "The disk of broker {{ $labels.broker }} has less than 15% free."
          remedy: "Grow the file system, lower retention or delete topics. At a standby, clusterctl mirrors --prune then removes the copies of deleted topics."
      - alert: VolumeFull
        expr: max_over_time(kafka_log_volume_full[1m]) == 1
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "The volume of broker {{ $labels.broker }} is full and accepts no new records."
          remedy: "Grow the file system, lower retention or delete topics. At a standby, clusterctl mirrors --prune then removes the copies of deleted topics."
      - alert: MirrorDestinationFull
        expr: kafka_server_mirror_gate_disk_full > 0
        for: 10s
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "The destination of mirror {{ $labels.mirror }} has a full disk; acks=all writes to {{ $value }} partitions are rejected."
          remedy: "Free space at the destination (clusterctl mirrors --prune there removes the copies of deleted topics), or run clusterctl mirrors --release-sync on the source, which suspends zero RPO. With a witness the release is automatic."
      - alert: ConnectionBudgetLow
        expr: kafka_server_connection_budget_used / kafka_server_connection_budget > 0.8
        for: 5m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "Over 80% of the {{ $labels.protocol }} connection budget is in use."
          remedy: "Raise ulimit -n, or find the client that leaks connections."
      - alert: ConnectionsDropped
        expr: increase(kafka_server_connection_budget_dropped_total[5m]) > 0
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ $labels.protocol }} connections are dropped for lack of file descriptors."
          remedy: "Raise ulimit -n, or find the client that leaks connections."
  - name: kafka
    rules:
      - alert: AbnormalControllerState
        # One alert for each site seen in the last hour. A controller of an older release names no site, so it counts for all.
        expr: group by (cluster_id) (last_over_time(kafka_server_site_info[1h])) unless on (cluster_id) (kafka_server_site_info and ignoring (cluster_id) kafka_controller_kafkacontroller_activecontrollercount == 1) unless on () (kafka_controller_kafkacontroller_activecontrollercount == 1 unless ignoring (cluster_id) kafka_server_site_info) or (absent(kafka_controller_kafkacontroller_activecontrollercount == 1) unless on () last_over_time(kafka_server_site_info[1h]))
        for: 10s
        labels: {severity: major}
        annotations:
          summary: "No scraped clusterd{{ with $labels.cluster_id }} of site {{ . }}{{ end }} reports an active controller."
      - alert: NodeCutOff
        expr: kafka_server_node_controller_connected * kafka_server_node_lease_valid * kafka_server_node_etcd_usable == 0
        for: 30s
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ $labels.instance }} cannot use etcd or reach the controller. Its log says why."
      - alert: EtcdNearQuota
        expr: kafka_server_node_etcd_in_use_bytes / kafka_server_node_etcd_quota_bytes > 0.6 or kafka_server_node_etcd_size_bytes / kafka_server_node_etcd_quota_bytes > 0.9
        for: 1m
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "The etcd of {{ $labels.instance }} is close to its quota. clusterctl doctor has the remedy."
      - alert: EtcdNotCompacted
        expr: kafka_server_node_etcd_oldest_revision_age_seconds > 3 * 3600
        for: 1m
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "Nothing compacts the etcd of {{ $labels.instance }}, so it will fill up. Start it with --auto-compaction-retention=1m."
      - alert: OfflinePartitions
        expr: kafka_controller_kafkacontroller_offlinepartitionscount > 0
        for: 10s
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ $value }} partitions have no leader."
      - alert: UnderMinIsrPartitionCount
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 10s
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ $value }} partitions led by broker {{ $labels.broker }} are under min.insync.replicas: acks=all writes are rejected."
      - alert: UnderReplicatedPartitions
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 1m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "{{ $value }} partitions led by broker {{ $labels.broker }} are under-replicated."
      - alert: OfflineLogDirectoryCount
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        for: 10s
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "The data directory of broker {{ $labels.broker }} is offline."
      - alert: UncleanLeaderElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total[10m]) > 0
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ printf `%.0f` $value }} partitions may have lost records."
      - alert: CleanupSuspended
        expr: kafka_server_mirror_cleanup_suspended_topics > 0
        for: 30m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "Retention and compaction of {{ $value }} topics are suspended after a failover: check their settings and run clusterctl mirrors --confirm-settings."
      - alert: CertificateExpires
        # Older releases have only the listener's metric.
        expr: kafka_server_certificate_expires_seconds < 7 * 86400 or (kafka_server_listener_certificate_expires_seconds < 7 * 86400 unless ignoring (listener, cluster_id) kafka_server_site_info)
        for: 1h
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "The {{ or $labels.kind `certificate` }} {{ $labels.subject }} of {{ or $labels.use $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          remedy: "Replace its file. No restart is needed."
      - alert: CertificateReloadFailed
        expr: kafka_server_certificate_reload_failed == 1
        for: 5m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "{{ $labels.instance }} cannot load the certificate files of {{ $labels.use }}."
          remedy: "Run clusterctl doctor to see the cause."
      - alert: ConsumerGroupLagging
        expr: kafka_consumergroup_lag_sum > 1000 and kafka_consumergroup_lag_sum >= kafka_consumergroup_lag_sum offset 15m
        for: 5m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "Group {{ $labels.consumergroup }} is {{ printf `%.0f` $value }} offsets behind in {{ $labels.topic }} and is not catching up."
          remedy: "Run clusterctl groups describe to find the partitions. Delete the group if it is no longer used."
      - alert: ConsumerLagIncomplete
        expr: kafka_server_consumergroup_unread_shards > 0 or kafka_server_consumergroup_omitted_offsets{reason=~"group_name|unknown_lag"} > 0
        for: 15m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "The lag of some groups is not monitored: {{ or $labels.reason `the coordinator is busy` }}."
          remedy: "Run clusterctl groups list to see them."
      - alert: FailedAuthentications
        expr: rate(kafka_server_socket_server_metrics_failed_authentication_total[10m]) > 1
        for: 10m
        labels: {severity: warning, cluster_id: *site}
        annotations:
          summary: "{{ printf `%.1f` $value }} failed authentications per second on listener {{ $labels.listener }}."
      - alert: ScrapeProblem
        expr: up{job="clusterd"} == 0
        for: 1m
        labels: {severity: major, cluster_id: *site}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
