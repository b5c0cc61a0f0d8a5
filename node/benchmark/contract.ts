/**
 * What the command and the nodes exchange on the admin port during a benchmark. The routes are not part of the admin API.
 *
 *     GET  /bench             the node's Profile
 *     POST /bench/open        takes the node for a run, and creates the bucket if asked to
 *     POST /bench/generator   starts a new load generator, and responds once it is ready
 *     POST /bench/step        schedules a Step
 *     POST /bench/state       the RunState
 *     POST /bench/result      the StepResult, once the state is `done`
 *     POST /bench/close       stops the load, and deletes objects in the background
 *
 * Every POST may be repeated, and renews the run's lease.
 */
import { Type } from 'typebox';
import type { SlowMember } from '../text/slow-member.ts';

export const BENCH_ROUTE = '/bench';
/** Both sides must have the same. So an addition is an optional field instead. */
export const PROTOCOL = 1;
/** The command of 0.6.0 skips these unless every node lists them. */
export const ADDED_WORKLOADS: readonly string[] = ['shared', 'list'];
/** A node that has heard nothing of a run for this long stops its load and cleans up. */
export const LEASE_MS = 15_000;

/** Those of the client library. */
export const TRANSPORTS = ['http', 'direct', 'verbs', 'tcp', 'shm'] as const;
export type Transport = (typeof TRANSPORTS)[number];

export const SMALL_BYTES = 4096;
/** The range and part size of the client library. */
export const LARGE_BYTES = 12 * 2 ** 20;
/** The largest batch of the client library. */
export const BATCH_KEYS = 256;

export const MAX_STREAMS = 4096;
export const MAX_THREADS = 256;
export const MAX_OBJECTS = 1e9;
export const MAX_STEP_MS = 86_400_000;

const RunId = Type.String({ pattern: '^[0-9a-f]{12}$' });

/** A node derives the name, so that no request can make it write to or delete another bucket. */
export function bucketOf(run: string): string {
  return `openlake-bench-${run}`;
}

export const Step = Type.Object({
  /** Increases within a run. */
  number: Type.Integer({ minimum: 1 }),
  work: Type.Enum(['get', 'batch', 'read', 'ranges', 'list', 'write', 'checkpoint']),
  /** Decides the size of the objects, and their prefix. Only that of `shared` is the same on all nodes. */
  data: Type.Enum(['small', 'large', 'checkpoint', 'shared']),
  transport: Type.Enum(TRANSPORTS),
  /** The S3 addresses to connect to. */
  endpoints: Type.Array(Type.String({ maxLength: 64 }), { minItems: 1, maxItems: 256 }),
  /** The certificates of all nodes; none without TLS. */
  certificateDigests: Type.Array(Type.String({ pattern: '^[0-9a-f]{64}$' }), { maxItems: 256 }),
  /** How many objects or parts to write at most, or to read from. */
  objects: Type.Integer({ minimum: 1, maximum: MAX_OBJECTS }),
  streams: Type.Integer({ minimum: 1, maximum: MAX_STREAMS }),
  threads: Type.Integer({ minimum: 1, maximum: MAX_THREADS }),
  /** On the node's clock. */
  startMs: Type.Number({ minimum: 0 }),
  warmUpMs: Type.Number({ minimum: 0, maximum: 60_000 }),
  durationMs: Type.Number({ minimum: 1, maximum: MAX_STEP_MS }),
});
export type Step = Type.Static<typeof Step>;

export const REQUESTS = {
  open: Type.Object({ run: RunId, createsBucket: Type.Boolean() }),
  generator: Type.Object({ run: RunId }),
  step: Type.Object({ run: RunId, step: Step }),
  state: Type.Object({ run: RunId }),
  result: Type.Object({ run: RunId }),
  /** Without `removesBucket`, a node deletes only the objects that it wrote. */
  close: Type.Object({ run: RunId, removesBucket: Type.Boolean() }),
};
export type Requests = { readonly [Action in keyof typeof REQUESTS]: Type.Static<(typeof REQUESTS)[Action]> };

