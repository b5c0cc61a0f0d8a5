/** Builds the complete status of a cluster from the observations and decisions of one pass. apply/status.ts writes it if it changed. */

import type { ClusterSpec } from '../api/cluster.ts';
import { consolePortOf, publicUrlsOf } from '../api/console.ts';
import type { ConditionType, Reason } from '../api/reasons.ts';
import type { PoolStatus, RebalanceStatus } from '../api/rebalance.ts';
import type { ClusterStatus, LayoutStatus, MemberStatus, RolloutStatus } from '../api/status.ts';
import { keepOf } from '../api/update.ts';
import { cannotSpareNode } from '../desired/layout.ts';
import { consoleName } from '../desired/names.ts';
import { type Finding, type Findings, no, writeConditions, yes } from './conditions.ts';
import { summarizeProgress } from './health/healing.ts';
import { describeLinks } from './health/links.ts';
import { describeMember, type ObservedMember } from './health/members.ts';
import { isWritable, type SetHealth } from './health/sets.ts';
import type { ObservedCluster } from './snapshot.ts';

export type StatusInput = {
  readonly nowMs: number;
  readonly cluster: ObservedCluster;
  /** Undefined while the resource is not valid. */
  readonly spec: ClusterSpec | undefined;
  readonly clusterId: string | undefined;
  readonly bootstrapped: boolean;
  readonly layout: LayoutStatus | undefined;
  readonly members: readonly ObservedMember[];
  readonly sets: readonly SetHealth[];
  readonly pools: readonly PoolStatus[] | undefined;
  readonly rebalance: RebalanceStatus | undefined;
  readonly candidates: NonNullable<ClusterStatus['candidates']>;
  readonly rollout: RolloutStatus | undefined;
  readonly rdma: NonNullable<ClusterStatus['rdma']>;
  readonly certificates: NonNullable<ClusterStatus['certificates']>;
  readonly s3Certificate: ClusterStatus['s3Certificate'];
  /** Whether nodes reject S3 clients without TLS. */
  readonly isS3Private: boolean;
  readonly masterKeys: NonNullable<ClusterStatus['masterKeys']>;
  readonly config: ClusterStatus['config'];
  readonly findings: Findings;
};

export function buildStatus(input: StatusInput): ClusterStatus {
  const { cluster, spec, sets } = input;
  const members = input.members.map(describeMember);
  const serving = members.filter(isServing).length;
  const healthy = sets.filter((set) => set.state === 'Healthy').length;
  const unhealthy = sets.filter((set) => set.state !== 'Healthy').slice(0, 50);
  const conditions = findConditions(input, members);
  const previous = cluster.status;
  const versions = [...new Set(input.members.flatMap(({ answer }) => (answer?.info === undefined ? [] : [answer.info.version])))];
  const current = versions.length === 1 ? versions[0] : previous.version?.current;
  const healing = summarizeProgress(members);
  const scheme = input.isS3Private ? 'https' : 'http';
  return {
    observedGeneration: cluster.generation,
    phase: phaseOf(input, conditions),
    bootstrapped: input.bootstrapped,
    ...(spec === undefined ? {} : { poolNames: spec.pools.map((pool) => pool.name).join(', ') }),
    ...(input.clusterId === undefined ? {} : { clusterId: input.clusterId }),
    ...(input.layout === undefined ? {} : { layout: input.layout }),
    ...(members.length === 0 ? {} : { members, membersReady: `${serving}/${members.length}` }),
    ...(sets.length === 0 ? {} : { setsHealthy: `${healthy}/${sets.length}`, setCounts: countSets(sets) }),
    ...(input.pools === undefined ? {} : { pools: [...input.pools] }),
    ...(input.rebalance === undefined ? {} : { rebalance: input.rebalance }),
    ...(healing === undefined ? {} : { healing }),
    sets: unhealthy.map(({ id, state, voting, reason }) => ({ id, state, voting, reason: reason.slice(0, 512) })),
    writable: sets.length > 0 && sets.every(isWritable),
    ...(spec === undefined ? {} : { version: { target: spec.version, ...(current === undefined ? {} : { current }) } }),
    ...(input.candidates.length === 0 ? {} : { candidates: [...input.candidates].slice(0, 50) }),
    ...linksOf(input),
    ...(input.rollout === undefined ? {} : { rollout: input.rollout }),
    ...(members.length === 0 ? {} : { rdma: input.rdma }),
    ...(input.certificates.length === 0 ? {} : { certificates: input.certificates }),
    ...(input.s3Certificate === undefined ? {} : { s3Certificate: input.s3Certificate }),
    ...(input.masterKeys.length === 0 ? {} : { masterKeys: [...input.masterKeys] }),
    ...(input.config === undefined ? {} : { config: input.config }),
    ...(spec === undefined || members.length === 0
      ? {}
      : {
          endpoints: {
            s3: `${scheme}://${cluster.name}.${cluster.namespace}.svc:${spec.network.s3Port}`,
            admin: `${scheme}://${cluster.name}-nodes.${cluster.namespace}.svc:${spec.network.adminPort}`,
            ...consoleEndpoint(spec, `${scheme}://${consoleName(cluster)}.${cluster.namespace}.svc`),
          },
        }),
    conditions: writeConditions(conditions, { previous: previous.conditions ?? [], generation: cluster.generation, nowMs: input.nowMs }),
  };
}

