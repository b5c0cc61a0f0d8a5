/** The rows of `npm run bench`: their loads, and the clusters that serve them. Pure. */
import { type LinkedRow, type LinkedWork, linkedRows } from './linked-workloads.ts';
import { KIB, type Load, load, MIB, type Objects, rangeLoad, wordsOf } from './loads.ts';

/** The shape of a cluster, the same for both stores. */
export type Setup = {
  readonly nodes: number;
  readonly drivesPerNode: number;
  readonly data: number;
  readonly parity: number;
  /** `io.memory` of all nodes together. A fifth of it caches small objects. */
  readonly memoryBytes: number;
  /** To clients and between servers: MinIO cannot separate the two. */
  readonly tls: boolean;
  /** Servers use the CPU's SHA instructions. */
  readonly sha: boolean;
};

export const TABLES = ['client', 'main', 'production', 'further', 'protection', 'cache', 'linked', 'extra'] as const;

/** The sizes of the cache buckets. */
export const CACHE_BYTES = { cache: 1024 * MIB, 'small-cache': 128 * MIB } as const;
export type CacheFeature = keyof typeof CACHE_BYTES;

export type Workload = Load &
  Objects & {
    readonly table: (typeof TABLES)[number];
    readonly setup: Setup;
    /** What a server must compute over each byte of an upload. */
    readonly digests?: readonly ('md5' | 'sha256')[];
    /** MinIO lacks the feature, or would take minutes to fill. */
    readonly withoutPeer?: true;
    /** The load's bucket has this feature, and is named `openlake-bench-FEATURE`. MinIO has only versioning, and otherwise a plain bucket. */
    readonly feature?: 'versioning' | 'crc64' | 'encrypted' | CacheFeature;
    /** Reads come from the drives: the data set is at least ten times the caches. */
    readonly uncached?: true;
    /** Default: `openlake bench`. `exists` looks up all objects with each request. */
    readonly client?: 'sdk' | 's5cmd' | 'exists' | 'python';
    /** The call with which the Python client reads `unitsEach` ranges. */
    readonly rangesBy?: 'get_ranges_into' | 'cat_ranges';
    /** How OpenLake's bytes reach the Python client, or leave it. */
    readonly sent?: 'direct' | 'relayed';
    /** Of the Python client. Default: `auto`. */
    readonly transport?: 'http';
    /** One server is killed before the row, and stays down. */
    readonly nodeDown?: true;
    /** The client is an IAM user, whose policies are evaluated for each key. */
    readonly asUser?: true;
    /** A run of `openlake bench` that writes to the small cache during each round. */
    readonly beside?: readonly string[];
    /** The row that this one is compared with: by CPU time, unless `relativeFigure` names another figure. */
    readonly relativeTo?: string;
    /** With this, the two rows alternate. */
    readonly relativeFigure?: 'processorUs' | 'p99Us' | 'perSecond';
    /** What it alternates with, if that is not a row itself. */
    readonly baseline?: LinkedRow['baseline'];
    readonly linked?: LinkedWork;
  };

export type Scale = {
  /** Keys in the listed bucket, at least `MINIMUM_KEYS`. */
  readonly keys: number;
  readonly quick: boolean;
};

/** Enough for a full page of folders with two keys each, from hundreds of starting points. */
export const MINIMUM_KEYS = 3000;

export const FOUR_NODES: Setup = { nodes: 4, drivesPerNode: 1, data: 2, parity: 2, memoryBytes: 2048 * MIB, tls: false, sha: true };
const WIDE = { drivesPerNode: 3, data: 8, parity: 4 };
/** The shape of a production cluster. Each node has as much memory as one of `FOUR_NODES`, and as a core with the default settings. */
const EIGHT_NODES = { nodes: 8, drivesPerNode: 2, data: 12, parity: 4, memoryBytes: 4096 * MIB };
/** With what ends the names of their rows. */
const PRODUCTION: readonly (readonly [string, Partial<Setup>])[] = [
  ['12 + 4', EIGHT_NODES],
  ['12 + 4, TLS', { ...EIGHT_NODES, tls: true }],
];
const SMALL = { prefix: '4k/', sizeBytes: 4 * KIB, concurrency: 64, objects: 256 };
const MEDIUM = { prefix: '128k/', sizeBytes: 128 * KIB, concurrency: 32, objects: 256 };
const LARGE = { prefix: '16m/', sizeBytes: 16 * MIB, concurrency: 8, objects: 16 };
/** OpenLake does not cache large objects, so a few suffice. */
const TABLE_FILES = { prefix: 'rows/', sizeBytes: 64 * MIB, concurrency: 64, objects: 4 };
/** With the AWS CLI's parts of 8 MiB, the manifest is too long to be copied to every slot. */
const MULTIPART_FILE = { prefix: 'parts/', sizeBytes: 256 * MIB, concurrency: 64, objects: 1 };
const NEW_KEYS = { prefix: 'put/', objects: 1_000_000 };
const LARGE_PUT = { ...LARGE, prefix: '16m-put/' };
const CHUNKED = ['--payload', 'chunked'];
const UNSIGNED = ['--payload', 'unsigned'];
const BOTH_DIGESTS = ['md5', 'sha256'] as const;
const LIST = 'LIST of 1,000 keys';

