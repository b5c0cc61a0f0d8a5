/**
 * Every metric that a node exports. `npm run generate` writes them into docs/reference/metrics.md.
 *
 * Names follow the Prometheus conventions: base units, the unit last, `_total` for counters.
 */

export type MetricDefinition = {
  readonly name: string;
  readonly kind: 'counter' | 'gauge' | 'histogram';
  readonly labels: readonly string[];
  readonly help: string;
};

const define =
  (kind: MetricDefinition['kind']) =>
  (name: string, labels: readonly string[], help: string): MetricDefinition => ({ name, kind, labels, help });
const [counter, gauge, histogram] = [define('counter'), define('gauge'), define('histogram')];

export const metricDefinitions = {
  info: gauge('openlake_info', ['version', 'engine', 'node'], 'Always 1. The labels identify the version, the I/O engine and the node.'),
  clock: gauge('openlake_clock_seconds', [], "The node's clock, in Unix time. Nodes reject timestamps more than 5 s ahead."),
  ready: gauge('openlake_ready', [], '1 if the S3 port is serving clients.'),
  cores: gauge('openlake_data_cores', ['state'], 'Data plane threads, by state: configured, live.'),
  residentBytes: gauge('openlake_resident_memory_bytes', [], 'Resident memory of the process.'),
  anonymousBytes: gauge('openlake_anonymous_memory_bytes', [], 'Anonymous resident memory of the process (RssAnon). Linux only.'),
  memory: gauge(
    'openlake_memory_bytes',
    ['part'],
    'Data plane memory, by part: buffers (in use), kept (pooled buffers), index, cache, drives (the rest).',
  ),
  processMemory: gauge(
    'openlake_process_memory_bytes',
    ['scope', 'part'],
    'Resident memory of the process, by scope (data_plane, runtime) and part. `io.memory_bytes` limits data_plane. Linux only.',
  ),
  memoryLimit: gauge('openlake_memory_limit_bytes', [], 'Memory budget of the data plane, `io.memory_bytes`.'),
  heapBytes: gauge('openlake_javascript_heap_bytes', [], 'Used heap of the control plane.'),
  heapTotalBytes: gauge('openlake_javascript_heap_total_bytes', [], 'Reserved heap of the control plane.'),
  cpuSeconds: counter('openlake_cpu_seconds_total', ['mode'], 'CPU time of the process, by mode: user, system.'),
  allocations: counter('openlake_allocations_total', [], 'Heap allocations of the data plane threads.'),
  ioSubmissions: counter('openlake_io_submissions_total', [], 'File and socket operations submitted to the I/O engine.'),
  ringEnters: counter('openlake_io_uring_enters_total', [], '`io_uring_enter` system calls. 0 with the poll engine.'),
  offloadedDigestBytes: counter(
    'openlake_offloaded_digest_bytes_total',
    [],
    'Bytes of large uploads whose MD5 or SHA-256 was computed by an idle core instead of the core that received them.',
  ),
  registeredBytes: counter('openlake_io_registered_bytes_total', [], 'Bytes read from and written to drives through registered buffers.'),
  zeroCopyBytes: counter('openlake_io_zero_copy_bytes_total', [], 'Bytes sent to clients and peers without a copy.'),
  zeroCopyFallbacks: counter('openlake_io_zero_copy_fallbacks_total', [], 'Zero-copy sends that the kernel copied or refused.'),
  directRequests: counter(
    'openlake_direct_requests_total',
    ['outcome'],
    'Shard requests of direct transfers, by outcome: read, written, denied, failed.',
  ),
  directTransfer: counter(
    'openlake_direct_transfer_bytes_total',
    ['direction'],
    'Shard bytes of direct transfers, by direction: sent, received.',
  ),
  directHandovers: counter('openlake_direct_handovers_total', [], 'Connections that moved to a core with fewer direct transfers.'),
  connections: gauge('openlake_s3_connections', [], 'Open connections on the S3 port.'),
  connectionsTotal: counter('openlake_s3_connections_total', [], 'Connections accepted on the S3 port.'),
  requests: counter('openlake_s3_requests_total', ['operation'], 'S3 requests.'),
  requestErrors: counter('openlake_s3_request_errors_total', ['operation'], 'S3 requests that failed with a 5xx status.'),
  requestSeconds: counter('openlake_s3_request_seconds_total', ['operation'], 'Time spent serving S3 requests.'),
  requestBytes: counter('openlake_s3_request_bytes_total', ['operation'], 'Bytes received in request bodies (upload throughput).'),
  responseBytes: counter('openlake_s3_response_bytes_total', ['operation'], 'Bytes sent in response bodies (download throughput).'),
  requestLatency: histogram(
    'openlake_s3_request_duration_seconds',
    ['operation'],
    'Latency of S3 requests, from the request headers to the last byte of the response.',
  ),
  slowRequests: counter(
    'openlake_s3_slow_requests_total',
    ['operation'],
    'S3 requests that waited for the node longer than `log.slow_request_ms`. Some are logged.',
  ),
  abortedResponses: counter(
    'openlake_s3_aborted_responses_total',
    ['cause'],
    'Responses that ended in mid-body: `client_closed`, `client_slow`, `overwritten`, `unavailable`, `memory` or `internal`. Some are logged.',
  ),
  slotCalls: counter(
    'openlake_slot_calls_total',
    ['kind'],
    'Calls that the node sent to slots, its own too: `read` for keys and their bytes, `write`, and `other` for listings, healing and moves.',
  ),
  hedgedReads: counter('openlake_hedged_reads_total', [], 'Reads sent to another drive because the first exceeded the hedge delay.'),
  failedDriveReads: counter('openlake_failed_drive_reads_total', [], 'Reads for which a drive returned an error or was unreachable.'),
  readRepairs: counter('openlake_read_repairs_total', [], 'Reads that first had to resolve a version whose commit was in doubt.'),
  damagedBlocksRead: counter('openlake_damaged_blocks_read_total', [], 'Blocks that a read found unreadable or with a wrong checksum.'),
  reconstructedBlocks: counter('openlake_reconstructed_blocks_total', [], 'Blocks that degraded reads reconstructed. Excludes healing.'),
  transferBytes: counter(
    'openlake_transfer_bytes_total',
    ['flow', 'path', 'reason'],
    'Bulk bytes by flow (client, delivery, peer) and [path](../operating/data-paths.md). `reason` is empty on a fast path.',
  ),
  rdmaRequests: counter(
    'openlake_rdma_requests_total',
    ['outcome'],
    'S3 requests with a client memory region, by outcome: moved (by RDMA), declined, failed.',
  ),
  rdmaTransfer: counter('openlake_rdma_transfer_bytes_total', ['direction'], 'Bytes written to and read from client memory.'),
  rdmaEndpoints: gauge('openlake_rdma_endpoints', ['device', 'provider'], 'Open RDMA endpoints to clients. 0 for an idle NIC.'),
  rdmaPinned: gauge('openlake_rdma_pinned_bytes', [], 'Memory pinned for RDMA NICs: endpoints (estimated) and registered buffers.'),
  rdmaRegistrations: counter('openlake_rdma_registrations_total', [], 'Buffers registered with RDMA NICs.'),
  controlRequests: counter('openlake_control_requests_total', ['operation', 'status'], 'Requests served by the control plane.'),
  controlSeconds: counter('openlake_control_request_seconds_total', ['operation'], 'Time that requests spent in the control plane.'),
  controlWaiting: gauge('openlake_control_requests_waiting', [], 'Requests waiting for the control plane.'),
  controlRefused: counter(
    'openlake_control_requests_refused_total',
    [],
    'Requests rejected with SlowDown because the control plane was overloaded or unresponsive.',
  ),
  userRequests: counter(
    'openlake_user_requests_total',
    ['user'],
    'S3 requests of the [busiest users](../operating/monitoring.md#load-by-user-and-bucket), including refusals. Each key of a batch counts.',
  ),
  userTransfer: counter('openlake_user_transfer_bytes_total', ['user', 'direction'], 'Object bytes of a user, by direction: read, write.'),
  userRefusals: counter('openlake_user_refusals_total', ['user'], "A user's requests that got SlowDown, from a rate limit or overload."),
  bucketRequests: counter('openlake_bucket_requests_total', ['bucket'], 'S3 requests to the busiest buckets, counted as for users.'),
  bucketTransfer: counter(
    'openlake_bucket_transfer_bytes_total',
    ['bucket', 'direction'],
    'Object bytes between clients and a bucket, by direction: read, write.',
  ),
  bucketRefusals: counter('openlake_bucket_refusals_total', ['bucket'], 'Requests to a bucket that got SlowDown.'),
  bucketObjects: gauge(
    'openlake_bucket_objects',
    ['bucket', 'kind'],
    'Objects in a bucket, by kind: current, older (noncurrent versions). Cluster-wide; one node exports it.',
  ),
  bucketBytes: gauge(
    'openlake_bucket_bytes',
    ['bucket', 'kind'],
    'Logical size of a bucket, by kind: current, older (noncurrent versions), upload (incomplete uploads).',
  ),
  bucketQuotaObjects: gauge('openlake_bucket_quota_objects', ['bucket'], 'Object quota, including noncurrent versions. Absent if not set.'),
  bucketQuotaBytes: gauge('openlake_bucket_quota_bytes', ['bucket'], 'Size quota, including all kinds of bytes. Absent if not set.'),
  cacheMaxBytes: gauge('openlake_cache_max_bytes', ['bucket'], 'Size limit of a cache bucket. Cluster-wide; one node exports it.'),
  cacheUnavailableDrives: gauge(
    'openlake_cache_unavailable_drives',
    ['bucket'],
    'Drives that did not report their part of a cache bucket. Cluster-wide; one node exports it.',
  ),
  cacheObjects: gauge('openlake_cache_objects', ['bucket'], "Objects of a cache bucket on this node's drives."),
  cacheBytes: gauge('openlake_cache_bytes', ['bucket'], "Bytes of a cache bucket on this node's drives."),
  cacheHits: counter('openlake_cache_hits_total', ['bucket'], "GETs that found their object on this node's drives."),
  cacheMisses: counter('openlake_cache_misses_total', ['bucket'], "GETs that did not find their object on this node's drives."),
  cacheLookupHits: counter('openlake_cache_lookup_hits_total', ['bucket'], 'Keys that HEAD or `exists` found.'),
  cacheLookupMisses: counter('openlake_cache_lookup_misses_total', ['bucket'], 'Keys that HEAD or `exists` did not find.'),
  cacheMemoryHits: counter('openlake_cache_memory_hits_total', ['bucket'], 'Reads of a cache bucket that were served from memory.'),
  cacheEvictions: counter('openlake_cache_evictions_total', ['bucket'], 'Objects evicted for space, for their age, or for durable data.'),
  cacheEvictionAge: counter('openlake_cache_eviction_age_seconds_total', ['bucket'], 'Sum of the ages of objects at their eviction.'),
  cacheDeclined: counter(
    'openlake_cache_declined_total',
    ['bucket'],
    'Writes that were acknowledged but not stored, such as for lack of space or over `io.cache_bytes_per_day`.',
  ),
  cacheReadBytes: counter('openlake_cache_read_bytes_total', ['bucket'], "Bytes of a cache bucket that this node's drives served."),
  cacheWrittenBytes: counter('openlake_cache_written_bytes_total', ['bucket'], "Bytes of a cache bucket that this node's drives stored."),
  remoteState: gauge(
    'openlake_remote_state',
    ['bucket', 'state'],
    "1 for the current state of a linked bucket. The link's leader exports it.",
  ),
  remotePendingObjects: gauge('openlake_remote_pending_objects', ['bucket'], 'Writes and deletes that await their upload. Leader only.'),
  remotePendingBytes: gauge('openlake_remote_pending_bytes', ['bucket'], 'Bytes that await their upload. Leader only.'),
  remoteLag: gauge('openlake_remote_lag_seconds', ['bucket'], 'Age of the recovery point; 0 if nothing is pending. Leader only.'),
  remoteStuckKeys: gauge('openlake_remote_stuck_keys', ['bucket'], 'Keys that cannot be uploaded. Leader only.'),
  remoteDifferentKeys: gauge(
    'openlake_remote_different_keys',
    ['bucket'],
    'Differences that the last verification or held import found. Leader only.',
  ),
  remoteUnreadableKeys: gauge('openlake_remote_unreadable_keys', ['bucket'], 'Keys that cannot be read from the remote. Leader only.'),
  remoteVerified: gauge(
    'openlake_remote_verified_timestamp_seconds',
    ['bucket'],
    'Unix time of the last complete verification, or of the link if there is none. Only the leader of a link that uploads exports it.',
  ),
  remoteHits: counter('openlake_remote_hits_total', ['bucket'], 'GETs of a linked bucket that did not need the remote.'),
  remoteMisses: counter('openlake_remote_misses_total', ['bucket'], 'GETs of a linked bucket that needed the remote.'),
  remoteEvictions: counter('openlake_remote_evictions_total', ['bucket'], 'Objects that this node evicted from a linked bucket.'),
  remoteUploadedObjects: counter('openlake_remote_uploaded_objects_total', ['bucket'], 'Objects uploaded to the remote.'),
  remoteUploadedBytes: counter('openlake_remote_uploaded_bytes_total', ['bucket'], 'Bytes uploaded to the remote.'),
  remoteDownloadedBytes: counter('openlake_remote_downloaded_bytes_total', ['bucket'], 'Bytes downloaded from the remote.'),
  remoteRequests: counter(
    'openlake_remote_requests_total',
    ['bucket', 'outcome'],
    'Requests to the remote, by outcome: succeeded (also 404 and 412), throttled, failed.',
  ),
  driveState: gauge('openlake_drive_healthy', ['drive', 'set', 'slot'], '1 if the drive is serving without faults.'),
  driveRebuild: gauge('openlake_drive_rebuild_segments_left', ['drive'], 'Log segments that an index rebuild has yet to read.'),
  driveFull: gauge('openlake_drive_full', ['drive'], '1 if the drive rejects new data until some is deleted.'),
  driveBytes: gauge(
    'openlake_drive_bytes',
    ['drive', 'kind'],
    'Space of a drive, by kind: capacity, used, borrowed (free space that cache buckets use).',
  ),
  driveKeys: gauge('openlake_drive_keys', ['drive'], 'Keys in the index of a drive.'),
  driveMemory: gauge(
    'openlake_drive_memory_bytes',
    ['drive', 'part'],
    'Memory of a drive, by part: the index (rows, unwritten, filters, fences, blocks), cache, log, staging, backlog.',
  ),
  driveMemoryLimit: gauge('openlake_drive_memory_limit_bytes', ['drive', 'pool'], 'Memory budget of a drive, by pool: index, cache.'),
  driveOperations: counter(
    'openlake_drive_operations_total',
    ['drive', 'kind'],
    'Drive events, by kind: reads, writes, flushes, batches, records, errors, cache_hits, corrupt_blocks, failed_discards and others.',
  ),
  driveTransfer: counter('openlake_drive_transfer_bytes_total', ['drive', 'direction'], 'Bytes read from and written to a drive.'),
  driveDiscarded: counter('openlake_drive_discarded_bytes_total', ['drive'], 'Bytes of free space that a drive has discarded.'),
  driveDiscardPending: gauge('openlake_drive_discard_pending_bytes', ['drive'], 'Upper bound on the free space that awaits its discard.'),
  driveLatency: histogram(
    'openlake_drive_latency_seconds',
    ['drive', 'operation'],
    'Device latency, by operation: read, write (durable), flush.',
  ),
  driveWear: gauge(
    'openlake_drive_wear_ratio',
    ['drive'],
    'Fraction of the rated endurance used when the drive was opened, if the device reports it.',
  ),
  redundancy: gauge(
    'openlake_drive_redundancy_state',
    ['drive', 'state'],
    '1 for the current state of a drive: redundant, blank (awaiting adoption), backfilling or healing.',
  ),
  healObjects: counter('openlake_heal_objects_total', ['drive'], 'Shards written by healing.'),
  healBytes: counter('openlake_heal_bytes_total', ['drive'], 'Bytes written by healing.'),
  healFailures: counter('openlake_heal_failures_total', ['drive'], 'Failed attempts to heal an object. They are retried.'),
  healObjectsLeft: gauge('openlake_heal_left_objects', ['drive'], 'Estimated objects remaining in the current healing pass.'),
  healBytesLeft: gauge('openlake_heal_left_bytes', ['drive'], 'Estimated bytes remaining in the current healing pass.'),
  healSecondsLeft: gauge('openlake_heal_left_seconds', ['drive'], 'Estimated time until the backfill ends. 0 if there is no estimate.'),
  healThrottled: gauge('openlake_heal_throttled', ['drive'], '1 while the backfill runs below full speed because of clients.'),
  healWaiting: gauge(
    'openlake_heal_waiting_keys',
    ['drive', 'kind'],
    'Keys queued for healing, by kind: hints (writes missed while the drive was unavailable), damaged.',
  ),
  healUnrecoverable: gauge(
    'openlake_heal_unrecoverable_objects',
    ['drive'],
    'Objects with too few intact shards to be reconstructed. GET /v1/heal lists them.',
  ),
  healShards: gauge(
    'openlake_heal_shards',
    ['drive', 'kind'],
    'Intact shards of the least redundant object in the last pass (least), and of a fully redundant one (all).',
  ),
  lifecycleRemoved: counter(
    'openlake_lifecycle_removed_total',
    ['drive', 'kind'],
    'Removals by lifecycle rules in the set that the drive leads, by kind: objects, versions, markers, uploads.',
  ),
  lifecycleFailures: counter(
    'openlake_lifecycle_failures_total',
    ['drive'],
    'Failed removals by lifecycle rules. They are retried; GET /v1/lifecycle has the reason.',
  ),
  lifecyclePasses: counter('openlake_lifecycle_passes_total', ['drive'], 'Scans of buckets that have lifecycle rules.'),
  lifecycleEnded: gauge(
    'openlake_lifecycle_last_pass_timestamp_seconds',
    ['drive'],
    'End of the last lifecycle scan, in Unix time. 0 if none has run since the start.',
  ),
  hintsHeld: gauge('openlake_hints_held', [], 'Hints that this node holds: keys whose writes the drives of other nodes missed.'),
  scrubObjects: counter('openlake_scrub_objects_total', ['drive'], 'Shards verified by the scrub.'),
  scrubBytes: counter('openlake_scrub_bytes_total', ['drive'], 'Bytes read by the scrub.'),
  scrubDamaged: counter('openlake_scrub_damaged_blocks_total', ['drive'], 'Damaged blocks found by the scrub.'),
  scrubDifferences: counter('openlake_scrub_differences_total', ['drive'], 'Key ranges in which the drives of a set differed.'),
  scrubPasses: counter('openlake_scrub_passes_total', ['drive'], 'Completed scrub passes over a drive.'),
  scrubDue: gauge(
    'openlake_scrub_due_timestamp_seconds',
    ['drive'],
    'When the next scrub is due, in Unix time. In the past while a scrub runs.',
  ),
  peerConnected: gauge('openlake_peer_connected', ['peer'], '1 if the connection to the peer is up.'),
  peerEncrypted: gauge('openlake_peer_encrypted', ['peer'], '1 if the connection to the peer uses mTLS.'),
  peerRoundTripSeconds: gauge('openlake_peer_round_trip_seconds', ['peer'], 'Round-trip time to the peer, while it is connected.'),
  memberSlow: gauge(
    'openlake_member_slow',
    ['peer', 'cause', 'drive'],
    '1 while the member `peer`, which may be this node, is [slow](../operating/troubleshooting.md#a-member-is-slow); otherwise absent. By cause: node, link, drive.',
  ),
  receiveWindow: gauge('openlake_peer_receive_window_bytes', [], 'Receive window: bytes that peers may have in flight to this node.'),
  inFlightBytes: gauge('openlake_peer_in_flight_bytes', [], 'Granted bytes in flight to this node.'),
  grantedBytes: counter('openlake_peer_granted_bytes_total', ['urgency'], 'Bytes granted to peers, by urgency: read, upload, healing.'),
  delayedGrants: counter('openlake_peer_delayed_grants_total', ['urgency'], 'Grants delayed because the receive window was full.'),
  grantWaitSeconds: counter('openlake_peer_grant_wait_seconds_total', ['urgency'], 'Time that delayed grants waited.'),
  peerRdmaBytes: counter(
    'openlake_peer_rdma_bytes_total',
    ['peer', 'direction'],
    "Bytes transferred by RDMA: sent (requests), received (responses), delivered (from the peer to this node's clients).",
  ),
  peerRdmaFailures: counter('openlake_peer_rdma_failures_total', ['peer'], 'RDMA transfers that fell back to TCP.'),
  s3CertificateEnd: gauge(
    'openlake_s3_certificate_not_after_seconds',
    [],
    'Expiry of the S3 server certificate, in Unix time. Absent without TLS.',
  ),
  peerCertificateEnd: gauge(
    'openlake_peer_certificate_not_after_seconds',
    [],
    "Expiry of the node's mTLS certificate, in Unix time. Absent without mTLS.",
  ),
  rebalanceMoved: gauge(
    'openlake_rebalance_moved_bytes',
    ['set'],
    'Bytes that the set has handed off in the current moves. Reported by the node that leads it.',
  ),
  rebalancePlanned: gauge('openlake_rebalance_planned_bytes', ['set'], 'Estimated bytes that the current moves take from the set in all.'),
  rebalanceStuck: gauge(
    'openlake_rebalance_stuck_objects',
    ['set'],
    'Objects that hold up the move because they cannot be read, up to 100.',
  ),
  rebalanceWaiting: gauge(
    'openlake_rebalance_waiting',
    ['set', 'reason'],
    "1 while the set's mover waits: Paused, WaitingForNodes, TargetFull, TargetDegraded, SourceUnavailable or Stuck.",
  ),
  rebalanceSeals: counter('openlake_rebalance_seals_total', ['set'], 'Ranges of keys that were sealed for their handoff.'),
  rebalanceLiftedSeals: counter(
    'openlake_rebalance_lifted_seals_total',
    ['set'],
    'Seals that ended without a handoff. Their range is retried.',
  ),
  rebalanceSealed: counter('openlake_rebalance_sealed_seconds_total', ['set'], 'Time during which requests for a sealed range waited.'),
  replaced: gauge('openlake_replaced', [], '1 if the member was given to another machine, so that this one serves nothing.'),
  spareDrives: gauge('openlake_spare_drives', ['state'], 'Spare drives of the node, by state: `available` or `unusable`.'),
  configRefused: gauge(
    'openlake_config_refused',
    [],
    '1 if the latest configuration or certificates were rejected and the node uses the last valid ones.',
  ),
};

export type MetricKey = keyof typeof metricDefinitions;

/** The name that a metric was released with, and the label values that differ under that name. */
export type MetricAlias = { readonly name: string; readonly values?: Readonly<Record<string, string>> };

/** Renamed metrics are exported under both names, so that existing dashboards and alerts keep working. */
export const metricAliases: { readonly [Key in MetricKey]?: MetricAlias } = {
  redundancy: { name: 'openlake_drive_heal_state', values: { redundant: 'whole', backfilling: 'dirty' } },
  healUnrecoverable: { name: 'openlake_heal_irreparable_objects' },
  receiveWindow: { name: 'openlake_port_window_bytes' },
  inFlightBytes: { name: 'openlake_port_under_way_bytes' },
  grantedBytes: { name: 'openlake_port_turn_bytes_total' },
  delayedGrants: { name: 'openlake_port_turns_waited_total' },
  grantWaitSeconds: { name: 'openlake_port_wait_seconds_total' },
};

/** One value of a metric. `series` selects a part of a histogram. */
export type Sample = {
  readonly metric: MetricKey;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
  readonly series?: 'bucket' | 'sum' | 'count';
};
