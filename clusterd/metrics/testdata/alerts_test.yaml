# Input for promtool test rules. Every alert must fire for the faulty site, and none for the healthy one.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'kafka_server_mirror_topic_desired_sync{instance="healthy"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_topic_desired_sync{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_node_etcd_quota_bytes{instance="healthy"}', values: 100+0x70}
      - {series: 'kafka_server_node_etcd_quota_bytes{instance="faulty"}', values: 100+0x70}
      - {series: 'kafka_server_node_etcd_in_use_bytes{instance="healthy"}', values: 50+0x70}
      - {series: 'kafka_server_node_etcd_in_use_bytes{instance="faulty"}', values: 70+0x70}
      - {series: 'kafka_server_node_etcd_size_bytes{instance="healthy"}', values: 80+0x70}
      - {series: 'kafka_server_node_etcd_size_bytes{instance="faulty"}', values: 80+0x70}
      - {series: 'kafka_server_node_etcd_oldest_revision_age_seconds{instance="healthy"}', values: 90+0x70}
      - {series: 'kafka_server_node_etcd_oldest_revision_age_seconds{instance="faulty"}', values: 11000+0x70}
      - {series: 'kafka_server_mirror_rpo_seconds{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_rpo_seconds{instance="faulty"}', values: 12+0x70}
      - {series: 'kafka_server_mirror_released_topics{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_released_topics{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_gate_held_by{instance="healthy"}', values: 6+0x70}
      - {series: 'kafka_server_mirror_gate_held_by{instance="faulty"}', values: 6+0x70}
      - {series: 'kafka_server_mirror_gate_stalled{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_gate_stalled{instance="faulty"}', values: 6+0x70}
      - {series: 'kafka_server_mirror_gate_under_min_isr{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_gate_under_min_isr{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_sync_replication_latency_ms_bucket{instance="healthy", le="1000"}', values: 5+100x70}
      - {series: 'kafka_server_mirror_sync_replication_latency_ms_bucket{instance="faulty", le="1000"}', values: 5+90x70}
      - {series: 'kafka_server_mirror_sync_replication_latency_ms_bucket{instance="healthy", le="2000"}', values: 5+100x70}
      - {series: 'kafka_server_mirror_sync_replication_latency_ms_bucket{instance="faulty", le="2000"}', values: 5+100x70}
      - {series: 'kafka_server_mirror_sync_replication_latency_ms_bucket{instance="healthy", le="+Inf"}', values: 5+100x70}
      - {series: 'kafka_server_mirror_sync_replication_latency_ms_bucket{instance="faulty", le="+Inf"}', values: 5+100x70}
      - {series: 'kafka_server_mirror_unprotected_acks_total{instance="healthy"}', values: 5+0x70}
      - {series: 'kafka_server_mirror_unprotected_acks_total{instance="faulty"}', values: 5+1x70}
      - {series: 'kafka_server_mirror_lag_seconds{instance="healthy"}', values: 30+0x70}
      - {series: 'kafka_server_mirror_lag_seconds{instance="faulty"}', values: 31+0x70}
      - {series: 'kafka_server_mirror_task_last_success_age_seconds{instance="healthy", task="group_offsets"}', values: 30+0x70}
      - {series: 'kafka_server_mirror_task_last_success_age_seconds{instance="faulty", task="group_offsets"}', values: 31+0x70}
      - {series: 'kafka_server_mirror_task_last_success_age_seconds{instance="healthy", task="metadata"}', values: 300+0x70}
      - {series: 'kafka_server_mirror_task_last_success_age_seconds{instance="faulty", task="metadata"}', values: 300+0x70}
      - {series: 'kafka_server_mirror_sync_partitions_failing{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_sync_partitions_failing{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_sync_registration_rejected_total{instance="healthy"}', values: 5+0x70}
      - {series: 'kafka_server_mirror_sync_registration_rejected_total{instance="faulty"}', values: 5+1x70}
      - {series: 'kafka_server_mirror_described{instance="healthy"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_described{instance="faulty"}', values: 0+0x70}
      - {series: 'kafka_log_volume_free_bytes{instance="healthy"}', values: 16+0x70}
      - {series: 'kafka_log_volume_free_bytes{instance="faulty"}', values: 14+0x70}
      - {series: 'kafka_log_volume_size_bytes{instance="healthy"}', values: 100+0x70}
      - {series: 'kafka_log_volume_size_bytes{instance="faulty"}', values: 100+0x70}
      - {series: 'kafka_log_volume_full{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_log_volume_full{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_gate_disk_full{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_gate_disk_full{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_connection_budget_used{instance="healthy"}', values: 79+0x70}
      - {series: 'kafka_server_connection_budget_used{instance="faulty"}', values: 81+0x70}
      - {series: 'kafka_server_connection_budget{instance="healthy"}', values: 100+0x70}
      - {series: 'kafka_server_connection_budget{instance="faulty"}', values: 100+0x70}
      - {series: 'kafka_server_connection_budget_dropped_total{instance="healthy"}', values: 5+0x70}
      - {series: 'kafka_server_connection_budget_dropped_total{instance="faulty"}', values: 5+1x70}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{instance="healthy"}', values: 5+0x70}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{instance="faulty"}', values: 5+1x70}
      - {series: 'kafka_server_mirror_cleanup_suspended_topics{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_cleanup_suspended_topics{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_server_listener_certificate_expires_seconds{instance="healthy"}', values: 700000+0x70}
      - {series: 'kafka_server_listener_certificate_expires_seconds{instance="faulty"}', values: 600000+0x70}
      - {series: 'kafka_server_socket_server_metrics_failed_authentication_total{instance="healthy"}', values: 5+30x70}
      - {series: 'kafka_server_socket_server_metrics_failed_authentication_total{instance="faulty"}', values: 5+120x70}
      - {series: 'kafka_server_certificate_reload_failed{instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_certificate_reload_failed{instance="faulty"}', values: 1+0x70}
      - {series: 'kafka_consumergroup_lag_sum{instance="healthy"}', values: 9000-10x70}
      - {series: 'kafka_consumergroup_lag_sum{instance="faulty"}', values: 2000+0x70}
      - {series: 'kafka_server_consumergroup_omitted_offsets{reason="unknown_lag", instance="healthy"}', values: 0+0x70}
      - {series: 'kafka_server_consumergroup_omitted_offsets{reason="unknown_lag", instance="faulty"}', values: 1+0x70}
      - {series: 'up{instance="healthy", job="clusterd"}', values: 1+0x70}
      - {series: 'up{instance="faulty", job="clusterd"}', values: 0+0x70}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="healthy"}', values: 1+0x70}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="MirrorNotZeroRpo", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorReleasedMarkerPresent", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorHoldsAcks", instance="faulty"}', value: 1}
          - {labels: '{alertname="EtcdNearQuota", instance="faulty"}', value: 1}
          - {labels: '{alertname="EtcdNotCompacted", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorUnderMinIsr", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorSyncLatencyHigh", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorUnprotectedAcks", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorNoProgress", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorTaskStuck", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorPartitionsFailing", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorRegistrationRejected", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorBusy", instance="faulty"}', value: 1}
          - {labels: '{alertname="VolumeFillingUp", instance="faulty"}', value: 1}
          - {labels: '{alertname="VolumeFull", instance="faulty"}', value: 1}
          - {labels: '{alertname="MirrorDestinationFull", instance="faulty"}', value: 1}
          - {labels: '{alertname="ConnectionBudgetLow", instance="faulty"}', value: 1}
          - {labels: '{alertname="ConnectionsDropped", instance="faulty"}', value: 1}
          - {labels: '{alertname="OfflinePartitions", instance="faulty"}', value: 1}
          - {labels: '{alertname="UnderMinIsrPartitionCount", instance="faulty"}', value: 1}
          - {labels: '{alertname="UnderReplicatedPartitions", instance="faulty"}', value: 1}
          - {labels: '{alertname="OfflineLogDirectoryCount", instance="faulty"}', value: 1}
          - {labels: '{alertname="UncleanLeaderElection", instance="faulty"}', value: 1}
          - {labels: '{alertname="CleanupSuspended", instance="faulty"}', value: 1}
          - {labels: '{alertname="CertificateExpires", instance="faulty"}', value: 1}
          - {labels: '{alertname="FailedAuthentications", instance="faulty"}', value: 1}
          - {labels: '{alertname="CertificateReloadFailed", instance="faulty"}', value: 1}
          - {labels: '{alertname="ConsumerGroupLagging", instance="faulty"}', value: 1}
          - {labels: '{alertname="ConsumerLagIncomplete", instance="faulty"}', value: 1}
          - {labels: '{alertname="ScrapeProblem", instance="faulty"}', value: 1}

  # Missing series: no site reports a controller, and a topic that was never SYNC has no RPO.
  - interval: 1m
    input_series:
      - {series: 'kafka_server_mirror_topic_desired_sync{topic="orders"}', values: 1+0x5}
      - {series: 'kafka_server_mirror_topic_desired_sync{topic="logs"}', values: 0+0x5}
    promql_expr_test:
      - expr: count by (alertname, topic) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="AbnormalControllerState"}', value: 1}
          - {labels: '{alertname="MirrorNotZeroRpo", topic="orders"}', value: 1}

  # A full etcd leaves the node's lease and its session with the controller intact.
  - interval: 1m
    input_series:
      - {series: kafka_server_node_controller_connected, values: 1+0x5}
      - {series: kafka_server_node_lease_valid, values: 1+0x5}
      - {series: kafka_server_node_etcd_usable, values: 1 1 0 0 0}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="NodeCutOff"}', eval_time: 1m, exp_samples: []}
      - expr: ALERTS{alertname="NodeCutOff"}
        eval_time: 4m
        exp_samples:
          - {labels: 'ALERTS{alertname="NodeCutOff", alertstate="firing", cluster_id="unknown", severity="major"}', value: 1}

  # Two large sites whose targets have the same instance label. The healthy east must not hide west's faults.
  - interval: 1m
    input_series:
      - {series: 'kafka_server_site_info{cluster_id="east", instance="node-0", site="east"}', values: 1+0x70}
      - {series: 'kafka_server_site_info{cluster_id="west", instance="node-0", site="west"}', values: 1+0x70}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="node-0", site="east"}', values: 1+0x70}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="node-0", site="west"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_topic_desired_sync{instance="node-0", site="east"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_topic_desired_sync{instance="node-0", site="west"}', values: 1+0x70}
      - {series: 'kafka_server_mirror_rpo_seconds{instance="node-0", site="east"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_rpo_seconds{instance="node-0", site="west"}', values: 9+0x70}
      - {series: 'kafka_server_mirror_topic_lag_seconds{instance="node-0", site="east"}', values: 0+0x70}
      - {series: 'kafka_server_mirror_topic_lag_seconds{instance="node-0", site="west"}', values: 31+0x70}
      - {series: 'kafka_server_certificate_expires_seconds{use="peer", instance="node-0", site="east"}', values: 700000+0x70}
      - {series: 'kafka_server_certificate_expires_seconds{use="peer", instance="node-0", site="west"}', values: 600000+0x70}
      - {series: 'kafka_server_listener_certificate_expires_seconds{listener="SSL", instance="node-0", site="east"}', values: 700000+0x70}
      - {series: 'kafka_server_listener_certificate_expires_seconds{listener="SSL", instance="node-0", site="west"}', values: 600000+0x70}
      - {series: 'kafka_server_site_info{cluster_id="vanished", instance="node-0", site="vanished"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, site, cluster_id) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="AbnormalControllerState", cluster_id="west"}', value: 1}
          - {labels: '{alertname="AbnormalControllerState", cluster_id="vanished"}', value: 1}
          - {labels: '{alertname="MirrorNotZeroRpo", cluster_id="unknown", site="west"}', value: 1}
          - {labels: '{alertname="MirrorNoProgress", cluster_id="unknown", site="west"}', value: 1}
          - {labels: '{alertname="CertificateExpires", cluster_id="unknown", site="west"}', value: 1}

  # During an upgrade, the controller may be of a release without kafka_server_site_info.
  - interval: 1m
    input_series:
      - {series: 'kafka_server_site_info{cluster_id="east", instance="new"}', values: 1+0x5}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="new"}', values: 0+0x5}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="old"}', values: 1+0x5}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}

  # Only the controller knows whether automatic failover is ready, and the other nodes report 0.
  - interval: 1m
    input_series:
      - {series: 'kafka_server_mirror_automatic_failover_ready{cluster_id="east", mirror="dr", instance="east-1"}', values: 1+0x5}
      - {series: 'kafka_server_mirror_automatic_failover_ready{cluster_id="east", mirror="dr", instance="east-2"}', values: 0+0x5}
      - {series: 'kafka_server_mirror_automatic_failover_ready{cluster_id="west", mirror="dr", instance="west-1"}', values: 0+0x5}
    promql_expr_test:
      - expr: count by (cluster_id) (ALERTS{alertname="AutomaticFailoverNotReady", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{cluster_id="west"}', value: 1}

  # A suspension has its own alert, and so has a witness that fills up.
  - interval: 1m
    input_series:
      - {series: 'kafka_server_mirror_automatic_failover_ready{cluster_id="east", mirror="dr"}', values: 0+0x15}
      - {series: 'kafka_server_mirror_automatic_failover_suspended{cluster_id="east", mirror="dr"}', values: 1+0x15}
      - {series: 'kafka_server_mirror_witness_size_bytes{cluster_id="east", mirror="dr"}', values: 90+0x15}
      - {series: 'kafka_server_mirror_witness_quota_bytes{cluster_id="east", mirror="dr"}', values: 100+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname=~"Automatic.*|Witness.*", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="AutomaticFailoverSuspended"}', value: 1}
          - {labels: '{alertname="WitnessNearQuota"}', value: 1}

  # An alert names its site, also when the process is gone, and rounds its number.
  - interval: 1m
    input_series:
      - {series: 'kafka_server_site_info{cluster_id="east", job="clusterd", instance="a"}', values: 1+0x2 stale}
      - {series: 'up{job="clusterd", instance="a"}', values: 1+0x2 0+0x10}
      - {series: 'kafka_server_site_info{cluster_id="west", job="clusterd", instance="b"}', values: 1+0x12}
      - {series: 'kafka_server_mirror_task_last_success_age_seconds{job="clusterd", instance="b", mirror="dr", task="fetch"}', values: 61.2345+0x12}
    alert_rule_test:
      - alertname: ScrapeProblem
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: major, cluster_id: east, job: clusterd, instance: a}
            exp_annotations: {summary: a cannot be scraped.}
      - alertname: MirrorTaskStuck
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: major, cluster_id: west, job: clusterd, instance: b, mirror: dr, task: fetch}
            exp_annotations: {summary: Task fetch of mirror dr has not succeeded for 61 s.}

  # West takes over after 10 minutes, and is protected again after 20. North stays a writer.
  - interval: 1m
    input_series:
      - {series: 'kafka_server_site_role{cluster_id="north", role="writer"}', values: 1+0x80}
      - {series: 'kafka_server_site_role{cluster_id="west", role="standby"}', values: 1+0x9 stale}
      - {series: 'kafka_server_site_role{cluster_id="west", role="writer"}', values: _x10 1+0x70}
      - {series: 'kafka_server_site_unprotected_topics{cluster_id="north"}', values: 0+0x80}
      - {series: 'kafka_server_site_unprotected_topics{cluster_id="west"}', values: 0+0x9 3+0x9 0+0x60}
    promql_expr_test:
      - expr: count by (alertname, cluster_id) (ALERTS{alertname="WritesMoved", alertstate="firing"} or ALERTS{alertname="TopicsUnprotected", alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TopicsUnprotected", cluster_id="west"}', value: 1}
          - {labels: '{alertname="WritesMoved", cluster_id="west"}', value: 1}
      - expr: ALERTS{alertname=~"WritesMoved|TopicsUnprotected"}
        eval_time: 75m
        exp_samples: []
