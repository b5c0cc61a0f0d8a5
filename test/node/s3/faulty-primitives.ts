/** Primitives whose calls a test can delay or fail. */
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';

export const isWrite: Readonly<Record<keyof Primitives, boolean>> = {
  clusterVersion: false,
  listObjects: false,
  headObject: false,
  objectParts: false,
  replaceTags: true,
  deleteObject: true,
  deleteVersion: true,
  listVersions: false,
  readVersioning: false,
  writeVersioning: true,
  writeObjectLock: true,
  changeLegalHold: true,
  changeRetention: true,
  headBucket: false,
  createBucket: true,
  beginCreation: true,
  hasCreationToken: false,
  addCreationSetting: true,
  endCreation: true,
  resizeCache: true,
  linkBucket: true,
  readLinks: false,
  linkStep: true,
  revokeSigner: true,
  listRevocations: false,
  completeRevocation: true,
  deleteBucket: true,
  listBuckets: false,
  usage: false,
  readBucketSettings: false,
  writeBucketSettings: true,
  createUpload: true,
  listUploads: false,
  listParts: false,
  completeUpload: true,
  abortUpload: true,
};

export type Call = { readonly name: keyof Primitives; readonly values: readonly unknown[]; readonly run: () => Promise<unknown> };

export function intercept(primitives: Primitives, around: (call: Call) => Promise<unknown>): Primitives {
  const entries = Object.entries(primitives).map(([name, primitive]) => [
    name,
    (...values: readonly unknown[]) =>
      around({ name: name as keyof Primitives, values, run: async () => await Reflect.apply(primitive, primitives, values) }),
  ]);
  return Object.fromEntries(entries) as Primitives;
}

/** `write` counts from 0. `isCrash`: all later calls fail too. */
export type WriteFault = { readonly write: number; readonly takesEffect: boolean; readonly isCrash: boolean };

export const unknownOutcome = (): EngineError => new EngineError('ServiceUnavailable', 'The outcome is unknown.');

export function failing(memory: Primitives, fault?: WriteFault): { readonly primitives: Primitives; readonly writes: () => number } {
  let writes = 0;
  const primitives = intercept(memory, async ({ name, run }) => {
    if (fault?.isCrash === true && writes > fault.write) throw unknownOutcome();
    if (!isWrite[name]) return await run();
    writes += 1;
    if (writes - 1 !== fault?.write) return await run();
    if (fault.takesEffect) await run().catch(() => undefined);
    throw unknownOutcome();
  });
  return { primitives, writes: () => writes };
}