type Unplaced = Omit<Workload, 'table' | 'setup'>;

function place(table: Workload['table'], setup: Partial<Setup>, rows: readonly Unplaced[]): readonly Workload[] {
  return rows.map((row) => ({ ...row, table, setup: { ...FOUR_NODES, ...setup } }));
}

export function bucketOf(feature: NonNullable<Workload['feature']>): string {
  return `openlake-bench-${feature}`;
}

/** Half as long as the others, because two loads alternate. */
export function hasShortRounds({ table }: Workload): boolean {
  return table === 'protection' || table === 'cache' || table === 'linked';
}

/** These tables have more rounds than the others, and an unmeasured one before them. */
export function isPrimary({ table }: Workload): boolean {
  return table === 'client' || table === 'main' || table === 'production';
}

export function isCache(feature: Workload['feature']): feature is CacheFeature {
  return feature !== undefined && feature in CACHE_BYTES;
}

function inBucket(feature: NonNullable<Workload['feature']>, row: Unplaced): Unplaced {
  return { ...row, feature, words: [...row.words, '--bucket', bucketOf(feature)] };
}

function rangeRows(suffix = ''): readonly Unplaced[] {
  return [
    { ...rangeLoad(`Range 4 KiB${suffix}`, TABLE_FILES, 4 * KIB), client: 'sdk' },
    { ...rangeLoad(`Range 4 KiB, multipart${suffix}`, MULTIPART_FILE, 4 * KIB, 8 * MIB), client: 'sdk' },
  ];
}

function gathered(row: Unplaced, rangesBy: NonNullable<Workload['rangesBy']>, unitsEach: number): Unplaced {
  return alone({ ...row, client: 'python', sent: 'relayed', concurrency: 8, unit: 'range', rangesBy, unitsEach });
}

/** Rows of a small table, of which several share a block. */
function denseRows(suffix: string): readonly Unplaced[] {
  const table = { prefix: 'dense/', sizeBytes: 32 * MIB, concurrency: 8, objects: 1 };
  return (['get_ranges_into', 'cat_ranges'] as const).map((call) => gathered(rangeLoad(`${call}, ${suffix}`, table, 512), call, 1000));
}

/** Rows of a table so large that each has a block of its own: with single GETs, and in batches. */
function sparseRows({ quick }: Scale): readonly Unplaced[] {
  const table = { prefix: 'table/', sizeBytes: (quick ? 512 : 8192) * MIB, concurrency: 64, objects: 1 };
  const rows = (work: string, concurrency: number): Unplaced => alone(rangeLoad(work, { ...table, concurrency }, 4 * KIB, 48 * MIB));
  const single: Unplaced = { ...rows('Table rows, single GETs', 64), client: 'sdk' };
  const batches = rows('Table rows, batches of 512', 8);
  return [
    single,
    against(single, 'processorUs', { ...batches, words: [...batches.words, '--batch', '512'], unit: 'range', unitsEach: 512 }),
    against(single, 'processorUs', gathered(rows('Table rows, 4,096 in a call', 8), 'get_ranges_into', 4096)),
  ];
}

/** Signed uploads use signed chunks, as the Go and Java SDKs do over HTTP. */
function mainRows(): readonly Unplaced[] {
  return [
    { ...load('GET 4 KiB', 'get', SMALL), client: 'sdk' },
    { ...load('GET 128 KiB', 'get', MEDIUM), client: 'sdk' },
    load('GET 16 MiB', 'get', LARGE),
    ...rangeRows(),
    { ...load('PUT 4 KiB', 'put', { ...SMALL, ...NEW_KEYS }), client: 'sdk', digests: BOTH_DIGESTS },
    { ...load('PUT 128 KiB', 'put', { ...MEDIUM, ...NEW_KEYS, prefix: '128k-put/' }), client: 'sdk', digests: BOTH_DIGESTS },
    { ...load('PUT 16 MiB, signed', 'put', LARGE_PUT, CHUNKED), digests: BOTH_DIGESTS },
    { ...load('PUT 16 MiB, unsigned', 'put', LARGE_PUT, UNSIGNED), digests: ['md5'] },
    inBucket('crc64', load('PUT 16 MiB, without MD5', 'put', LARGE_PUT, UNSIGNED)),
  ];
}

