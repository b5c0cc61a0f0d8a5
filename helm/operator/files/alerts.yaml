# Alerts for storage nodes and the operator, as Prometheus rule groups. The chart wraps them in a PrometheusRule and substitutes RUNBOOK_URL
# and OPERATOR_NAMESPACE. Operator metrics identify a cluster by exported_namespace and name; node metrics carry the labels from
# templates/podmonitor-nodes.yaml.
groups:
  - name: openlake-clusters
    rules:
      - alert: OpenLakeSetsNotWritable
        expr: sum by (exported_namespace, name) (openlake_operator_sets{state=~"readOnly|offline"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: {{ $value }} erasure sets accept no writes"
          runbook_url: RUNBOOK_URL#a-set-takes-no-writes
      - alert: OpenLakeObjectsAtRisk
        expr: sum by (exported_namespace, name) (openlake_operator_sets_at_risk) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: {{ $value }} erasure sets may lose data if one more drive fails"
          runbook_url: RUNBOOK_URL#objects-are-at-risk
      - alert: OpenLakeSetsNotHealthy
        expr: |
          sum by (exported_namespace, name) (openlake_operator_sets{state="degraded"}) > 0
            unless on (exported_namespace, name) (
              openlake_operator_condition{type="Reconciling", reason="RollingRestart"}
                unless on (exported_namespace, name) openlake_operator_rollout_blocked == 1
            )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: {{ $value }} erasure sets are degraded"
          runbook_url: RUNBOOK_URL#a-set-is-below-full-redundancy
      - alert: OpenLakeSetsUnknown
        expr: sum by (exported_namespace, name) (openlake_operator_sets{state="unknown"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: the health of {{ $value }} erasure sets is unknown"
          runbook_url: RUNBOOK_URL#the-health-of-sets-is-not-known
      - alert: OpenLakeClusterStalled
        # A wait for approval is no fault, and the other causes have alerts of their own.
        expr: |
          max by (exported_namespace, name, reason) (openlake_operator_condition{type="Stalled", status="True", reason!="WaitingForApproval"}) == 1
            unless on (exported_namespace, name, reason)
              openlake_operator_condition{type=~"Ready|MembershipStable|Rebalancing|DrainProtected", reason!="NodeGone"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }} is stalled and requires intervention: {{ $labels.reason }}"
          runbook_url: RUNBOOK_URL#the-operator-waits-for-a-person
      - alert: OpenLakeDrainsUnguarded
        expr: max by (exported_namespace, name) (openlake_operator_condition{type="DrainProtected", reason=~"GuardsMissing|GuardsRefused"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: drain guards are missing, so drains can take erasure sets offline"
          runbook_url: RUNBOOK_URL#drains-are-not-guarded
      - alert: OpenLakeBudgetNotEnforced
        expr: max by (exported_namespace, name) (openlake_operator_condition{type="DrainProtected", reason="BudgetNotEnforced"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: the platform can remove its nodes regardless of disruption budgets"
          runbook_url: RUNBOOK_URL#the-platform-can-remove-nodes
      - alert: OpenLakeNodeMarkedForRemoval
        # A replacement that makes progress needs no attention.
        expr: |
          max by (exported_namespace, name) (openlake_operator_condition{reason="NodeMarkedForRemoval"}) == 1
            unless on (exported_namespace, name) openlake_operator_condition{type="MembershipStable", reason="ReplacementInProgress"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: a node is marked for removal, and its member is not moving"
          runbook_url: RUNBOOK_URL#the-platform-can-remove-nodes
      - alert: OpenLakeReplacementBlocked
        expr: |
          max by (exported_namespace, name, reason) (openlake_operator_condition{type="MembershipStable",
            reason=~"ReplacementInvalid|ReplacementUnsafe|ReplacementStalled|NoEligibleSpare|TooManyNodesDown"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: a node cannot be replaced: {{ $labels.reason }}"
          runbook_url: RUNBOOK_URL#a-node-replacement-is-blocked
      - alert: OpenLakePoolChangeBlocked
        # No move has begun, so the nodes report nothing.
        expr: |
          max by (exported_namespace, name, reason) (openlake_operator_condition{type="Rebalancing",
            reason=~"InsufficientCapacity|LastPool|NodesNotEligible|LayoutImpossible"}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: a pool cannot be added or decommissioned: {{ $labels.reason }}"
          runbook_url: RUNBOOK_URL#a-pool-change-is-blocked
      - alert: OpenLakeCertificateExpiresSoon
        expr: max by (exported_namespace, name) (openlake_operator_condition{type="CertificatesValid", reason="CertificateExpiresSoon"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.exported_namespace }}/{{ $labels.name }}: a certificate expires soon and has not been renewed"
          runbook_url: RUNBOOK_URL#a-certificate-expires

  - name: openlake-nodes
    rules:
      - alert: OpenLakeNodeAway
        expr: max by (namespace, openlake_cluster, peer) (openlake_peer_connected) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: member {{ $labels.peer }} is unreachable from all other nodes"
          runbook_url: RUNBOOK_URL#a-node-is-away
      - alert: OpenLakeNodeNotScraped
        expr: up{openlake_cluster!=""} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.node_name }}, so alerts for its drives cannot fire"
          runbook_url: RUNBOOK_URL#a-node-is-away
      - alert: OpenLakeDriveFailed
        expr: openlake_drive_healthy == 0 unless on (instance, drive) openlake_drive_rebuild_segments_left > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Drive {{ $labels.drive }} of {{ $labels.node_name }} (set {{ $labels.set }}) has failed or reports errors"
          runbook_url: RUNBOOK_URL#a-drive-failed
      - alert: OpenLakeDriveSlow
        expr: |
          histogram_quantile(0.99, sum by (namespace, openlake_cluster, node_name, drive, operation, le)
            (rate(openlake_drive_latency_seconds_bucket[10m]))) > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Drive {{ $labels.drive }} of {{ $labels.node_name }}: p99 {{ $labels.operation }} latency is above 500 ms"
          runbook_url: RUNBOOK_URL#requests-are-slow
      - alert: OpenLakeDriveSlow
        # Requests avoid such a drive, so its latency may stay below the limit above. Every node reports it. Only its own has the right
        # node_name, and has no connection to that member.
        expr: |
          max by (namespace, openlake_cluster, node_name, drive)
            (openlake_member_slow{cause="drive"} unless on (instance, peer) openlake_peer_connected) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Drive {{ $labels.drive }} of {{ $labels.node_name }} is much slower than the others of its erasure set"
          runbook_url: RUNBOOK_URL#a-member-is-slow
      - alert: OpenLakeNodeSlow
        # By the reports of all nodes, because scrapes of the slow one may fail. Without the cause, which may change while it stays slow.
        expr: max by (namespace, openlake_cluster, peer) (openlake_member_slow{cause!="drive"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: member {{ $labels.peer }} or its network link is slow"
          runbook_url: RUNBOOK_URL#a-member-is-slow
      - alert: OpenLakeDriveNearlyFull
        expr: openlake_drive_bytes{kind="used"} / ignoring (kind) openlake_drive_bytes{kind="capacity"} > 0.85
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Drive {{ $labels.drive }} of {{ $labels.node_name }} is {{ $value | humanizePercentage }} full"
          runbook_url: RUNBOOK_URL#drives-are-full
      - alert: OpenLakeDriveFull
        expr: openlake_drive_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Drive {{ $labels.drive }} of {{ $labels.node_name }} is full and rejects new data"
          runbook_url: RUNBOOK_URL#drives-are-full
      - alert: OpenLakeHealingStuck
        expr: |
          openlake_drive_redundancy_state{state!="redundant"} == 1
            and on (instance, drive) increase(openlake_heal_objects_total[30m]) == 0
            and on (instance, drive) delta(openlake_heal_left_objects[30m]) >= 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Healing of drive {{ $labels.drive }} of {{ $labels.node_name }} is stalled (state {{ $labels.state }})"
          runbook_url: RUNBOOK_URL#healing-does-not-get-on
      - alert: OpenLakeObjectsBeyondRepair
        expr: openlake_heal_unrecoverable_objects > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Drive {{ $labels.drive }} of {{ $labels.node_name }}: {{ $value }} objects are unrecoverable, with too few intact shards"
          runbook_url: RUNBOOK_URL#objects-are-beyond-repair
      - alert: OpenLakeRebalanceStalled
        # Without the reason, which may change while the same move waits.
        expr: max by (namespace, openlake_cluster) (openlake_rebalance_waiting{reason!="Paused"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: rebalancing has been waiting for an hour"
          runbook_url: RUNBOOK_URL#rebalancing-is-stalled
      - alert: OpenLakeLinkLagging
        # Only a link's leader reports it. The range bridges the gap while another node takes over.
        expr: max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_lag_seconds[5m])) > 900
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: bucket {{ $labels.bucket }} is {{ $value | humanizeDuration }} behind its remote"
          runbook_url: RUNBOOK_URL#a-linked-bucket-lags
      - alert: OpenLakeLinkBlocked
        # Without the state, which may change while the same link is blocked. The range bridges a change of the leader.
        # A link that is Degraded without an unreadable key is denied its verification, as when an idle backup's bucket is deleted.
        expr: |
          max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_state{state=~"Denied|Suspended|Stuck"}[5m])) == 1
            or (max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_state{state="Degraded"}[5m])) == 1
              unless max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_unreadable_keys[5m])) > 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: the link of bucket {{ $labels.bucket }} is denied, suspended or stuck"
          runbook_url: RUNBOOK_URL#a-link-is-blocked
      - alert: OpenLakeLinkUnavailable
        # A link without pending writes has no lag. The range bridges a change of the leader.
        expr: max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_state{state="Unavailable"}[5m])) == 1
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: the remote of bucket {{ $labels.bucket }} is unavailable"
          runbook_url: RUNBOOK_URL#a-remote-is-unavailable
      - alert: OpenLakeLinkDiverged
        # A held import shows only in the state, and another state can hide differences. The ranges bridge a change of the leader.
        expr: |
          max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_state{state="Diverged"}[5m])) == 1
            or max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_different_keys[5m])) > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: the remote of bucket {{ $labels.bucket }} has lost or changed objects"
          runbook_url: RUNBOOK_URL#a-linked-bucket-differs-from-its-remote
      - alert: OpenLakeLinkUnreadableKeys
        expr: max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_unreadable_keys[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: {{ $value }} keys of bucket {{ $labels.bucket }} cannot be read from its remote"
          runbook_url: RUNBOOK_URL#keys-cannot-be-read-from-a-remote
      - alert: OpenLakeLinkNotVerified
        # Links that upload verify themselves at least every 12 hours. The delay gives a link time for its first comparison.
        expr: time() - max by (namespace, openlake_cluster, bucket) (max_over_time(openlake_remote_verified_timestamp_seconds[5m])) > 86400
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: bucket {{ $labels.bucket }} was not compared with its remote for {{ $value | humanizeDuration }}"
          runbook_url: RUNBOOK_URL#a-link-is-not-verified
      - alert: OpenLakeCertificateExpired
        # A node that is too old for the operator may report 0 if there is no certificate.
        expr: (openlake_peer_certificate_not_after_seconds > 0) < time()
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The mTLS certificate of {{ $labels.node_name }} has expired"
          runbook_url: RUNBOOK_URL#a-certificate-expires
      - alert: OpenLakeS3CertificateExpired
        expr: openlake_s3_certificate_not_after_seconds < time()
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The S3 certificate of {{ $labels.node_name }} has expired"
          runbook_url: RUNBOOK_URL#a-certificate-expires
      - alert: OpenLakeClockSkew
        # The offset of each clock from that of Prometheus, relative to the median offset in its cluster.
        expr: |
          abs((openlake_clock_seconds - timestamp(openlake_clock_seconds))
            - on (namespace, openlake_cluster) group_left ()
              quantile by (namespace, openlake_cluster) (0.5, openlake_clock_seconds - timestamp(openlake_clock_seconds))) > 2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.node_name }} differs from the other nodes by {{ $value | humanizeDuration }}"
          runbook_url: RUNBOOK_URL#a-clock-is-wrong
      - alert: OpenLakeRequestsSlow
        # Only operations without a body, whose latency does not depend on object size.
        expr: |
          sum by (namespace, openlake_cluster, node_name) (rate(openlake_s3_request_seconds_total{operation=~"HeadObject|DeleteObject"}[10m]))
            / sum by (namespace, openlake_cluster, node_name) (rate(openlake_s3_requests_total{operation=~"HeadObject|DeleteObject"}[10m])) > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Mean HeadObject and DeleteObject latency on {{ $labels.node_name }} is {{ $value | humanizeDuration }}"
          runbook_url: RUNBOOK_URL#requests-are-slow
      - alert: OpenLakeRdmaFallback
        # Most of the bytes of a flow that could use RDMA fall back, at more than 1 MiB/s, in a cluster that has had RDMA NICs this week:
        # nodes that restart without their NICs no longer export them. The excluded reasons are by design, or the administrator's choice.
        # The window is long, because checkpoints come in bursts.
        expr: |
          (
            sum by (namespace, openlake_cluster, flow) (rate(openlake_transfer_bytes_total{reason!="",
              reason!~"not_requested|rdma_off|tls_required|rate_limited|small_object|encrypted_object|small_message|links_off"}[30m])) > 1048576
          ) / sum by (namespace, openlake_cluster, flow) (rate(openlake_transfer_bytes_total{path!="direct",
              reason!~"not_requested|rdma_off|tls_required|rate_limited|small_object|encrypted_object|small_message|links_off"}[30m])) > 0.5
            and on (namespace, openlake_cluster)
              max_over_time(count by (namespace, openlake_cluster) (openlake_rdma_endpoints{provider=~"verbs.*"})[7d:5m])
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: {{ $value | humanizePercentage }} of the {{ $labels.flow }} bytes that could use RDMA take a slower path"
          runbook_url: RUNBOOK_URL#rdma-falls-back
      - alert: OpenLakeRequestsFail
        # Rate limits refuse requests on purpose, under the operation Refused. So it is left out on nodes that refuse users' requests.
        # Subtracting these instead would leave a remainder, because their counters lag by up to two seconds.
        expr: |
          sum by (namespace, openlake_cluster) (
            rate(openlake_s3_request_errors_total{operation!="Refused"}[5m])
              or (rate(openlake_s3_request_errors_total[5m])
                unless on (namespace, openlake_cluster, node_name) rate(openlake_user_refusals_total[5m]) > 0)
          ) / sum by (namespace, openlake_cluster) (
            rate(openlake_s3_requests_total{operation!="Refused"}[5m])
              or (rate(openlake_s3_requests_total[5m])
                unless on (namespace, openlake_cluster, node_name) rate(openlake_user_refusals_total[5m]) > 0)
          ) > 0.01
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.openlake_cluster }}: {{ $value | humanizePercentage }} of requests fail"
          runbook_url: RUNBOOK_URL#requests-fail

  - name: openlake-operator
    rules:
      - alert: OpenLakeOperatorAbsent
        expr: absent(openlake_operator_leader{namespace="OPERATOR_NAMESPACE"} == 1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "No operator holds the Lease in OPERATOR_NAMESPACE: clusters keep serving, but are not reconciled"
          runbook_url: RUNBOOK_URL#the-operator-does-not-work
      - alert: OpenLakeTenantStalled
        # A link that fails has alerts of its own. A suspended namespace counts, because a lost RoleBinding looks the same.
        expr: max by (exported_namespace, kind, reason) (openlake_operator_tenants_stalled{reason!~"LinkDiverged|RemoteFailing"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Namespace {{ $labels.exported_namespace }}: {{ $value }} {{ $labels.kind }} resources are stalled and require intervention: {{ $labels.reason }}"
          runbook_url: RUNBOOK_URL#a-bucket-or-user-is-stalled
      - alert: OpenLakeReconcileFails
        expr: |
          sum by (namespace) (rate(openlake_operator_reconciles_total{result="failed"}[10m]))
            / sum by (namespace) (rate(openlake_operator_reconciles_total[10m])) > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the operator's reconciliations in {{ $labels.namespace }} fail"
          runbook_url: RUNBOOK_URL#the-operator-does-not-work
