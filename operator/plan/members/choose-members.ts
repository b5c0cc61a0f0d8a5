/**
 * Selects the member nodes of a pool. The selection is made once and recorded in the status, which is authoritative from then on.
 *
 * The status shows a reason for every rejected node.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { PoolSpec } from '../../api/pool.ts';
import type { MemberStatus } from '../../api/status.ts';
import { type Toleration, taintText, tolerationsOf, untoleratedTaint } from '../../desired/tolerations.ts';
import { isDriverLoading, OFED_WAIT } from '../health/machine.ts';
import { isSpot, whyPlatformIsRefused } from '../health/platforms.ts';
import { describeMismatch } from '../match-labels.ts';
import type { Candidate } from '../snapshot.ts';
import { isRdmaResource } from './rdma.ts';

export type Rejection = { readonly nodeName: string; readonly pool: string; readonly reason: string };

export type Membership =
  | { readonly kind: 'ok'; readonly members: readonly MemberStatus[]; readonly rejected: readonly Rejection[] }
  | {
      readonly kind: 'short';
      readonly pool: string;
      readonly found: number;
      readonly wanted: number;
      readonly rejected: readonly Rejection[];
    };

const GPU_LABELS = [
  'nvidia.com/gpu.present',
  'feature.node.kubernetes.io/pci-10de.present',
  'feature.node.kubernetes.io/pci-0302_10de.present',
  'feature.node.kubernetes.io/pci-0300_10de.present',
  'feature.node.kubernetes.io/amd-gpu',
] as const;
const GPU_RESOURCES = ['nvidia.com/gpu', 'amd.com/gpu'] as const;
const RDMA_LABELS = [
  'feature.node.kubernetes.io/rdma.available',
  'feature.node.kubernetes.io/rdma.capable',
  'feature.node.kubernetes.io/pci-15b3.present',
  'feature.node.kubernetes.io/pci-0200_15b3.present',
  'feature.node.kubernetes.io/pci-0207_15b3.present',
] as const;

type Checked = { readonly candidate: Candidate; readonly reason: string | undefined; readonly isErasable?: true };

/** Members for every pool. Those in `members` stay as they are, and new ids continue after the highest, from `firstId` at least. */
export function chooseMembers(
  cluster: OpenLakeCluster,
  nodes: { readonly candidates: readonly Candidate[]; readonly members: readonly MemberStatus[]; readonly firstId?: number },
): Membership {
  const members = [...nodes.members];
  const rejected: Rejection[] = [];
  const tolerations = tolerationsOf(cluster.spec);
  // Adopted drives are where they are, and in their original order. A pool that is added later is new, although `adopt` stays in the spec.
  const isAdopting = cluster.spec.adopt !== undefined && nodes.members.length === 0;
  for (const pool of cluster.spec.pools) {
    if (members.some((member) => member.pool === pool.name)) continue;
    const checked = nodes.candidates.map((candidate): Checked => {
      const holder = members.find((member) => member.nodeName === candidate.name);
      const reason = holder === undefined ? whyNotEligible(candidate, pool, { tolerations }) : `is a member of pool ${holder.pool} already`;
      const hazard = reason === undefined && !isAdopting ? whyPlatformIsRefused(candidate, cluster.spec) : undefined;
      return hazard === undefined ? { candidate, reason } : { candidate, reason: hazard, isErasable: true };
    });
    const eligible = checked.flatMap(({ candidate, reason }) => (reason === undefined ? [candidate] : []));
    rejected.push(...missing(nodes.candidates, pool), ...passedOver(checked, pool));
    const wanted = pool.nodes.count;
    if (eligible.length < wanted) return { kind: 'short', pool: pool.name, found: eligible.length, wanted, rejected };
    const firstId = members.reduce((next, member) => Math.max(next, member.id + 1), nodes.firstId ?? 0);
    const ordered = isAdopting ? spread(eligible, pool) : withSpotLast(eligible, pool);
    for (const [index, node] of ordered.slice(0, wanted).entries()) {
      members.push({ id: firstId + index, pool: pool.name, nodeName: node.name, address: node.address, zone: zoneOf(node, pool) });
    }
  }
  return { kind: 'ok', members, rejected };
}

/** Nodes that the pool names and that don't exist. */
function missing(candidates: readonly Candidate[], pool: PoolSpec): Rejection[] {
  const absent = (pool.nodes.names ?? []).filter((name) => !candidates.some((candidate) => candidate.name === name));
  return absent.map((nodeName) => ({ nodeName, pool: pool.name, reason: 'does not exist' }));
}

/**
 * Nodes that were not chosen. A large cluster has hundreds, and messages are cut off. So those that lack only an acknowledgement come first,
 * and then the others that the pool names or selects.
 */