/** The Python package. A round of writes is one object, because overwritten parts stay on the drives for a minute. */
function clientRows({ quick }: Scale): readonly Workload[] {
  const objects = { prefix: 'weights/', sizeBytes: (quick ? 256 : 1024) * MIB, concurrency: 8, objects: 2 };
  const read = (work: string, sent: NonNullable<Workload['sent']>): Unplaced => ({
    ...load(work, 'get', objects),
    client: 'python',
    sent,
    uncached: true,
  });
  const write = (work: string, sent: NonNullable<Workload['sent']>): Unplaced => ({
    ...load(work, 'put', { ...objects, prefix: 'checkpoint/', objects: 1 }),
    client: 'python',
    sent,
    count: 1,
  });
  const samples = { ...SMALL, prefix: 'samples/', concurrency: 8, objects: 4000 };
  const batches = (work: string): Unplaced => ({ ...load(work, 'get', samples), client: 'python', sent: 'relayed' });
  return [
    ...place('client', {}, [
      read('Read', 'direct'),
      { ...read('Read, relayed', 'relayed'), transport: 'http' },
      write('Write', 'direct'),
      { ...write('Write, relayed', 'relayed'), transport: 'http' },
      batches('Read 4 KiB in batches'),
      { ...read('Read, node down', 'direct'), nodeDown: true },
      { ...write('Write, node down', 'relayed'), nodeDown: true },
    ]),
    ...place('client', { tls: true }, [read('Read, TLS', 'direct'), write('Write, TLS', 'direct')]),
    ...place('client', WIDE, [read('Read, 8 + 4', 'direct'), write('Write, 8 + 4', 'direct')]),
    ...PRODUCTION.flatMap(([name, setup]) =>
      place('client', setup, [
        read(`Read, ${name}`, 'direct'),
        write(`Write, ${name}`, 'direct'),
        alone(batches(`Read 4 KiB in batches, ${name}`)),
        ...denseRows(name),
      ]),
    ),
  ];
}

/** Three of the main rows on another cluster. */
function variants(suffix: string): readonly Unplaced[] {
  return [
    { ...load(`GET 4 KiB, ${suffix}`, 'get', SMALL), client: 'sdk' },
    load(`GET 16 MiB, ${suffix}`, 'get', LARGE),
    { ...load(`PUT 16 MiB, unsigned, ${suffix}`, 'put', LARGE_PUT, UNSIGNED), digests: ['md5'] },
  ];
}

function productionRows(): readonly Workload[] {
  return PRODUCTION.flatMap(([name, setup]) =>
    place('production', setup, [
      ...variants(name),
      ...rangeRows(`, ${name}`),
      { ...load(`PUT 4 KiB, ${name}`, 'put', { ...SMALL, ...NEW_KEYS }), client: 'sdk', digests: BOTH_DIGESTS },
    ]),
  );
}

function checkpoint(sizeBytes: number): readonly Unplaced[] {
  const objects = { prefix: 'model/', sizeBytes, concurrency: 8, objects: 1 };
  const words = ['--prefix', objects.prefix, '--size', String(sizeBytes), '--concurrency', '8', '--part-size', '32MiB', ...UNSIGNED];
  return [
    { ...load('Checkpoint save', 'save', objects), words, digests: ['md5'] },
    { ...load('Checkpoint restore', 'restore', objects), words, fills: [['checkpoint', '--phase', 'save', '--keep', ...words]] },
  ];
}

function keysOf(prefix: string, objects: number, concurrency: number): Objects {
  return { prefix, sizeBytes: 64, concurrency, objects };
}

function fillKeys(prefix: string, keys: number, ...more: readonly string[]): readonly string[] {
  return ['prepare', ...wordsOf(keysOf(prefix, keys, 64)), ...more];
}

