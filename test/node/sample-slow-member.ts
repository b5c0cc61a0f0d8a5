/** A slow member, as the data plane reports it. */
import type { SlowCause } from '../../node/text/slow-member.ts';

type Sample = { node: number; cause: SlowCause; drive: number; probeMs: number; usualMs: number; witnesses: number[]; seconds: number };

export function sampleSlowMember(node: number, cause: SlowCause, change: Partial<Sample> = {}): Sample {
  return { node, cause, drive: 0, probeMs: 640.4, usualMs: 2.04, witnesses: [1, 2], seconds: 75, ...change };
}