function passedOver(checked: readonly Checked[], pool: PoolSpec): Rejection[] {
  const rank = ({ candidate, isErasable }: Checked): number => (isErasable ? 0 : isSelected(candidate, pool) ? 1 : 2);
  return checked
    .toSorted((left, right) => rank(left) - rank(right) || compareNames(left.candidate.name, right.candidate.name))
    .flatMap(({ candidate, reason }) => (reason === undefined ? [] : [{ nodeName: candidate.name, pool: pool.name, reason }]));
}

function isSelected(node: Candidate, { nodes: { names, selector } }: PoolSpec): boolean {
  return names === undefined ? describeMismatch(node.labels, selector) === undefined : names.includes(node.name);
}

/** Why a node can't be chosen for the pool; undefined if it can. */
export function whyNotEligible(
  node: Candidate,
  pool: PoolSpec,
  options: { readonly tolerations: readonly Toleration[] } = { tolerations: [] },
): string | undefined {
  const { names, gpu, rdma, selector } = pool.nodes;
  if (names !== undefined)
    return names.includes(node.name) ? (node.unfit ?? whyTainted(node, options.tolerations)) : 'is not in nodes.names';
  const mismatch = describeMismatch(node.labels, selector);
  if (mismatch !== undefined) return mismatch;
  if (gpu === 'Require' && !hasGpu(node))
    return `has no GPU: none of the labels ${GPU_LABELS.join(', ')} and no ${GPU_RESOURCES.join(' or ')}`;
  if (rdma === 'Require' && !hasRdma(node)) return `has no RDMA: none of the labels ${RDMA_LABELS.join(', ')} and no RDMA resource`;
  if (rdma !== 'Ignore' && isDriverLoading(node)) return `its network driver is not ready: ${OFED_WAIT}=true`;
  const lacking = pool.nodes.resources?.find((name) => !node.resources.includes(name));
  if (lacking !== undefined) return `has no allocatable ${lacking}`;
  return node.unfit ?? whyTainted(node, options.tolerations);
}

function whyTainted(node: Candidate, tolerations: readonly Toleration[]): string | undefined {
  const taint = untoleratedTaint(node.taints ?? [], tolerations);
  return taint === undefined ? undefined : `has the taint ${taintText(taint)}, which pod.tolerations does not tolerate`;
}

function hasGpu(node: Candidate): boolean {
  return GPU_LABELS.some((label) => node.labels[label] === 'true') || GPU_RESOURCES.some((name) => node.resources.includes(name));
}

function hasRdma(node: Candidate): boolean {
  return RDMA_LABELS.some((label) => node.labels[label] === 'true') || node.resources.some(isRdmaResource);
}

export function zoneOf(node: Candidate, pool: PoolSpec): string {
  return node.labels[pool.nodes.topologyKey] ?? '';
}

/** A Spot instance is worse than a node without RDMA, or one more in the same zone. */
function withSpotLast(eligible: readonly Candidate[], pool: PoolSpec): Candidate[] {
  if (pool.nodes.names !== undefined) return spread(eligible, pool);
  const { lasting = [], spot = [] } = Object.groupBy(eligible, (node) => (isSpot(node) ? 'spot' : 'lasting'));
  return [...spread(lasting, pool), ...spread(spot, pool)];
}

/** In the order of nodes.names, or else round-robin across zones. Nodes with RDMA come first if the pool prefers them. */
function spread(eligible: readonly Candidate[], pool: PoolSpec): Candidate[] {
  const { names } = pool.nodes;
  if (names !== undefined) return eligible.toSorted((left, right) => names.indexOf(left.name) - names.indexOf(right.name));
  const rank = (node: Candidate): number => rankByRdma(node, pool);
  const zones = Map.groupBy(inOrderOfPreference(eligible, pool), (node) => zoneOf(node, pool));
  const rounds = [...zones.values()].flatMap((nodes) => nodes.map((node, round) => ({ node, round })));
  return rounds.toSorted((left, right) => rank(left.node) - rank(right.node) || left.round - right.round).map(({ node }) => node);
}

export function inOrderOfPreference(eligible: readonly Candidate[], pool: PoolSpec): Candidate[] {
  return eligible.toSorted((left, right) => rankByRdma(left, pool) - rankByRdma(right, pool) || compareNames(left.name, right.name));
}

function rankByRdma(node: Candidate, pool: PoolSpec): number {
  return pool.nodes.rdma === 'Prefer' && !hasRdma(node) ? 1 : 0;
}

/** Sorts gpu-2 before gpu-10. */
function compareNames(left: string, right: string): number {
  return left.localeCompare(right, 'en', { numeric: true }) || (left < right ? -1 : 1);
}
