/** Random choices of a test that can be replayed: the test runner sets OPENLAKE_TEST_SEED, and OPENLAKE_SEED overrides it. */

/** Fixed, so that a run can be repeated. CI derives another seed from each commit, and `npm run test:all` draws one. */
export const DEFAULT_SEED = 1;

export const seed: number = Number(process.env['OPENLAKE_SEED'] ?? process.env['OPENLAKE_TEST_SEED'] ?? DEFAULT_SEED);

/** Numbers from 0 to 1 from a seed (mulberry32). */
export function random(from: number): () => number {
  let state = from;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
