/** A generated workload of an inference fleet, and the hits of exact LRU on it. Pure. */

const NEW_BLOCKS = 16;
const SYSTEM_PROMPTS = { count: 64, blocks: 4 };
/** The blocks of a conversation's last turn are used once: 76 % of all, as in the public Mooncake trace. */
const CONTINUATION_PROBABILITY = 0.26;
/** Requests between two turns of a conversation, on average. */
const MEAN_GAP = 400;

/** The blocks of each request: a shared system prompt, the earlier turns of its conversation, and new blocks. */
export function generateTrace(requests: number, chance: () => number): readonly (readonly string[])[] {
  const continued = new Map<number, readonly string[]>();
  return Array.from({ length: requests }, (_, request) => {
    const prompt = Math.floor(SYSTEM_PROMPTS.count * chance() ** 2);
    const prefix = continued.get(request) ?? blocksOf(`prompt-${prompt}`, SYSTEM_PROMPTS.blocks);
    const blocks = [...prefix, ...blocksOf(`turn-${request}`, NEW_BLOCKS)];
    if (chance() < CONTINUATION_PROBABILITY) {
      let next = request + 1 + Math.floor(-MEAN_GAP * Math.log(1 - chance()));
      while (continued.has(next)) next += 1;
      continued.set(next, blocks);
    }
    return blocks;
  });
}

function blocksOf(name: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${name}-${index}`);
}

/** The share of the distinct blocks that occur once. */
export function usedOnceRatio(accesses: readonly string[]): number {
  const uses = [...Map.groupBy(accesses, (block) => block).values()];
  return uses.filter(({ length }) => length === 1).length / uses.length;
}

export function lruHits(accesses: readonly string[], capacity: number): number {
  // A Set iterates in the order of insertion.
  const held = new Set<string>();
  let hits = 0;
  for (const block of accesses) {
    if (held.delete(block)) hits += 1;
    held.add(block);
    if (held.size > capacity) held.delete(held.values().next().value ?? '');
  }
  return hits;
}
