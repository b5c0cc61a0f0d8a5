/** A member that the data plane has found to be slow, and the words that every interface uses for it. Pure. */

export type SlowMember = {
  readonly node: number;
  /** A `SlowCause`, or one of a later release. */
  readonly cause: string;
  /** The drive that was probed. */
  readonly drive: number;
  readonly probeMs: number;
  readonly usualMs: number;
  readonly witnesses: readonly number[];
  readonly seconds: number;
};

export const SLOW_CAUSES = ['Node', 'Link', 'Drive'] as const;
export type SlowCause = (typeof SLOW_CAUSES)[number];

/** An unknown cause counts against the whole node. */
export const causeOf = ({ cause }: SlowMember): SlowCause => SLOW_CAUSES.find((known) => known === cause) ?? 'Node';

export const SLOW_REMEDIES: Readonly<Record<SlowCause, string>> = {
  Node: 'find what takes the CPUs of the machine, and reserve CPUs for the storage node',
  Link: 'check the speed, error counters and other traffic of its network interface and switch port',
  Drive: 'check dmesg, SMART data and other users of the disk, and replace it if it stays slow',
};

/** What is slow, within a text about its node. */
export function slowPart(slow: SlowMember): string {
  return { Node: 'the node', Link: 'the network link', Drive: `drive ${slow.drive}` }[causeOf(slow)];
}

const PROBE_TIMEOUT_MS = 1_000;

/** `nameOf` names a node by its ID. */
export function slowEvidence({ probeMs, usualMs, witnesses }: SlowMember, nameOf: (node: number) => string): string {
  const by = witnesses.length === 0 ? '' : `, measured by ${witnesses.map(nameOf).join(' and ')}`;
  return `a probe took ${probeMs >= PROBE_TIMEOUT_MS ? 'over 1 s' : formatMs(probeMs)} where other drives took ${formatMs(usualMs)}${by}`;
}

const formatMs = (ms: number): string => `${ms < 10 ? Number(ms.toPrecision(2)) : Math.round(ms)} ms`;
