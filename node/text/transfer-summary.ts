/** Which paths a cluster's bytes took: the shares of each flow and its main fallback, from the counts of the nodes. Pure. */
import { count } from './count.ts';
import { formatSize } from './size.ts';
import { FLOWS, type Reason, type Settings, spell, UNKNOWN_REASON } from './transfer-reasons.ts';

/** Long enough to look after a job, and short enough that a loss of RDMA is not hidden by the time before it. */
export const TRANSFER_PERIOD_SECONDS = 900;

/** A reason with a remedy is preferred to a larger one without, from this share on. */
const NOTABLE_SHARE = 0.01;

/** A fallback has ended once RDMA carries bytes this long after it. Silence alone proves nothing: the job may be over. */
const ENDED_AFTER_SECONDS = 30;

export type TransferCount = {
  readonly flow: string;
  readonly path: string;
  /** Empty on a fast path. */
  readonly reason: string;
  readonly bytes: number;
  /** Time since the last of these bytes. Absent means 0. */
  readonly idleSeconds?: number;
};

/** `share`: of the flow's bytes, from 0 to 1. */
type Part = { bytes: number; share: number };

export type FlowSummary = {
  flow: string;
  bytes: number;
  /** Those that carried bytes, the fastest first. */
  paths: (Part & { path: string })[];
  /** The main reason for a slow path. Absent if all bytes took fast ones. One that has ended has no remedy. */
  fallback?: Part & Reason & { reason: string; hasEnded?: boolean };
};

export type TransferSummary = {
  periodSeconds: number;
  /** Nodes whose bytes are missing, because they did not respond. */
  missingNodes: number;
  /** Those that carried bytes. */
  flows: FlowSummary[];
};

/** `nodes` has each node's counts for the period, or undefined if it reported none. */
export function summarizeTransfers(nodes: readonly (readonly TransferCount[] | undefined)[], settings: Settings): TransferSummary {
  const counts = nodes.flatMap((own) => own ?? []).filter(({ bytes }) => bytes > 0);
  return {
    periodSeconds: TRANSFER_PERIOD_SECONDS,
    missingNodes: nodes.filter((own) => own === undefined).length,
    flows: groupInOrder(counts, 'flow', FLOWS).map(([flow, own]) => summarizeFlow(flow, own, settings)),
  };
}

function summarizeFlow(flow: string, counts: readonly TransferCount[], settings: Settings): FlowSummary {
  const { paths = {}, reasons = {} } = FLOWS[flow] ?? {};
  const bytes = bytesOf(counts);
  const partOf = (some: readonly TransferCount[]): Part => ({ bytes: bytesOf(some), share: bytesOf(some) / bytes });
  // Clients whose RDMA fails go on with direct transfers, so these do not show that it works again.
  const rdmaIdleSeconds = idleSecondsOf(counts.filter(({ reason, path }) => reason === '' && path !== 'direct'));
  const describe = (reason: string, own: readonly TransferCount[]): NonNullable<FlowSummary['fallback']> => {
    const known = reasons[reason] ?? UNKNOWN_REASON;
    const hasEnded = known.kind !== 'design' && idleSecondsOf(own) - rdmaIdleSeconds >= ENDED_AFTER_SECONDS;
    return { reason, ...partOf(own), ...known, ...(hasEnded && { hasEnded, remedy: '' }) };
  };
  const fallbacks = groupInOrder(counts, 'reason', reasons)
    .filter(([reason]) => reason !== '')
    .map(([reason, own]) => describe(reason, own))
    .toSorted((left, right) => right.bytes - left.bytes);
  const main = fallbacks.find(({ remedy, share }) => remedy !== '' && share >= NOTABLE_SHARE) ?? fallbacks[0];
  return {
    flow,
    bytes,
    paths: groupInOrder(counts, 'path', paths).map(([path, own]) => Object.assign({ path }, partOf(own))),
    ...(main && { fallback: { ...main, remedy: main.remedy.replaceAll(/\{(.+?)\}/g, (_, name: string) => spell(name, settings)) } }),
  };
}

const bytesOf = (counts: readonly TransferCount[]): number => counts.reduce((sum, { bytes }) => sum + bytes, 0);
const idleSecondsOf = (counts: readonly TransferCount[]): number => Math.min(...counts.map(({ idleSeconds = 0 }) => idleSeconds));

/** In the order of the keys of `known`, followed by the names that only newer nodes know. */
function groupInOrder(counts: readonly TransferCount[], label: 'flow' | 'path' | 'reason', known: object): [string, TransferCount[]][] {
  const groups = Map.groupBy(counts, (entry) => entry[label]);
  return [...new Set([...Object.keys(known), ...groups.keys()])].flatMap((name) => {
    const own = groups.get(name);
    return own === undefined ? [] : [[name, own]];
  });
}

export const flowTitle = (flow: string): string => FLOWS[flow]?.title ?? flow;
export const pathTitle = (flow: string, path: string): string => FLOWS[flow]?.paths[path] ?? path;
export const describePeriod = ({ periodSeconds }: TransferSummary): string => `last ${count(Math.round(periodSeconds / 60), 'minute')}`;
export const describeCause = ({ cause, hasEnded }: NonNullable<FlowSummary['fallback']>): string =>
  hasEnded === true ? `${cause} (ended: RDMA has worked since)` : cause;

/** Only exactly all is 100%. */
export function formatShare(share: number): string {
  if (share > 0.999 && share < 1) return '>99.9%';
  return share < 0.001 ? '<0.1%' : `${Number((share * 100).toFixed(1))}%`;
}

/** Empty if all nodes have reported. */
export function describeMissing({ missingNodes }: TransferSummary): string {
  return missingNodes === 0 ? '' : `not counted: ${count(missingNodes, 'node')} without a response`;
}

/** A section for a terminal. `asOf`: the end of the period, unless that is now. */
export function transferLines(summary: TransferSummary, asOf?: string): string[] {
  const flows = summary.flows.flatMap(({ flow, bytes, paths, fallback }) => [
    `${flowTitle(flow)}, ${formatSize(bytes)}: ${paths.map(({ path, share }) => `${formatShare(share)} ${pathTitle(flow, path)}`).join(', ')}`,
    ...(fallback === undefined ? [] : [`  ${formatShare(fallback.share)} ${fallback.reason}: ${describeCause(fallback)}`]),
    ...(fallback?.remedy ? [`  Remedy: ${fallback.remedy}`] : []),
  ]);
  const lines = [...(flows.length === 0 ? ['no transfers'] : flows), describeMissing(summary)].filter((line) => line !== '');
  return [`Data paths, ${describePeriod(summary)}${asOf === undefined ? '' : ` as of ${asOf}`}:`, ...lines.map((line) => `  ${line}`)];
}
