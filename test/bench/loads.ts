/** The workloads of `npm run bench`, and their targets: server CPU time per operation, and the ratio to MinIO. */

/** What one unit of CPU time is divided by. */
export type Unit = 'request' | 'MiB';

/** One kind of load. */
export type Load = {
  readonly work: string;
  /** Words of `openlake bench`: the operation, then options. */
  readonly operation: 'get' | 'put' | 'head' | 'list';
  readonly words: readonly string[];
  /** Objects that must be there first; written outside the measured time. */
  readonly prepared: boolean;
  /** Only this store can do it. */
  readonly ours?: boolean;
  /** In a bucket that keeps versions, which `words` name. */
  readonly versioned?: boolean;
  /** So many times the objects are written again, all together, before the time is measured. */
  readonly rewrites?: number;
  /** Deletes these objects again before the time is measured. */
  readonly deleted?: boolean;
  readonly unit: Unit;
  /** Units of one operation: 64 for 64 MiB. */
  readonly unitsEach: number;
  /** Which floor of floors.ts it is held against. */
  readonly floor: 'small' | 'page' | 'sent' | 'hashed';
  /** Most CPU of the server per unit, in microseconds: one process with four drives; four processes with one each. */
  readonly mostUs?: { readonly one: number; readonly four?: number };
  /** Least times as many units per CPU second as MinIO. */
  readonly leastRatio?: number;
  /** The same where the processor has no SHA instructions. */
  readonly leastRatioWithoutSha?: number;
};

/** The loads whose bodies are so large that their digests count, as they are held against their bars without SHA instructions. */
export function withoutSha(all: readonly Load[]): readonly Load[] {
  return all
    .filter(({ unit }) => unit === 'MiB')
    .map(({ work, operation, words: options, prepared, unit, unitsEach, floor, leastRatioWithoutSha }) => ({
      work: `${work}, no SHA instructions`,
      operation,
      words: options,
      prepared,
      unit,
      unitsEach,
      floor,
      ...(leastRatioWithoutSha === undefined ? {} : { leastRatio: leastRatioWithoutSha }),
    }));
}

/** How large a run is. */
export type Scale = {
  /** Keys in the listed bucket. */
  readonly keys: number;
  /** Objects of 64 MiB. */
  readonly largeObjects: number;
};

const SMALL = { unit: 'request', unitsEach: 1, floor: 'small' } as const;

/** The bucket of loads that are versioned. */
export const VERSIONED_BUCKET = 'openlake-bench-versioned';
const VERSIONED = ['--bucket', VERSIONED_BUCKET] as const;

function words(prefix: string, concurrency: number, objects: number, size = '4KiB'): readonly string[] {
  return ['--prefix', prefix, '--concurrency', String(concurrency), '--objects', String(objects), '--size', size];
}

/** All loads in the order in which they run. */
export function loads(scale: Scale): readonly Load[] {
  const { keys, largeObjects } = scale;
  const bytes64 = { unit: 'MiB', unitsEach: 64 } as const;
  const bytes1 = { unit: 'MiB', unitsEach: 1 } as const;
  return [
    {
      ...SMALL,
      work: '4 KiB GET, hot, c=64',
      operation: 'get',
      words: words('get/', 64, 256),
      prepared: true,
      mostUs: { one: 20, four: 60 },
      leastRatio: 12,
    },
    { ...SMALL, work: '4 KiB GET, hot, c=1', operation: 'get', words: words('get1/', 1, 256), prepared: true },
    { ...SMALL, work: '4 KiB HEAD, c=64', operation: 'head', words: words('get/', 64, 256), prepared: true },
    {
      ...SMALL,
      work: '4 KiB durable PUT, c=64',
      operation: 'put',
      words: words('put/', 64, 100_000),
      prepared: false,
      mostUs: { one: 120, four: 250 },
      leastRatio: 15,
    },
    {
      ...SMALL,
      work: '4 KiB GET, versioned, c=64',
      operation: 'get',
      words: [...words('get/', 64, 256), ...VERSIONED],
      prepared: true,
      versioned: true,
    },
    {
      ...SMALL,
      work: '4 KiB GET, 10,000 versions, c=4',
      operation: 'get',
      words: [...words('old/', 4, 4), ...VERSIONED],
      prepared: true,
      versioned: true,
      rewrites: 40_000,
    },
    {
      ...SMALL,
      work: '4 KiB durable PUT, versioned, c=64',
      operation: 'put',
      words: [...words('put/', 64, 1_000_000), ...VERSIONED],
      prepared: false,
      versioned: true,
    },
    {
      ...SMALL,
      work: '4 KiB durable PUT over versions, c=64',
      operation: 'put',
      words: [...words('over/', 64, 256), ...VERSIONED],
      prepared: true,
      versioned: true,
    },
    { ...SMALL, work: '4 KiB durable PUT, c=1', operation: 'put', words: words('put1/', 1, 100_000), prepared: false },
    {
      ...SMALL,
      work: 'LIST of 1000, c=4',
      operation: 'list',
      words: [...words('list/', 4, keys, '64B'), '--bucket', 'openlake-bench-list'],
      prepared: true,
      floor: 'page',
      mostUs: { one: 3000, four: 5000 },
      leastRatio: 15,
    },
    {
      ...SMALL,
      work: 'LIST of 1000 folders of 50, c=4',
      operation: 'list',
      words: [...words('folders/', 4, keys, '64B'), '--bucket', 'openlake-bench-folders', '--folder-keys', '50'],
      prepared: true,
      floor: 'page',
    },
    {
      ...SMALL,
      work: 'LIST behind deleted keys, c=4',
      operation: 'list',
      words: [...words('deleted/', 4, Math.min(keys, 20_000), '64B'), '--bucket', 'openlake-bench-deleted'],
      prepared: true,
      deleted: true,
      floor: 'small',
    },
    { ...bytes1, work: '1 MiB GET, c=4', operation: 'get', words: words('mid/', 4, 64, '1MiB'), prepared: true, floor: 'sent' },
    { ...bytes1, work: '1 MiB PUT, c=4', operation: 'put', words: words('mid-put/', 4, 64, '1MiB'), prepared: false, floor: 'hashed' },
    {
      ...bytes64,
      work: '64 MiB GET, c=4',
      operation: 'get',
      words: words('large/', 4, largeObjects, '64MiB'),
      prepared: true,
      floor: 'sent',
      mostUs: { one: 300 },
      leastRatio: 2.5,
      leastRatioWithoutSha: 1.3,
    },
    {
      ...bytes64,
      work: '64 MiB PUT, c=4',
      operation: 'put',
      words: words('large-put/', 4, largeObjects, '64MiB'),
      prepared: false,
      floor: 'hashed',
      leastRatio: 2,
      leastRatioWithoutSha: 1.5,
    },
    // Behind all others, as MinIO has none of it.
    {
      ...bytes64,
      work: '64 MiB GET by window, c=4',
      operation: 'get',
      words: [...words('large/', 4, largeObjects, '64MiB'), '--rdma', 'shm'],
      prepared: true,
      ours: true,
      floor: 'sent',
    },
    {
      ...bytes64,
      work: '64 MiB PUT by window, c=4',
      operation: 'put',
      words: [...words('large-put/', 4, largeObjects, '64MiB'), '--rdma', 'shm'],
      prepared: false,
      ours: true,
      floor: 'hashed',
    },
  ];
}
