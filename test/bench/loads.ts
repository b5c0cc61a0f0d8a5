/** A load: one run of `openlake bench`, and the unit that its CPU time is divided by. Pure. */

export const KIB = 1024;
export const MIB = 1024 ** 2;
export const DEFAULT_BUCKET = 'openlake-bench';

export type Load = {
  readonly work: string;
  /** `save` and `restore` are the phases of a checkpoint. */
  readonly operation: 'get' | 'put' | 'head' | 'list' | 'save' | 'restore';
  /** Options of `openlake bench`. */
  readonly words: readonly string[];
  /** It reads objects, which are written outside the measured time. */
  readonly prepared: boolean;
  /** The runs of `openlake bench` that write them. Default: `prepare` with the same options. */
  readonly fills?: readonly (readonly string[])[];
  /** Ends a round after this number of requests instead of its duration. */
  readonly count?: number;
  readonly unit: 'request' | 'MiB' | 'key';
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

export function fillsOf({ prepared, fills, words }: Load): readonly (readonly string[])[] {
  return prepared ? (fills ?? [['prepare', '--keep', ...words]]) : [];
}
