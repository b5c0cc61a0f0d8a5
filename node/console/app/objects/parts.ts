/** How a large object is divided into the parts of a multipart upload. */

const MIB = 1024 ** 2;
const MAX_PARTS = 10_000;

/** `end` is exclusive. */
export type Part = { readonly number: number; readonly start: number; readonly end: number };

export function partsOf(sizeBytes: number, preferredBytes: number): Part[] {
  const partBytes = Math.max(preferredBytes, Math.ceil(sizeBytes / MAX_PARTS / MIB) * MIB);
  return Array.from({ length: Math.ceil(sizeBytes / partBytes) }, (_, index) => ({
    number: index + 1,
    start: index * partBytes,
    end: Math.min(sizeBytes, (index + 1) * partBytes),
  }));
}

/** Runs `work` on at most `limit` items at a time. After a failure it starts no more, waits for those that run, and throws. */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  limit: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  const failures: unknown[] = [];
  const remaining = items.entries();
  const worker = async (): Promise<void> => {
    for (const [index, item] of remaining) {
      if (failures.length > 0) return;
      results[index] = await work(item);
    }
  };
  await Promise.all(Array.from({ length: limit }, () => worker().catch((error: unknown) => failures.push(error))));
  if (failures.length > 0) throw failures[0];
  return results;
}
