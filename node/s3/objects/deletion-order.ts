/** In which order DeleteObjects deletes the entries of one key, and which of them concurrently. */

/** More deletions of one key's versions only wait for each other: each one prepares the object's key. */
const MAX_CONCURRENCY = 8;

/**
 * Batches that run one after the other; the entries of a batch run concurrently. Deleting versions by id has the same result in any order, so
 * the oldest go first and the one that may be current goes last: then none has to take the place of a newer one. An entry without a version id
 * depends on what is current, so its key's entries run one at a time.
 */
export function deletionBatches<Entry>(
  entries: readonly Entry[],
  versionOf: (entry: Entry) => string | undefined,
  concurrency: number,
): readonly (readonly Entry[])[] {
  const versions = entries.map(versionOf);
  if (versions.includes(undefined) || new Set(versions).size < entries.length) return entries.toReversed().map((entry) => [entry]);
  // Ids sort by age, and `null`, whose age is unknown, behind them.
  const sorted = entries.toSorted((one, other) => ((versionOf(one) ?? '') < (versionOf(other) ?? '') ? -1 : 1));
  const last = sorted.splice(versions.includes('null') ? -2 : -1).toReversed();
  const size = Math.max(1, Math.min(concurrency, MAX_CONCURRENCY));
  const batches = Array.from({ length: Math.ceil(sorted.length / size) }, (_, index) => sorted.slice(index * size, (index + 1) * size));
  return [...batches, ...last.map((entry) => [entry])];
}
