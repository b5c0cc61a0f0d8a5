/** The state of each node and drive, from the layout and what was observed of the members. Pure. */
import { viewDrive } from '../admin/sets.ts';
import type { DriveStatus, NodeStatus } from '../cluster-api/contract.ts';
import { isVoting, type SlotFacts } from '../layout/health.ts';
import type { ErasureSet } from '../layout/layout.ts';
import { slotFacts } from '../layout/slot-reports.ts';
import { markSlow, mergeSlowMembers, slownessOf } from '../layout/slow-members.ts';
import { causeOf, type SlowMember, slowPart } from '../text/slow-member.ts';
import type { DriveReport, Observation, Report } from './report.ts';
import { latestRates } from './traffic.ts';

export type Drive = {
  readonly node: number;
  readonly status: DriveStatus;
  /** Only if it is current, and the node is reachable. */
  readonly report: DriveReport | undefined;
  readonly facts: SlotFacts;
  /** It counts toward quorums. */
  readonly isVoting: boolean;
};

export type Member = {
  readonly observed: Observation;
  readonly status: NodeStatus;
  /** Only if it is current. */
  readonly report: Report | undefined;
  readonly drives: readonly Drive[];
  /** What is slow of it. Of a node that does not serve, only its link is. */
  readonly slow: readonly SlowMember[];
};

type Place = { readonly node: number; readonly index: number; readonly setId: number | null; readonly slot: number | null };

export function assessMembers(observations: readonly Observation[], sets: readonly ErasureSet[]): Member[] {
  const places = sets.flatMap(({ id, slots }) => slots.map(({ node, drive }, slot): Place => ({ node, index: drive, setId: id, slot })));
  const byNode = Map.groupBy(places, ({ node }) => node);
  const slow = mergeSlowMembers(observations.map(({ report, isCurrent }) => (isCurrent ? report : undefined)));
  return observations.map((observed) => assessMember(observed, byNode.get(observed.id) ?? [], slow));
}

/** The nodes that run and have lost a running peer which has lost them too. One side alone may describe a restart that is over. */
export function partitioned(members: readonly Member[]): Member[] {
  const lost = new Map(
    members.flatMap(({ report }) => (report?.waitsFor === '' ? [[report.node, new Set(report.lostPeers)] as const] : [])),
  );
  const cuts = (id: number): number => [...(lost.get(id) ?? [])].filter((peer) => lost.get(peer)?.has(id)).length;
  const counted = members.map((member) => ({ member, cuts: cuts(member.status.id) })).filter((entry) => entry.cuts > 0);
  return counted.toSorted((left, right) => right.cuts - left.cuts).map(({ member }) => member);
}

/** A full link loses pings, so its node is unreachable now and then. */
const isNamed = (drive: Drive, entry: SlowMember): boolean => drive.isVoting || causeOf(entry) === 'Link';

function assessMember(observed: Observation, places: readonly Place[], listed: readonly SlowMember[]): Member {
  const { id, address, linkFailure, failure, isCurrent } = observed;
  const isGone = linkFailure !== undefined && failure !== undefined;
  const report = isCurrent && !isGone ? observed.report : undefined;
  const unused = (observed.report?.drives ?? [])
    .filter(({ index }) => !places.some((place) => place.index === index))
    .map(({ index }): Place => ({ node: id, index, setId: null, slot: null }));
  const drives = [...places, ...unused]
    .toSorted((left, right) => left.index - right.index)
    .map((place) => withSlowness(assessDrive(place, observed), listed));
  const slow = listed.filter((entry) => drives.some((drive) => isNamed(drive, entry) && slownessOf(drive.facts, listed) === entry));
  const state = stateOf(linkFailure, report, { drives, slow });
  const status = {
    id,
    name: observed.report?.name ?? `node ${id}`,
    address,
    ...state,
    drives: drives.map((drive) => drive.status),
    details: report === undefined || state.state === 'Unreachable' ? null : detailsOf(report, observed),
  };
  return { observed, status, report, drives, slow };
}

