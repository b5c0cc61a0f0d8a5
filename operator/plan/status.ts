/** Builds the complete status of a cluster from the observations and decisions of one pass. apply/status.ts writes it if it changed. */

import { isTooOld } from '../../node/text/release.ts';
import { mergeRoleNames } from '../../node/text/unrestricted-roles.ts';
import type { ClusterSpec } from '../api/cluster.ts';
import { consolePortOf, publicUrlsOf } from '../api/console.ts';
import type { ConditionType, Reason } from '../api/reasons.ts';
import type { PoolStatus, RebalanceStatus } from '../api/rebalance.ts';
import { batchOf, type ClusterStatus, type LayoutStatus, type MemberStatus } from '../api/status.ts';
import { keepOf } from '../api/update.ts';
import { cannotSpareNode } from '../desired/layout.ts';
import { consoleName } from '../desired/names.ts';
import { type Finding, no, writeConditions, yes } from './conditions.ts';
import { summarizeProgress } from './health/healing.ts';
import { describeLinks } from './health/links.ts';
import { describeStates } from './health/member-names.ts';
import { describeMember } from './health/members.ts';
import { restrictsRdmaClients, whyJobsAvoidRdma } from './health/rdma-clients.ts';
import { isWritable, type SetHealth } from './health/sets.ts';
import { isExplainedByStarts, wereNodesStarting } from './health/starting.ts';
import { describeTransfers } from './health/transfers.ts';
import { assessProgress, type Parts, type ProgressInput } from './progress.ts';

/** `spec` is undefined while the resource is not valid. */
export type StatusInput = ProgressInput & {
  /** The release for whose nodes the cluster is left alone (resource/check-release.ts). */
  readonly oldRelease: string | undefined;
  readonly clusterId: string | undefined;
  readonly layout: LayoutStatus | undefined;
  readonly sets: readonly SetHealth[];
  readonly pools: readonly PoolStatus[] | undefined;
  readonly rebalance: RebalanceStatus | undefined;
  readonly candidates: NonNullable<ClusterStatus['candidates']>;
  readonly rdma: NonNullable<ClusterStatus['rdma']>;
  readonly rdmaReturns: NonNullable<ClusterStatus['rdmaReturns']>;
  readonly certificates: NonNullable<ClusterStatus['certificates']>;
  readonly tlsDefault: ClusterStatus['tlsDefault'];
  readonly s3Certificate: ClusterStatus['s3Certificate'];
  /** Whether nodes reject S3 clients without TLS. */
  readonly isS3Private: boolean;
  /** Whether S3 clients are told to use TLS, which may come before it is required. */
  readonly isS3Https: boolean;
  readonly masterKeys: NonNullable<ClusterStatus['masterKeys']>;
  readonly config: ClusterStatus['config'];
  readonly lastValidSpec: string | undefined;
  /** The conditions whose steps have run. Only these can be True without a finding. */
  readonly checked: readonly ConditionType[];
};

const NOT_EVALUATED: Finding = { status: 'Unknown', reason: 'NotEvaluated', message: 'see Stalled and Reconciling' };

export function buildStatus(input: StatusInput): ClusterStatus {
  const { cluster, spec, sets } = input;
  const members = input.members.map(describeMember);
  const serving = members.filter(isServing).length;
  const healthy = sets.filter((set) => set.state === 'Healthy').length;
  const unhealthy = sets.filter((set) => set.state !== 'Healthy').slice(0, 50);
  const parts = findConditions(input, members);
  const { Reconciling, Stalled, isBlocked, ...deadline } = assessProgress(input, parts);
  const conditions = { ...parts, Reconciling, Stalled };
  const previous = cluster.status;
  const healing = summarizeProgress(members);
  return {
    observedGeneration: cluster.generation,
    phase: phaseOf(input, conditions, isBlocked),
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
    ...versionOf(input),
    ...(input.candidates.length === 0 ? {} : { candidates: [...input.candidates].slice(0, 50) }),
    ...linksOf(input),
    ...unrestrictedRolesOf(input),
    ...transfersOf(input),
    ...deadline,
    ...(input.rollout === undefined ? {} : { rollout: input.rollout }),
    ...(members.length === 0 ? {} : { rdma: input.rdma }),
    ...rdmaClientsOf(input),
    ...(input.rdmaReturns.length === 0 ? {} : { rdmaReturns: input.rdmaReturns }),
    ...(input.certificates.length === 0 ? {} : { certificates: input.certificates }),
    ...(input.tlsDefault === undefined ? {} : { tlsDefault: input.tlsDefault }),
    ...(input.s3Certificate === undefined ? {} : { s3Certificate: input.s3Certificate }),
    ...(input.masterKeys.length === 0 ? {} : { masterKeys: [...input.masterKeys] }),
    ...(input.config === undefined ? {} : { config: input.config }),
    ...(input.lastValidSpec === undefined ? {} : { lastValidSpec: input.lastValidSpec }),
    ...endpointsOf(input),
    conditions: writeConditions(conditions, { previous: previous.conditions ?? [], generation: cluster.generation, nowMs: input.nowMs }),
  };
}

