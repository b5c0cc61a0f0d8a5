/** Fits a benchmark to a cluster: how much data its drives can take, and how much load the memory of its nodes allows. Pure. */

import { formatSize } from '../text/size.ts';
import { LARGE_BYTES, type Profile, SMALL_BYTES, type Transport } from './contract.ts';
import { type BenchmarkOptions, isLarge, type Workload } from './options.ts';

const MIB = 2 ** 20;

/** The capacity alert fires at this share of a drive. */
const FULLEST_SHARE = 0.85;
/** Of the free space of a filesystem, which may hold more than drives. */
const FILESYSTEM_SHARE = 0.5;
/** Keys do not spread evenly over the erasure sets, and space is allocated in segments. */
const SPACE_MARGIN = 1.25;
/** With its metadata, on up to 16 drives. */
const STORED_SMALL_BYTES = 4 * SMALL_BYTES;

const DEFAULT = { objects: 100_000, parts: Math.floor((16 * 1024 * MIB) / LARGE_BYTES) } as const;
/** One stream writes the shared object. About 1 GiB takes it seconds. */
const MAX_SHARED_PARTS = 85;
/** Less data would measure nothing. */
const MIN = { objects: 1000, parts: 4 } as const;

/** The memory of a load generator: Node.js with the data of a write; a buffer and an RDMA slot for each stream; a connection with TLS. */
export const GENERATOR = { baseBytes: 128 * MIB, streamBytes: 28 * MIB, connectionBytes: 0.625 * MIB } as const;
/** At 1 ms for each read, this many connections on one node are a million IOPS. */
const MAX_CONNECTIONS = 1024;

/** A refusal that the user can act on. */
export class BenchmarkError extends Error {}

export type Skipped = { readonly workload?: Workload; readonly transport: Transport; readonly reason: string };

export type Plan = {
  readonly workloads: readonly Workload[];
  readonly transports: readonly Transport[];
  readonly skipped: readonly Skipped[];
  /** For each node, at most. */
  readonly objects: number;
  readonly parts: number;
  /** Of the one object that all nodes read, at most. */
  readonly sharedParts: number;
  /** The same on all nodes, so that their results compare. */
  readonly streams: number;
  readonly maxConnections: number;
  /** The node whose memory limits `streams`. */
  readonly shortOfMemory: string | undefined;
  /** By node ID. */
  readonly threads: ReadonlyMap<number, number>;
};

/** How many more bytes of objects the cluster may take, and the drive that decides it. */
function room(profiles: readonly Profile[]): { readonly bytes: number; readonly drive: string } {
  const drives = profiles.flatMap((node) =>
    node.drives
      .filter(({ share, capacityBytes }) => share > 0 && capacityBytes > 0)
      .map((drive) => ({ ...drive, node, place: `${node.machine} ${drive.filesystem?.device}` })),
  );
  const places = Map.groupBy(drives, ({ place }) => place);
  const rooms = drives.map(({ node, index, share, capacityBytes, usedBytes, filesystem, place }) => {
    const shareOfPlace = (places.get(place) ?? []).reduce((sum, other) => sum + other.share, 0);
    const onDrive = (capacityBytes * FULLEST_SHARE - usedBytes) / share;
    const onFilesystem = ((filesystem?.freeBytes ?? Infinity) * FILESYSTEM_SHARE) / shareOfPlace;
    const limit = onDrive <= onFilesystem ? `is ${FULLEST_SHARE * 100}% full` : 'has taken half of the free space of its filesystem';
    return { bytes: Math.max(0, Math.min(onDrive, onFilesystem)) / SPACE_MARGIN, drive: `drive ${index} of ${node.name} ${limit}` };
  });
  return rooms.toSorted((left, right) => left.bytes - right.bytes)[0] ?? { bytes: 0, drive: 'a drive is full' };
}

/** All of an object is in one set, so it fills those drives this many times as fast as the same bytes in many objects. */
function concentration(profiles: readonly Profile[]): number {
  const drives = profiles.flatMap((node) => node.drives).filter(({ share }) => share > 0);
  return Math.max(1, ...drives.map(({ share, shards }) => 1 / (share * (shards?.read ?? 1))));
}

