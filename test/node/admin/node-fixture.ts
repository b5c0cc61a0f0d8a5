/** A node's state by hand: what the admin API shows is decided by the test. */
import type { NodeState } from '../../../node/admin/node-state.ts';
import type { BucketUsage, EngineStatus } from '../../../node/engine/addon.ts';
import { sampleConfig } from '../config/sample-config.ts';

export const TOKEN = sampleConfig().secrets.admin_token;

/** Node 0 of four with all links up and its one drive healthy. */
export function healthyStatus(): EngineStatus {
  return {
    engineKind: 'uring',
    engineReason: 'io_uring works here',
    direct: { requests: [{ name: 'read', value: 3 }], sentBytes: 4096, receivedBytes: 0, handovers: 1 },
    rdma: {
      loaded: true,
      reason: 'libfabric 1.17 with mlx5_0',
      devices: [{ provider: 'verbs;ofi_rxm', name: 'mlx5_0', endpoints: 2 }],
      requests: [
        { name: 'moved', value: 5 },
        { name: 'declined', value: 1 },
      ],
      pinnedBytes: 75_497_472,
      registrations: 2,
      writtenBytes: 4096,
      readBytes: 0,
      reasons: [{ name: 'no route', value: 1 }],
    },
    cores: 2,
    liveCores: 2,
    boot: 1_700_000_000,
    loaded: true,
    connections: 3,
    connectionsTotal: 10,
    abortedResponses: [{ name: 'unavailable', value: 2 }],
    offloadedDigestBytes: 0,
    controlWaiting: 0,
    controlRefused: 0,
    spares: [],
    rebalance: [],
    drives: [
      {
        index: 0,
        path: '/data/p0-0/d0',
        set: 0,
        slot: 0,
        core: 0,
        state: 'Healthy',
        reason: '',
        warnings: [],
        generation: 1,
        durabilityClass: 'flush',
        healState: 'whole',
        healReason: '',
        healUnrecoverable: [],
        lifecycleBucket: '',
        lifecycleReason: '',
        counters: [
          { name: 'keys', value: 5 },
          { name: 'capacity_bytes', value: 1000 },
          { name: 'used_bytes', value: 100 },
          { name: 'reads', value: 7 },
          { name: 'read_bytes', value: 28_672 },
          { name: 'memory_limit_index_bytes', value: 64_000 },
          { name: 'memory_rows_bytes', value: 500 },
          { name: 'memory_filters_bytes', value: 60 },
          { name: 'memory_cache_bytes', value: 7000 },
          { name: 'memory_log_bytes', value: 8 },
        ],
      },
    ],
    peers: [1, 2, 3].map((node) => ({
      node,
      connected: true,
      encrypted: false,
      reason: '',
      roundTripUs: 150,
      rdmaReceivedBytes: 0,
      rdmaSentBytes: 0,
      rdmaDeliveredBytes: 0,
      rdmaFailures: 0,
    })),
    transfers: [{ flow: 'peer', path: 'tcp', reason: 'memory', bytes: 2 ** 30 }],
    port: { windowBytes: 2 ** 21, inFlightBytes: 0, grants: [{ urgency: 'read', bytes: 2 ** 30, waited: 7, waitSeconds: 0.25 }] },
    operations: [{ name: 'GetObject', requests: 4, errors: 1, requestBytes: 0, responseBytes: 4096, microseconds: 2_000_000 }],
    latencies: { boundsUs: [100, 250], operations: [{ operation: 'GetObject', buckets: [1, 2, 1], microseconds: 2_000_000, slow: 1 }] },
    slotCalls: { read: 6, write: 7, other: 8 },
    degradedReads: { hedged: 1, failed: 2, repairs: 3, damagedBlocks: 4, reconstructedBlocks: 5 },
    work: { allocations: 900, submissions: 80, ringEnters: 70, registeredBytes: 8192, zeroCopyBytes: 65536, zeroCopyFallbacks: 3 },
    memory: [
      { name: 'buffers', value: 4096 },
      { name: 'kept', value: 8192 },
    ],
  };
}

/** Of a bucket without older versions or uploads. */
export function sampleUsage(name: string, objects: number, bytes: number): BucketUsage {
  return { name, objects, bytes, noncurrentVersions: 0, noncurrentVersionBytes: 0, uploadParts: 0, uploadBytes: 0 };
}

/** State that a test may override in part. */
export function nodeState(overrides: Partial<NodeState> = {}): NodeState {
  return {
    version: '1.2.3',
    config: () => sampleConfig(),
    configState: () => ({ hash: 'abc', restartKeys: ['io.cores'], refusal: '' }),
    s3Tls: () => undefined,
    readiness: () => ({ ready: true, reason: '' }),
    isBootstrapped: () => true,
    uptimeSeconds: () => 12.5,
    status: async () => healthyStatus(),
    clusterLoad: async () => ({ periodSeconds: 10, missingNodes: 0, users: [], buckets: [] }),
    recentTransfers: () => [{ flow: 'peer', path: 'tcp', reason: 'memory', bytes: 2 ** 20 }],
    memory: () => ({
      allocatedBytes: 30_000,
      allocatorResidentBytes: 32_768,
      mallocBytes: 12_288,
      stackBytes: 20_480,
      javascriptBytes: 8192,
    }),
    usage: async () => ({ buckets: [{ ...sampleUsage('photos', 3, 500), maxObjects: 10, maxBytes: 1000 }], missingSets: 0 }),
    samples: () => [{ metric: 'controlRequests', labels: { operation: 'ListBuckets', status: '200' }, value: 2 }],
    acceptRollbacks: () => undefined,
    drain: () => undefined,
    ...overrides,
  };
}