function detailsOf(report: Report, { traffic }: Observation): NodeStatus['details'] {
  const { version, uptimeSeconds, ioEngine, cores, rdma, s3Tls, peerTls, certificates } = report;
  const certificateExpiresMs = certificates.length === 0 ? null : Math.min(...certificates.map(({ untilMs }) => untilMs));
  return { version, uptimeSeconds, ioEngine, cores, rdma, s3Tls, peerTls, certificateExpiresMs, ...latestRates(traffic) };
}

function stateOf(
  linkFailure: string | undefined,
  report: Report | undefined,
  { drives, slow: [slow] }: Pick<Member, 'drives' | 'slow'>,
): Pick<NodeStatus, 'state' | 'reason'> {
  const waitsFor = report?.waitsFor ?? '';
  if (/^(starting|joining)/.test(waitsFor)) return { state: 'Starting', reason: waitsFor };
  if (linkFailure !== undefined) return { state: 'Unreachable', reason: waitsFor || linkFailure };
  const find = (state: DriveStatus['state']): DriveStatus | undefined => drives.find(({ status }) => status.state === state)?.status;
  const [failed, healing] = [find('Failed'), find('Healing')];
  if (failed !== undefined) return { state: 'Degraded', reason: `drive ${failed.index} has failed` };
  if (slow !== undefined) return { state: 'Degraded', reason: `${slowPart(slow)} is slow` };
  if (healing !== undefined) return { state: 'Healing', reason: `drive ${healing.index} is healing` };
  return { state: 'Healthy', reason: report === undefined ? 'connected, but it reports no details' : waitsFor };
}

/** A slow drive is Suspect. */
function withSlowness(drive: Drive, listed: readonly SlowMember[]): Drive {
  const slow = slownessOf(drive.facts, listed);
  if (slow === undefined) return drive;
  const shown = drive.status.state === 'Healthy' && ({ state: 'Suspect', reason: `${slowPart(slow)} is slow` } as const);
  return { ...drive, facts: markSlow(drive.facts, listed), status: { ...drive.status, ...shown } };
}

function assessDrive({ node, index, setId, slot }: Place, { report: last, isCurrent, linkFailure }: Observation): Drive {
  const known = last?.drives.find((drive) => drive.index === index);
  const report = isCurrent && linkFailure === undefined && setId !== null ? known : undefined;
  const { path = '', capacityBytes = 0, usedBytes = 0 } = known ?? {};
  const link = { slot: slot ?? 0, nodeId: node, drive: index, state: linkFailure === undefined && !isCurrent ? 'Serving' : 'Unreachable' };
  const facts = slotFacts(report === undefined ? link : { ...link, ...viewDrive(index, [report]) });
  const drive = (state: DriveStatus['state'], reason: string): Drive => ({
    node,
    status: { index, path, state, reason, setId, slot, capacityBytes, usedBytes },
    report,
    facts,
    isVoting: setId !== null && isVoting(facts),
  });
  if (setId === null) return drive('Unused', 'no set uses this drive');
  if (linkFailure !== undefined) return drive('Unreachable', linkFailure);
  if (report === undefined && isCurrent) return drive('Unreachable', 'its node has not opened it yet');
  if (report === undefined) return drive('Healthy', 'its node reports no details');
  if (report.state === 'Failed') return drive('Failed', report.reason);
  if (report.state === 'Unused') return drive('Failed', 'it is not open');
  if (report.state === 'Rebuilding') return drive('Healing', 'its index is being rebuilt');
  if (report.redundancy !== 'Redundant') return drive('Healing', report.healing?.waitsFor || HEALING[report.redundancy]);
  return drive(report.state, report.reason);
}

const HEALING = {
  Blank: 'a replacement that awaits adoption',
  Backfilling: 'a replacement that is being backfilled',
  Healing: 'catching up with its erasure set',
} as const;