/** Defaults shrink to the room. What the user asked for does not. */
function planData(
  options: BenchmarkOptions,
  profiles: readonly Profile[],
  transports: number,
): Pick<Plan, 'objects' | 'parts' | 'sharedParts'> {
  const has = (...names: readonly string[]): number => Number(options.workloads.some((workload) => names.includes(workload)));
  // A checkpoint replaces the one before, whose space is freed only later.
  const copies = has('large') + has('checkpoint') * transports;
  const objectBytes = has('small', 'batch', 'list') * STORED_SMALL_BYTES * profiles.length;
  const partBytes = copies * LARGE_BYTES * profiles.length;
  const askedParts = options.sizeBytes === undefined ? undefined : Math.floor(options.sizeBytes / LARGE_BYTES);
  const neededBytes = (options.objects ?? MIN.objects) * objectBytes + (askedParts ?? MIN.parts) * partBytes + has('shared') * LARGE_BYTES;
  const { bytes, drive } = room(profiles);
  if (neededBytes > bytes) {
    const asked = options.objects !== undefined || askedParts !== undefined;
    throw new BenchmarkError(
      `the benchmark needs ${formatSize(neededBytes)}, but only ${formatSize(bytes)} fit before ${drive}: ` +
        `${asked ? 'lower --size or --objects' : 'choose fewer --workloads'}, or free space`,
    );
  }
  // Beyond its first part, the shared object gets up to a quarter of what is left.
  const sharedPartBytes = LARGE_BYTES * concentration(profiles);
  const sharedParts = Math.min(MAX_SHARED_PARTS, askedParts ?? Infinity, 1 + Math.floor((bytes - neededBytes) / 4 / sharedPartBytes));
  const spareBytes = bytes - neededBytes - has('shared') * (sharedParts - 1) * sharedPartBytes;
  const fitting = (amount: 'objects' | 'parts', eachBytes: number): number =>
    eachBytes === 0 ? MIN[amount] : Math.min(DEFAULT[amount], MIN[amount] + Math.floor(spareBytes / 2 / eachBytes));
  return { objects: options.objects ?? fitting('objects', objectBytes), parts: askedParts ?? fitting('parts', partBytes), sharedParts };
}

/** A row needs the load of every node: that of only some would pass for the cluster's limit. */
function planRows(options: BenchmarkOptions, profiles: readonly Profile[]): Pick<Plan, 'workloads' | 'transports' | 'skipped'> {
  const { workloads } = options;
  const withoutRdma = profiles.find((node) => node.withoutRdma !== undefined);
  const transports = options.transports.filter((transport) => transport !== 'verbs' || withoutRdma === undefined);
  const skipped: Skipped[] = [];
  if (transports.length < options.transports.length && workloads.some(isLarge))
    skipped.push({ transport: 'verbs', reason: `${withoutRdma?.name}: ${withoutRdma?.withoutRdma}` });
  return { workloads, transports, skipped };
}

function memoryAdvice({ name, generatorMemoryBytes, memoryLimitBytes }: Profile, neededBytes: number): string {
  const shortage = `the load generator needs ${formatSize(neededBytes)} of memory, but ${name} can spare ${formatSize(Math.max(0, generatorMemoryBytes))}`;
  if (memoryLimitBytes === undefined) return `${shortage}: free memory on its machine`;
  return `${shortage}: raise its memory limit to ${Math.ceil((memoryLimitBytes + neededBytes - generatorMemoryBytes) / MIB)}Mi`;
}

/** Throws BenchmarkError if the cluster has too little space or memory. */
export function planBenchmark(options: BenchmarkOptions, profiles: readonly Profile[]): Plan {
  const machines = Map.groupBy(profiles, ({ machine }) => machine);
  const cpusOf = ({ cpus, machine }: Profile): number => Math.floor(cpus / (machines.get(machine)?.length ?? 1));
  // Nodes without limits of their own have each counted the same available memory.
  const sharing = (node: Profile): Profile =>
    node.memoryLimitBytes === undefined
      ? { ...node, generatorMemoryBytes: node.generatorMemoryBytes / (machines.get(node.machine)?.length ?? 1) }
      : node;
  const [tightest] = profiles.map(sharing).toSorted((left, right) => left.generatorMemoryBytes - right.generatorMemoryBytes);
  if (tightest === undefined) throw new BenchmarkError('no node is ready');
  const neededBytes = GENERATOR.baseBytes + (options.concurrency ?? 1) * GENERATOR.streamBytes;
  if (neededBytes > tightest.generatorMemoryBytes)
    throw new BenchmarkError(`${memoryAdvice(tightest, neededBytes)}${(options.concurrency ?? 1) > 1 ? ', or lower --concurrency' : ''}`);
  const spareBytes = tightest.generatorMemoryBytes - GENERATOR.baseBytes;
  const wanted = options.concurrency ?? Math.min(64, Math.max(4, Math.min(...profiles.map(cpusOf))));
  const streams = Math.min(wanted, Math.floor(spareBytes / GENERATOR.streamBytes));
  // The other half stays for clients.
  const connections = Math.min(MAX_CONNECTIONS, spareBytes / GENERATOR.connectionBytes, ...profiles.map((node) => node.maxConnections / 2));
  const rows = planRows(options, profiles);
  return {
    ...rows,
    ...planData({ ...options, workloads: rows.workloads }, profiles, rows.transports.length),
    streams,
    maxConnections: Math.max(1, Math.floor(connections)),
    shortOfMemory: streams < wanted ? tightest.name : undefined,
    threads: new Map(profiles.map((node) => [node.id, options.threads ?? Math.min(32, Math.max(1, Math.floor(cpusOf(node) / 2)))])),
  };
}
