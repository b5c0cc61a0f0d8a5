# The dashboard of one cluster, with panels in reading order. templates/dashboard.yaml converts it to Grafana's JSON.
variables:
  - name: namespace
    query: label_values(openlake_info, namespace)
  - name: cluster
    query: label_values(openlake_info{namespace="$namespace"}, openlake_cluster)
panels:
  - title: Erasure sets by state
    unit: short
    queries:
      - expr: sum by (state) (openlake_operator_sets{exported_namespace="$namespace", name="$cluster"})
        legend: "{{state}}"
  - title: Slow members
    unit: short
    queries:
      - expr: max by (peer, cause, drive) (openlake_member_slow{namespace="$namespace", openlake_cluster="$cluster"})
        legend: "member {{peer}}: {{cause}} {{drive}}"
      - expr: sum(openlake_operator_sets_at_risk{exported_namespace="$namespace", name="$cluster"})
        legend: at risk
  - title: Nodes
    unit: short
    queries:
      - expr: count(openlake_info{namespace="$namespace", openlake_cluster="$cluster"})
        legend: scraped
      - expr: sum(openlake_ready{namespace="$namespace", openlake_cluster="$cluster"})
        legend: ready
  - title: Requests by operation
    unit: reqps
    queries:
      - expr: sum by (operation) (rate(openlake_s3_requests_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{operation}}"
  - title: Failed requests by operation
    unit: reqps
    queries:
      - expr: sum by (operation) (rate(openlake_s3_request_errors_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{operation}}"
  - title: Throughput
    unit: Bps
    queries:
      - expr: sum(rate(openlake_s3_request_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: written
      - expr: sum(rate(openlake_s3_response_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: read
  - title: Busiest users, requests and refusals
    unit: reqps
    queries:
      # All users are `(others)` unless service.userMetrics is set.
      - expr: topk(10, sum by (user) (rate(openlake_user_requests_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: "{{user}}"
      - expr: topk(10, sum by (user) (rate(openlake_user_refusals_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: "{{user}} refused"
  - title: Busiest users, throughput
    unit: Bps
    queries:
      - expr: topk(10, sum by (user, direction) (rate(openlake_user_transfer_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: "{{user}} {{direction}}"
  - title: Busiest buckets, requests and refusals
    unit: reqps
    queries:
      - expr: topk(10, sum by (bucket) (rate(openlake_bucket_requests_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: "{{bucket}}"
      - expr: topk(10, sum by (bucket) (rate(openlake_bucket_refusals_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: "{{bucket}} refused"
  - title: Busiest buckets, throughput
    unit: Bps
    queries:
      - expr: topk(10, sum by (bucket, direction) (rate(openlake_bucket_transfer_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: "{{bucket}} {{direction}}"
  - title: Data paths
    unit: Bps
    queries:
      - expr: sum by (flow, path) (rate(openlake_transfer_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{flow}} {{path}}"
  - title: Slow paths by reason
    unit: Bps
    queries:
      - expr: sum by (flow, reason) (rate(openlake_transfer_bytes_total{namespace="$namespace", openlake_cluster="$cluster", reason!=""}[$__rate_interval])) > 0
        legend: "{{flow}} {{reason}}"
  - title: Mean request latency by operation
    unit: s
    queries:
      - expr: |
          sum by (operation) (rate(openlake_s3_request_seconds_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
            / sum by (operation) (rate(openlake_s3_requests_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{operation}}"
  - title: Request latency, p99
    unit: s
    queries:
      - expr: |
          histogram_quantile(0.99, sum by (operation, le)
            (rate(openlake_s3_request_duration_seconds_bucket{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])))
        legend: "{{operation}}"
  - title: Slow requests (over 1 s on the server)
    unit: reqps
    queries:
      - expr: sum by (node_name) (rate(openlake_s3_slow_requests_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0
        legend: "{{node_name}}"
  - title: Degraded reads
    unit: ops
    queries:
      - expr: sum(rate(openlake_hedged_reads_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: hedged reads
      - expr: sum(rate(openlake_failed_drive_reads_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: failed drive reads
      - expr: sum(rate(openlake_damaged_blocks_read_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: damaged blocks
      - expr: sum(rate(openlake_reconstructed_blocks_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: reconstructed blocks
      - expr: sum(rate(openlake_read_repairs_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: read repairs
  - title: Drive bytes read per byte served
    unit: short
    queries:
      # Healing, scrubs and compaction read too, so this is high while clients read little.
      - expr: |
          sum(rate(openlake_drive_transfer_bytes_total{direction="read", namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
            / (sum(rate(openlake_s3_response_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: read amplification
  - title: Calls to slots per request
    unit: short
    queries:
      - expr: |
          sum(rate(openlake_slot_calls_total{kind="read", namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
            / (sum(rate(openlake_s3_requests_total{operation=~"GetObject|HeadObject|GetObjects|HeadObjects", namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: reads per GET, HEAD or batch
      - expr: |
          sum(rate(openlake_slot_calls_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
            / (sum(rate(openlake_s3_requests_total{operation!~"Live|Refused", namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])) > 0)
        legend: all calls per request
  - title: Capacity and usage
    unit: bytes
    queries:
      - expr: sum by (kind) (openlake_drive_bytes{namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{kind}}"
  - title: Fullest drives
    unit: percentunit
    queries:
      - expr: |
          topk(5, openlake_drive_bytes{kind="used", namespace="$namespace", openlake_cluster="$cluster"}
            / ignoring (kind) openlake_drive_bytes{kind="capacity", namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{node_name}} drive {{drive}}"
  - title: Slowest drives, p99 latency
    unit: s
    queries:
      - expr: |
          topk(5, histogram_quantile(0.99, sum by (node_name, drive, operation, le)
            (rate(openlake_drive_latency_seconds_bucket{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))))
        legend: "{{node_name}} drive {{drive}} {{operation}}"
  - title: Drives that are healing or unhealthy
    unit: short
    queries:
      - expr: sum by (state) (openlake_drive_redundancy_state{state!="redundant", namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{state}}"
      - expr: sum(openlake_drive_healthy{namespace="$namespace", openlake_cluster="$cluster"} == bool 0)
        legend: failed or suspect
  - title: Healing backlog
    unit: bytes
    queries:
      - expr: sum by (node_name) (openlake_heal_left_bytes{namespace="$namespace", openlake_cluster="$cluster"}) > 0
        legend: "{{node_name}}"
  - title: Healing and scrub throughput
    unit: Bps
    queries:
      - expr: sum(rate(openlake_heal_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: healed
      - expr: sum(rate(openlake_scrub_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: scrubbed
  - title: Rebalancing progress
    unit: bytes
    queries:
      # Two nodes may report a set while its mover changes nodes.
      - expr: sum(max by (set) (openlake_rebalance_moved_bytes{namespace="$namespace", openlake_cluster="$cluster"}))
        legend: moved
      - expr: sum(max by (set) (openlake_rebalance_planned_bytes{namespace="$namespace", openlake_cluster="$cluster"}))
        legend: planned
  - title: Rebalancing, waiting sets and stuck objects
    unit: short
    queries:
      - expr: sum by (reason) (openlake_rebalance_waiting{namespace="$namespace", openlake_cluster="$cluster"}) > 0
        legend: "{{reason}}"
      - expr: sum(openlake_rebalance_stuck_objects{namespace="$namespace", openlake_cluster="$cluster"})
        legend: stuck objects
  - title: Cache buckets, hit ratio
    unit: percentunit
    queries:
      - expr: |
          sum by (bucket) (rate(openlake_cache_hits_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
            / (sum by (bucket) (rate(openlake_cache_hits_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
              + sum by (bucket) (rate(openlake_cache_misses_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])))
        legend: "{{bucket}} GET"
      - expr: |
          sum by (bucket) (rate(openlake_cache_lookup_hits_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
            / (sum by (bucket) (rate(openlake_cache_lookup_hits_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
              + sum by (bucket) (rate(openlake_cache_lookup_misses_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval])))
        legend: "{{bucket}} HEAD and exists"
  - title: Cache buckets, size and limit
    unit: bytes
    queries:
      - expr: sum by (bucket) (openlake_cache_bytes{namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{bucket}}"
      - expr: max by (bucket) (openlake_cache_max_bytes{namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{bucket}} limit"
  - title: Cache buckets, evictions and declined writes
    unit: ops
    queries:
      - expr: sum by (bucket) (rate(openlake_cache_evictions_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}} evicted"
      - expr: sum by (bucket) (rate(openlake_cache_declined_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}} declined"
  - title: Cache buckets, mean age at eviction
    unit: s
    queries:
      - expr: |
          sum by (bucket) (rate(openlake_cache_eviction_age_seconds_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
            / sum by (bucket) (rate(openlake_cache_evictions_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}}"
  - title: Linked buckets, lag
    unit: s
    queries:
      # Two nodes may report a link while its leader changes.
      - expr: max by (bucket) (openlake_remote_lag_seconds{namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{bucket}}"
  - title: Linked buckets, pending writes
    unit: bytes
    queries:
      - expr: max by (bucket) (openlake_remote_pending_bytes{namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{bucket}}"
  - title: Linked buckets, throughput
    unit: Bps
    queries:
      - expr: sum by (bucket) (rate(openlake_remote_uploaded_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}} uploaded"
      - expr: sum by (bucket) (rate(openlake_remote_downloaded_bytes_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}} fetched"
  - title: Linked buckets, hits, misses and requests to the remote
    unit: reqps
    queries:
      - expr: sum by (bucket) (rate(openlake_remote_hits_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}} hits"
      - expr: sum by (bucket) (rate(openlake_remote_misses_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}} misses"
      - expr: sum by (bucket, outcome) (rate(openlake_remote_requests_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{bucket}} {{outcome}}"
  - title: Data plane memory, fraction of budget
    unit: percentunit
    queries:
      - expr: |
          sum by (node_name) (openlake_memory_bytes{namespace="$namespace", openlake_cluster="$cluster"})
            / sum by (node_name) (openlake_memory_limit_bytes{namespace="$namespace", openlake_cluster="$cluster"})
        legend: "{{node_name}}"
  - title: CPU usage (cores)
    unit: short
    queries:
      - expr: sum by (node_name) (rate(openlake_cpu_seconds_total{namespace="$namespace", openlake_cluster="$cluster"}[$__rate_interval]))
        legend: "{{node_name}}"
