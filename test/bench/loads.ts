/** A load: one run of `openlake bench`, and the unit that its CPU time is divided by. Pure. */

export const KIB = 1024;
export const MIB = 1024 ** 2;
export const DEFAULT_BUCKET = 'openlake-bench';

export type Load = {
  readonly work: string;
  /** `save` and `restore` are the phases of a checkpoint. */
  readonly operation: 'get' | 'range' | 'put' | 'head' | 'list' | 'save' | 'restore';
  /** Options of `openlake bench`. */
  readonly words: readonly string[];
  /** It reads objects, which are written outside the measured time. */
  readonly prepared: boolean;
  /** The runs of `openlake bench` that write them. Default: `prepare` with the same options. */
  readonly fills?: readonly (readonly string[])[];
  /** Ends a round after this number of requests instead of its duration. */
  readonly count?: number;
  /** Of each range of the operation `range`. */
  readonly rangeBytes?: number;
  readonly unit: 'request' | 'MiB' | 'key' | 'range';
  /** Units per operation: 16 for 16 MiB. */
  readonly unitsEach: number;
};

export type Objects = { readonly prefix: string; readonly sizeBytes: number; readonly concurrency: number; readonly objects: number };

export function wordsOf({ prefix, sizeBytes, concurrency, objects }: Objects): readonly string[] {
  return ['--prefix', prefix, '--size', String(sizeBytes), '--concurrency', String(concurrency), '--objects', String(objects)];
}

export function load(work: string, operation: Load['operation'], objects: Objects, more: readonly string[] = []): Load & Objects {
  const isLarge = objects.sizeBytes >= MIB;
  return {
    ...objects,
    work,
    operation,
    words: [...wordsOf(objects), ...more],
    prepared: operation !== 'put' && operation !== 'save',
    unit: isLarge ? 'MiB' : 'request',
    unitsEach: isLarge ? objects.sizeBytes / MIB : 1,
  };
}

/** Random ranges of `rangeBytes`. With `partBytes`, the objects are multipart uploads. */
export function rangeLoad(work: string, objects: Objects, rangeBytes: number, partBytes?: number): Load & Objects {
  // `prepare` writes at least one object for each connection.
  const writing = [...wordsOf({ ...objects, concurrency: objects.objects }), '--payload', 'unsigned', '--keep'];
  const parts = partBytes === undefined ? [] : ['--part-size', String(partBytes)];
  const fill = partBytes === undefined ? ['prepare'] : ['range', '--count', '1', ...parts];
  const ranges = load(work, 'range', objects, ['--range-size', String(rangeBytes), ...parts]);
  return { ...ranges, rangeBytes, unit: 'request', unitsEach: 1, fills: [[...fill, ...writing]] };
}

export function fillsOf({ prepared, fills, words }: Load): readonly (readonly string[])[] {
  return prepared ? (fills ?? [['prepare', '--keep', ...words]]) : [];
}