/** A listing starts at a random one of the first `objects` keys, which a full page always follows: the work is the same in any bucket. */
function listings(keys: number): readonly Unplaced[] {
  const fills = [fillKeys('list/', keys, '--folder-keys', '2', '--keep')];
  return [
    { ...load(LIST, 'list', keysOf('list/', Math.floor(keys / 2) - 1000, 4)), fills },
    { ...load('LIST of 1,000 folders of 2', 'list', keysOf('list/', keys - 2010, 4), ['--folder-keys', '2']), fills },
    {
      ...load('LIST behind 20,000 deleted keys', 'list', keysOf('deleted/', 4, 4)),
      fills: [fillKeys('deleted/', 20_000), fillKeys('deleted/live/', 1100, '--keep')],
      withoutPeer: true,
      relativeTo: LIST,
    },
  ];
}

function extraRows(): readonly Unplaced[] {
  const single = { ...SMALL, concurrency: 1 };
  const old = { ...SMALL, prefix: 'old/', concurrency: 4, objects: 4 };
  const versions = inBucket('versioning', load('GET 4 KiB, 10,000 versions', 'get', old));
  const mid = { prefix: '1m/', sizeBytes: MIB, concurrency: 4, objects: 64 };
  const huge = { prefix: '64m/', sizeBytes: 64 * MIB, concurrency: 4, objects: 4 };
  const rdma = ['--rdma', 'shm'];
  return [
    load('GET 4 KiB, c=1', 'get', single),
    load('HEAD 4 KiB', 'head', SMALL),
    { ...load('PUT 4 KiB, c=1', 'put', { ...single, ...NEW_KEYS }), digests: BOTH_DIGESTS },
    inBucket('versioning', load('GET 4 KiB, versioned', 'get', SMALL)),
    { ...versions, fills: [['put', '--count', '40000', '--keep', ...versions.words]], withoutPeer: true },
    inBucket('versioning', { ...load('PUT 4 KiB, versioned', 'put', { ...SMALL, ...NEW_KEYS }), digests: BOTH_DIGESTS }),
    inBucket('versioning', { ...load('PUT 4 KiB, over versions', 'put', SMALL), prepared: true, digests: BOTH_DIGESTS }),
    {
      ...load('LIST of 1,000 folders of 50', 'list', keysOf('folders/', 4, 4), ['--folder-keys', '50']),
      fills: [fillKeys('folders/', 50_100, '--folder-keys', '50', '--keep')],
      withoutPeer: true,
    },
    load('GET 1 MiB', 'get', mid),
    { ...load('PUT 1 MiB', 'put', mid), digests: BOTH_DIGESTS },
    load('GET 64 MiB', 'get', huge),
    { ...load('PUT 64 MiB', 'put', huge), digests: BOTH_DIGESTS },
    { ...load('GET 64 MiB, RDMA', 'get', huge, rdma), withoutPeer: true },
    { ...load('PUT 64 MiB, RDMA', 'put', huge, rdma), withoutPeer: true, digests: ['md5'] },
  ];
}

function against(base: Unplaced, relativeFigure: NonNullable<Workload['relativeFigure']>, row: Unplaced): Unplaced {
  return { ...row, relativeTo: base.work, relativeFigure };
}

function alone(row: Unplaced): Unplaced {
  return { ...row, withoutPeer: true };
}

/** The cost of encryption at rest and of policies. That of TLS is in the other tables. */
function protectionRows(): readonly Unplaced[] {
  const smallGet = load('GET 4 KiB', 'get', SMALL);
  const others = [
    load('PUT 4 KiB', 'put', { ...SMALL, ...NEW_KEYS }),
    load('GET 16 MiB', 'get', LARGE),
    load('PUT 16 MiB', 'put', LARGE_PUT, UNSIGNED),
  ];
  const plain = (row: Unplaced): Unplaced => alone({ ...row, work: `${row.work}, plain` });
  const variant = (row: Unplaced, name: string): Unplaced =>
    against(plain(row), 'processorUs', alone({ ...row, work: `${row.work}, ${name}` }));
  return [
    ...[smallGet, ...others].flatMap((row) => [plain(row), inBucket('encrypted', variant(row, 'encrypted'))]),
    { ...variant(smallGet, 'user'), asUser: true },
  ];
}