function linksOf({ members, cluster, nowMs }: StatusInput): Pick<ClusterStatus, 'links'> {
  const reports = members.map(({ answer }) => answer?.info && (answer.info.links ?? []));
  const links = describeLinks({ reports, previous: cluster.status.links ?? [], nowMs });
  return links.length === 0 ? {} : { links };
}

/** The public URL if there is one, otherwise that of the Service. */
function consoleEndpoint(spec: ClusterSpec, service: string): { readonly console?: string } {
  const port = consolePortOf(spec);
  return port === undefined ? {} : { console: publicUrlsOf(spec.console).url ?? `${service}:${port}` };
}

/** Every condition: the finding of the pass, or else one derived from members and sets. */
function findConditions(input: StatusInput, members: readonly MemberStatus[]): Readonly<Record<ConditionType, Finding>> {
  const { findings, clusterId } = input;
  const stalled = findings.Stalled ?? findStall(findings) ?? no('NotStalled');
  // Reported in advance, because deleting a namespace also deletes the status.
  const kept = clusterId === undefined ? '' : `if this resource is deleted, ${describeKept(clusterId)}`;
  return {
    Ready: readiness(input),
    Reconciling: reconciling(input, { members, stalled: stalled.status === true }),
    Stalled: stalled,
    Degraded: degradation(input, members),
    SpecValid: findings.SpecValid ?? yes('Valid'),
    NodesEligible: findings.NodesEligible ?? yes('Eligible'),
    MembershipStable: findings.MembershipStable ?? yes('Stable', kept),
    CredentialsValid: findings.CredentialsValid ?? yes('CredentialsFound'),
    CertificatesValid: findings.CertificatesValid ?? yes('CertificatesNotAsked'),
    PeersEncrypted: findings.PeersEncrypted ?? no('TlsDisabled'),
    ConfigApplied: findings.ConfigApplied ?? yes('ConfigInForce'),
    UpgradeSafe: findings.UpgradeSafe ?? upgradeSafety(input),
    Rebalancing: findings.Rebalancing ?? lastRebalancing(input),
    RemotesValid: findings.RemotesValid ?? yes('RemotesUsable'),
  };
}

/** A pass that ends early does not stop a move, so the condition stays. */
function lastRebalancing({ cluster }: StatusInput): Finding {
  const last = cluster.status.conditions?.find(({ type }) => type === 'Rebalancing');
  return last?.status === 'True' ? yes(last.reason as Reason, last.message) : no('Balanced');
}

/** Whether the layout tolerates a node restart at all. A blocked rollout overrides this with details. */
function upgradeSafety({ layout, spec }: StatusInput): Finding {
  const why = layout === undefined || spec === undefined ? undefined : cannotSpareNode(layout, keepOf(spec.update));
  return why === undefined ? yes('Safe') : no('LayoutCannotSpareNode', `rolling restarts wait for approval: ${why}`);
}

/** The first finding that requires an administrator. Stalled repeats it. */
function findStall({ SpecValid, CredentialsValid, CertificatesValid, ConfigApplied }: Findings): Finding | undefined {
  const refused = ConfigApplied?.reason === 'ConfigRefused' ? ConfigApplied : undefined;
  const failed = [SpecValid, CredentialsValid, CertificatesValid, refused].find((finding) => finding?.status === false);
  return failed === undefined ? undefined : yes(failed.reason, failed.message);
}