export type DriveProfile = {
  readonly index: number;
  readonly path: string;
  /** It serves, and has nothing to heal. */
  readonly isHealthy: boolean;
  readonly capacityBytes: number;
  readonly usedBytes: number;
  /** The bytes that it stores for each byte of an average object. */
  readonly share: number;
  /** On how many drives of its set one request works at once. */
  readonly shards?: { readonly read: number; readonly written: number };
  /** Of a directory. Drives on one machine share a filesystem if its `device` is the same. */
  readonly filesystem?: { readonly device: number; readonly freeBytes: number };
};

export type Profile = {
  readonly protocol: number;
  /** Those of `ADDED_WORKLOADS` that it can generate. */
  readonly addedWorkloads?: readonly string[];
  readonly id: number;
  readonly name: string;
  readonly cluster: string;
  readonly version: string;
  readonly wallMs: number;
  readonly endpoint: string;
  /** SHA-256 of its S3 certificate; absent without TLS. */
  readonly certificateDigest?: string;
  /** The same for nodes that share a kernel. */
  readonly machine: string;
  readonly cpus: number;
  /** Data plane threads. */
  readonly cores: number;
  readonly ioEngine: string;
  readonly maxConnections: number;
  /** The most that its load generator may use. */
  readonly generatorMemoryBytes: number;
  /** Absent if its container or service has none. */
  readonly memoryLimitBytes?: number;
  /** Why it cannot use RDMA NICs; absent if it can. */
  readonly withoutRdma?: string;
  /** The interface of its address, if that has a known speed. */
  readonly nic?: { readonly name: string; readonly bytesPerSecond: number };
  readonly isRebalancing: boolean;
  readonly drives: readonly DriveProfile[];
};

export type RunState = {
  readonly phase: 'idle' | 'running' | 'done' | 'failed' | 'cleaning' | 'closed';
  /** Objects or parts that the step has stored. */
  readonly written: number;
  /** Why the step or the cleanup failed. */
  readonly problem: string;
};

/** The upper bound of each latency bucket that has requests, in microseconds, and their number. */
export type Latencies = readonly (readonly [boundUs: number, count: number])[];

/** What a load generator measured. */
export type LoadFigures = {
  readonly requests: number;
  readonly listedKeys?: number;
  readonly elapsedMs: number;
  readonly lateMs: number;
  readonly errors: number;
  readonly retries: number;
  readonly failures: readonly string[];
  readonly latencies: Latencies;
  /** By the index in the step's endpoints. */
  readonly served: readonly { readonly index: number; readonly requests: number; readonly meanUs: number }[];
  readonly fallbackShare: number;
  readonly fallbackReason: string;
  readonly written: number;
  readonly cpuSeconds: number;
};

export type DriveUsage = {
  readonly index: number;
  /** Device reads and durable writes, and the sum of their latencies. */
  readonly operations: number;
  readonly seconds: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
};

export type CoreUsage = {
  readonly cpuSeconds: number;
  /** For how long its thread was runnable without a CPU. */
  readonly cpuWaitSeconds?: number;
  /** The indexes of the drives that it owns. */
  readonly drives: readonly number[];
};

export type ThreadUsage = {
  /** Of the JavaScript thread. */
  readonly controlCpuSeconds: number;
  /** The data plane threads in order. */
  readonly cores: readonly CoreUsage[];
};

/** What a storage node and its machine used in the measured time. */
export type Usage = {
  readonly cpuSeconds: number;
  /** Absent on other systems than Linux. */
  readonly threads?: ThreadUsage;
  /** Of all the machine's CPUs. */
  readonly machineBusyShare: number;
  /** Of the periods of its CPU limit. */
  readonly throttledShare: number;
  /** On the interface of its address, in the busier direction. */
  readonly nicBytes: number;
  readonly drives: readonly DriveUsage[];
  /** The mean round trip of its requests to each peer. */
  readonly peers: readonly { readonly id: number; readonly roundTripUs: number }[];
  /** Those that requests avoided at the end. */
  readonly slowMembers?: readonly SlowMember[];
};

export type StepResult = { readonly load: LoadFigures; readonly usage: Usage };

export type Replies = {
  readonly open: RunState;
  readonly generator: RunState;
  readonly step: RunState;
  readonly state: RunState;
  readonly result: StepResult;
  readonly close: RunState;
};