/** Every upload is unsigned, for all stores and buckets: SHA-256 of the body would dominate the CPU time of a cache. */
function cacheRows(): readonly Unplaced[] {
  // Five times what the nodes keep of a cache in memory, and half of the bucket.
  const blocks = { prefix: '2m/', sizeBytes: 2 * MIB, concurrency: 8, objects: 256 };
  const newBlocks = { ...blocks, ...NEW_KEYS, prefix: '2m-put/' };
  const put = (work: string, objects: Objects = newBlocks): Unplaced => load(work, 'put', objects, UNSIGNED);
  const get = (work: string): Unplaced => load(work, 'get', blocks, UNSIGNED);
  const [durablePut, durableGet] = [alone(put('PUT 2 MiB, unsigned, durable')), alone(get('GET 2 MiB, durable'))];
  /** Starts with a full bucket, so that every measured write evicts. */
  const evicting = (feature: CacheFeature, work: string): Unplaced => {
    const row = inBucket(feature, put(work));
    const count = Math.ceil((1.2 * CACHE_BYTES[feature]) / blocks.sizeBytes);
    return { ...row, prepared: true, fills: [['put', '--count', String(count), '--keep', ...row.words]] };
  };
  const tenTimes = (10 * CACHE_BYTES['small-cache']) / blocks.sizeBytes;

  // Keys as long as a SHA-256 in hexadecimal.
  const keys = keysOf(`${'blocks'.padEnd(53, '-')}/`, 8192, 64);
  const heads = alone(inBucket('cache', load('HEAD of 8,192 keys, cache', 'head', keys)));
  const exists = (work: string): Unplaced => against(heads, 'perSecond', { ...heads, work, client: 'exists', unit: 'key', concurrency: 1 });

  const writes = inBucket('small-cache', put('', { ...newBlocks, concurrency: 4 })).words;
  const quietAndBeside = (name: string, operation: 'get' | 'put', objects: Objects): readonly Unplaced[] => {
    const quiet = alone(load(`${name}, durable`, operation, { ...objects, concurrency: 8 }, UNSIGNED));
    return [quiet, against(quiet, 'p99Us', { ...quiet, work: `${name}, beside cache writes`, beside: ['put', '--keep', ...writes] })];
  };
  return [
    durablePut,
    against(durablePut, 'processorUs', evicting('cache', 'PUT 2 MiB, unsigned, cache')),
    durableGet,
    against(durableGet, 'processorUs', inBucket('cache', get('GET 2 MiB, cache'))),
    heads,
    exists('exists of 8,192 keys, root'),
    { ...exists('exists of 8,192 keys, user'), asUser: true },
    alone({ ...evicting('small-cache', 'PUT of 10 times the cache size'), count: tenTimes }),
    ...quietAndBeside('GET 4 KiB', 'get', SMALL),
    ...quietAndBeside('PUT 4 KiB', 'put', { ...SMALL, ...NEW_KEYS }),
  ];
}

/** All rows, in the order in which they run. Neighbors with the same table and setup share a cluster. */
export function workloads(scale: Scale): readonly Workload[] {
  const { keys, quick } = scale;
  const files = { ...LARGE, prefix: 's5cmd/', objects: quick ? 8 : 32 };
  return [
    ...clientRows(scale),
    ...place('main', {}, mainRows()),
    ...productionRows(),
    ...place('further', {}, [
      load('GET 4 KiB, in bursts', 'get', SMALL),
      { ...load('PUT 4 KiB, in bursts', 'put', { ...SMALL, ...NEW_KEYS }, CHUNKED), digests: BOTH_DIGESTS },
      load('GET 4 KiB, c=512', 'get', { ...SMALL, prefix: 'many/', concurrency: 512, objects: 512 }),
      ...listings(keys),
      ...checkpoint((quick ? 256 : 1024) * MIB),
      { ...load('PUT 16 MiB, s5cmd', 'put', files), client: 's5cmd', digests: BOTH_DIGESTS },
      { ...load('GET 16 MiB, s5cmd', 'get', files), client: 's5cmd' },
      // OpenLake does not cache large objects.
      { ...load('GET 16 MiB, uncached', 'get', { ...LARGE, prefix: 'cold/', objects: quick ? 40 : 120 }), uncached: true },
    ]),
    // The least memory that nodes accept, so that MinIO can be filled in time: 51 MiB of cache for 512 MiB of objects.
    ...place('further', { memoryBytes: 256 * MIB }, [
      { ...load('GET 128 KiB, uncached', 'get', { ...MEDIUM, objects: 4096 }), client: 'sdk', uncached: true },
    ]),
    ...place('further', { tls: true }, variants('TLS')),
    ...place('further', WIDE, variants('8 + 4')),
    ...place('protection', {}, protectionRows()),
    ...place('cache', {}, cacheRows()),
    ...place('linked', {}, linkedRows({ quick })),
    ...place('extra', {}, extraRows()),
    ...place('extra', EIGHT_NODES, sparseRows(scale)),
  ];
}