function readiness(input: StatusInput): Finding {
  if (input.cluster.deleting) return no('Deleting', 'pods are being deleted; data is retained');
  const { sets } = input;
  const unavailable = sets.filter((set) => set.state === 'ReadOnly' || set.state === 'Offline');
  if (!input.bootstrapped) {
    if (sets.length === 0) return no('Bootstrapping', 'no members are selected yet');
    const deadline = input.spec?.update.progressDeadlineSeconds;
    const outlook =
      unavailable.length > 0 || deadline === undefined
        ? ''
        : `; the cluster enters service without them once no member has become ready for ${deadline} s`;
    return no('Bootstrapping', `${nameSets(sets.filter((set) => set.state !== 'Healthy')).slice(0, 900)}${outlook}`);
  }
  if (unavailable.some(({ full }) => !full)) return no('SetsUnavailable', nameSets(unavailable));
  const unknown = sets.filter((set) => set.state === 'Unknown');
  if (unknown.length > 0 || sets.length === 0) return { status: 'Unknown', reason: 'SetsUnknown', message: nameSets(unknown) };
  if (unavailable.length > 0) return no('SetsFull', nameSets(unavailable));
  return yes('Serving', `${sets.length} of ${sets.length} sets are readable and writable`);
}

function reconciling(input: StatusInput, from: { readonly members: readonly MemberStatus[]; readonly stalled: boolean }): Finding {
  const { findings } = input;
  if (input.spec?.paused === true) return no('Paused', 'spec.paused is true: only the status is updated');
  if (from.stalled) return no('UpToDate', 'see Stalled');
  if (findings.Reconciling !== undefined) return findings.Reconciling;
  if (findings.NodesEligible?.status === false) return yes('NodesNotEligible', findings.NodesEligible.message);
  if (findings.ConfigApplied?.status === false) return yes('Progressing', findings.ConfigApplied.message);
  if (!input.bootstrapped) {
    const starting = from.members.filter((member) => member.state !== 'Serving');
    return yes('Progressing', starting.length === 0 ? 'waiting for every set to become Healthy' : nameMembers(starting));
  }
  return no('UpToDate');
}

function degradation(input: StatusInput, members: readonly MemberStatus[]): Finding {
  const wrong = input.sets.filter((set) => set.state !== 'Healthy');
  const lossy = wrong.filter(({ unrecoverable }) => unrecoverable > 0);
  if (lossy.length > 0 && input.bootstrapped) return yes('ObjectsUnrecoverable', nameSets(lossy));
  if (wrong.length > 0 && input.bootstrapped) return yes('SetsDegraded', nameSets(wrong));
  const unavailable = members.filter((member) => !isServing(member) && member.joining !== true);
  if (unavailable.length > 0 && input.bootstrapped) return yes('MembersNotServing', nameMembers(unavailable));
  if (!input.bootstrapped)
    return { status: 'Unknown', reason: 'NotInService', message: 'the sets have not all been Healthy at the same time yet' };
  return no('AllHealthy');
}

function phaseOf(input: StatusInput, conditions: Readonly<Record<ConditionType, Finding>>): NonNullable<ClusterStatus['phase']> {
  if (conditions.Stalled.status === true) return 'Failed';
  if (input.members.length === 0) return 'Pending';
  if (!input.bootstrapped) return 'Starting';
  if (conditions.Ready.status !== true && conditions.Ready.reason !== 'SetsFull') return 'Failed';
  return conditions.Degraded.status === true ? 'Degraded' : 'Ready';
}

function isServing(member: MemberStatus): boolean {
  return member.state === 'Serving' || member.state === 'CatchingUp' || member.state === 'Maintenance';
}

function countSets(sets: readonly SetHealth[]): NonNullable<ClusterStatus['setCounts']> {
  const count = (state: SetHealth['state']): number => sets.filter((set) => set.state === state).length;
  return {
    healthy: count('Healthy'),
    degraded: count('Degraded'),
    readOnly: count('ReadOnly'),
    offline: count('Offline'),
    unknown: count('Unknown'),
  };
}

function nameSets(sets: readonly SetHealth[]): string {
  return sets
    .map((set) => `set ${set.id} is ${set.state} (${set.voting} of ${set.data + set.parity} slots available): ${set.reason}`)
    .join('; ');
}

function nameMembers(members: readonly MemberStatus[]): string {
  return members.map(({ id, nodeName, state, message }) => `member ${id} (${nodeName}) is ${state}: ${message ?? ''}`).join('; ');
}

/** What is retained after the resource is deleted, and how to adopt it. */
export function describeKept(clusterId: string | undefined): string {
  const how = clusterId === undefined ? '' : `: set spec.adopt to ${clusterId} in a new resource to serve it again`;
  return `the drives keep their data${how}`;
}