function versionOf({ cluster, spec, members, oldRelease }: StatusInput): Pick<ClusterStatus, 'version'> {
  const reported = [...new Set(members.flatMap(({ answer }) => answer?.info?.version ?? []))];
  const last = cluster.status.version?.current;
  // The pods that follow a complete stop must not pass for old ones while they start.
  const current = oldRelease ?? (reported.length === 1 ? reported[0] : isTooOld(last) ? undefined : last);
  if (spec === undefined) return oldRelease === undefined ? {} : { version: { current: oldRelease } };
  return { version: { target: spec.version, ...(current === undefined ? {} : { current }) } };
}

function endpointsOf({ cluster, spec, members, isS3Private, isS3Https }: StatusInput): Pick<ClusterStatus, 'endpoints'> {
  if (spec === undefined || members.length === 0) return {};
  const scheme = isS3Private ? 'https' : 'http';
  return {
    endpoints: {
      s3: `${isS3Https ? 'https' : scheme}://${cluster.name}.${cluster.namespace}.svc:${spec.network.s3Port}`,
      admin: `${scheme}://${cluster.name}-nodes.${cluster.namespace}.svc:${spec.network.adminPort}`,
      ...consoleEndpoint(spec, `${scheme}://${consoleName(cluster)}.${cluster.namespace}.svc`),
    },
  };
}

function rdmaClientsOf({ spec, members, rdma, isS3Https, tlsDefault }: StatusInput): Pick<ClusterStatus, 'rdmaClients'> {
  const hasDevices = rdma.length > 0 || members.some(({ answer }) => (answer?.info?.rdma?.devices?.length ?? 0) > 0);
  const rdmaClients = spec && whyJobsAvoidRdma(spec, { isS3Https, hasDevices, isRestricted: restrictsRdmaClients({ tlsDefault }) });
  return rdmaClients === undefined ? {} : { rdmaClients };
}

function linksOf({ members, cluster, nowMs }: StatusInput): Pick<ClusterStatus, 'links'> {
  const reports = members.map(({ answer }) => answer?.info && (answer.info.links ?? []));
  const links = describeLinks({ reports, previous: cluster.status.links ?? [], nowMs });
  return links.length === 0 ? {} : { links };
}

/** While no member answers, the last list stays. */
function unrestrictedRolesOf({ members, cluster }: StatusInput): Pick<ClusterStatus, 'unrestrictedRoles'> {
  const reports = members.flatMap(({ answer }) => answer?.info ?? []).map(({ unrestrictedRoles }) => unrestrictedRoles);
  const unrestrictedRoles = mergeRoleNames(reports.length === 0 ? [cluster.status.unrestrictedRoles] : reports);
  return unrestrictedRoles.length === 0 ? {} : { unrestrictedRoles };
}

function transfersOf({ members, cluster, nowMs }: StatusInput): Pick<ClusterStatus, 'transfers'> {
  const reports = members.map(({ answer }) => answer?.info?.transfers);
  const transfers = describeTransfers({ reports, previous: cluster.status.transfers, nowMs });
  return transfers === undefined ? {} : { transfers };
}

/** The public URL if there is one, otherwise that of the Service. */
function consoleEndpoint(spec: ClusterSpec, service: string): { readonly console?: string } {
  const port = consolePortOf(spec);
  return port === undefined ? {} : { console: publicUrlsOf(spec.console).url ?? `${service}:${port}` };
}

/** The finding of the pass for each condition, or else one derived from members and sets. */
function findConditions(input: StatusInput, members: readonly MemberStatus[]): Parts {
  const { findings, clusterId, checked } = input;
  // Reported in advance, because deleting a namespace also deletes the status.
  const kept = clusterId === undefined ? '' : `if this resource is deleted, ${describeKept(clusterId)}`;
  const found = (type: ConditionType, otherwise = NOT_EVALUATED): Finding =>
    findings[type] ?? (checked.includes(type) ? otherwise : NOT_EVALUATED);
  return {
    Ready: readiness(input),
    Degraded: degradation(input, members),
    SpecValid: found('SpecValid', yes('Valid')),
    NodesEligible: found('NodesEligible', yes('Eligible')),
    MembershipStable: found('MembershipStable', yes('Stable', kept)),
    CredentialsValid: found('CredentialsValid', yes('CredentialsFound')),
    ConfigApplied: found('ConfigApplied', configInForce(input)),
    CertificatesValid: found('CertificatesValid'),
    PeersEncrypted: found('PeersEncrypted'),
    UpgradeSafe: found('UpgradeSafe', upgradeSafety(input)),
    Rebalancing: findings.Rebalancing ?? lastRebalancing(input),
    RemotesValid: found('RemotesValid', yes('RemotesUsable')),
    DrainProtected: found('DrainProtected'),
  };
}

/** Members that do not answer read the configuration when they start. */
function configInForce({ members }: StatusInput): Finding {
  if (members.some(({ answer }) => answer?.config !== undefined)) return yes('ConfigInForce');
  return { ...NOT_EVALUATED, message: 'no member reports its configuration' };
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

function degradation(input: StatusInput, members: readonly MemberStatus[]): Finding {
  if (!input.bootstrapped)
    return { status: 'Unknown', reason: 'NotInService', message: 'the sets have not all been Healthy at the same time yet' };
  const wrong = input.sets.filter((set) => set.state !== 'Healthy');
  const lossy = wrong.filter(({ unrecoverable }) => unrecoverable > 0);
  if (lossy.length > 0) return yes('ObjectsUnrecoverable', nameSets(lossy));
  const unavailable = members.filter((member) => !isServing(member) && member.joining !== true);
  if (wrong.length + unavailable.length === 0) return no('AllHealthy');
  const finding = wrong.length > 0 ? yes('SetsDegraded', nameSets(wrong)) : yes('MembersNotServing', describeStates(unavailable));
  const { nowMs, findings, rollout, cluster } = input;
  const isRolling = findings.Reconciling?.reason === 'RollingRestart' && findings.Stalled?.reason !== 'RolloutStuck';
  const restarting = isRolling ? batchOf(rollout).map(({ id }) => id) : [];
  const shortfall = { nowMs, restarting, members: input.members, unavailable: unavailable.map(({ id }) => id), sets: wrong };
  const isStarting = (restarting.length > 0 || wereNodesStarting(cluster.status)) && isExplainedByStarts(shortfall);
  return isStarting ? no('NodesStarting', finding.message) : finding;
}

function phaseOf(
  input: StatusInput,
  conditions: Readonly<Record<ConditionType, Finding>>,
  isBlocked: boolean,
): NonNullable<ClusterStatus['phase']> {
  if (isBlocked) return 'Failed';
  if (input.members.length === 0) return 'Pending';
  if (!input.bootstrapped) return 'Starting';
  if (conditions.Ready.status !== true && conditions.Ready.reason !== 'SetsFull') return 'Failed';
  const isHeldUp = conditions.Stalled.status === true && conditions.Stalled.reason !== 'BudgetNotEnforced';
  const isUnguarded = isHeldUp && ['GuardsMissing', 'GuardsRefused'].includes(conditions.DrainProtected.reason);
  return conditions.Degraded.status === true || isUnguarded ? 'Degraded' : 'Ready';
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

/** What is retained after the resource is deleted, and how to adopt it. */
export function describeKept(clusterId: string | undefined): string {
  const how = clusterId === undefined ? '' : `: set spec.adopt to ${clusterId} in a new resource to serve it again`;
  return `the drives keep their data${how}`;
}
