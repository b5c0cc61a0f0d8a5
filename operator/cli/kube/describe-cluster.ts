/** Formats a cluster's status for a terminal: first the problems and their impact, then members, erasure sets, data paths and links. */

import { formatDuration } from '../../../node/text/duration.ts';
import { textTable } from '../../../node/text/table.ts';
import { transferLines } from '../../../node/text/transfer-summary.ts';
import { unrestrictedLines } from '../../../node/text/unrestricted-roles.ts';
import { type ConditionType, type Reason, reasons } from '../../api/reasons.ts';
import { type ClusterLink, type ClusterStatus, type Condition, MAX_LINKS, type MemberStatus } from '../../api/status.ts';
import type { RawCluster } from '../../observe/observe.ts';
import { describeProgress } from '../../plan/health/healing.ts';
import { poolLines } from '../pool-lines.ts';

/** The healthy status of each condition. Conditions that are not listed never need attention. */
const GOOD: Readonly<Partial<Record<ConditionType, Condition['status']>>> = {
  Ready: 'True',
  Reconciling: 'False',
  Stalled: 'False',
  Degraded: 'False',
  SpecValid: 'True',
  NodesEligible: 'True',
  MembershipStable: 'True',
  CredentialsValid: 'True',
  CertificatesValid: 'True',
  ConfigApplied: 'True',
  UpgradeSafe: 'True',
};
/** Reasons that are shown although the status is good. */
const ALSO_SHOWN: readonly string[] = [
  'Paused',
  'CertificateExpiresSoon',
  'LinksNotEncrypted',
  'GuardsMissing',
  'GuardsRefused',
  'BudgetNotEnforced',
  'NodeMarkedForRemoval',
];

/** An Event of type Warning. */
export type Warning = { readonly time: string; readonly reason: string; readonly message: string };

/** `warnings`: a string says why they are unknown. */
export function describeCluster({ metadata, status }: RawCluster, warnings: readonly Warning[] | string): string {
  const title = `cluster ${metadata?.namespace}/${metadata?.name}`;
  if (status?.conditions === undefined) return `${title}: not reconciled by an operator yet`;
  const old = status.observedGeneration === metadata?.generation ? [] : ['the operator has not observed the latest generation yet'];
  const attention = [...old, ...status.conditions.filter(isNotable).map(describeCondition)];
  return [
    `${title}: ${summary(status)}`,
    ...(status.endpoints?.s3 === undefined ? [] : [`S3 at ${status.endpoints.s3}, cluster id ${status.clusterId}`]),
    ...(status.masterKeys === undefined ? [] : [`master key for new objects: ${status.masterKeys[0]}`]),
    ...section('Needs attention', [...attention, ...unrestrictedLines(status.unrestrictedRoles)]),
    ...(status.rdmaClients === undefined ? [] : [status.rdmaClients]),
    ...section(
      'Ineligible nodes',
      (status.candidates ?? []).map(({ nodeName, reason }) => `${nodeName}: ${reason}`),
    ),
    ...section('Pools', poolLines(status.pools ?? [], status.rebalance)),
    ...section('Members', memberLines(status.members ?? [])),
    ...section('Replaced nodes', (status.members ?? []).flatMap(replacedLines)),
    ...section(
      'Sets that are not Healthy',
      (status.sets ?? []).map(({ id, state, voting, reason }) => `set ${id} is ${state}, ${voting} slots available: ${reason ?? ''}`),
    ),
    ...(status.transfers === undefined ? [] : ['', ...transferLines(status.transfers, status.transfers.lastUpdateTime)]),
    ...section('Linked buckets', linkLines(status.links ?? [])),
    ...section('Latest warnings', typeof warnings === 'string' ? [warnings] : warningLines(warnings, status.conditions)),
  ].join('\n');
}

function summary({ phase, membersReady, setsHealthy, writable, version }: ClusterStatus): string {
  return [
    phase ?? 'Pending',
    ...(membersReady === undefined ? [] : [`${membersReady} nodes serving`]),
    ...(setsHealthy === undefined ? [] : [`${setsHealthy} sets healthy`, writable === true ? 'all writable' : 'not all writable']),
    ...(version?.current === undefined ? [] : [`version ${version.current}`]),
  ].join(', ');
}

function isNotable({ type, status, reason }: Condition): boolean {
  if (type === 'Rebalancing') return !reasons[reason as Reason]?.impact.startsWith('none') && reason !== 'Paused';
  if (reason === 'NotEvaluated') return false;
  const good = GOOD[type as ConditionType];
  return ALSO_SHOWN.includes(reason) || (good !== undefined && status !== good);
}

function warningLines(warnings: readonly Warning[], conditions: readonly Condition[]): readonly string[] {
  return warnings.map(({ time, reason, message }) => `${time} ${reason}${hasEnded(reason, conditions) ? ' (ended)' : ''}: ${message}`);
}

/** Events outlive their cause. A condition has only one reason, which may hide others, so it must be healthy again. */
function hasEnded(reason: string, conditions: readonly Condition[]): boolean {
  const own = conditions.find(({ type }) => type === reasons[reason as Reason]?.place);
  if (own === undefined || own.reason === 'NotEvaluated' || isNotable(own)) return false;
  return conditions.every((condition) => condition.reason !== reason);
}

function describeCondition({ type, status, reason, message }: Condition): string {
  const impact = reasons[reason as Reason]?.impact;
  const meaning = impact === undefined || impact.startsWith('none') ? '' : `\n    Impact: ${impact}`;
  return `${type} is ${status} (${reason})${message === '' ? '' : `: ${message}`}${meaning}`;
}

function memberLines(members: readonly MemberStatus[]): readonly string[] {
  if (members.length === 0) return [];
  const hasStorage = members.some(({ storageAddress }) => storageAddress !== undefined);
  const rows = members.map(({ id, nodeName, podName, state, engine, storageAddress, rdma }) => [
    String(id),
    nodeName,
    podName ?? '-',
    state ?? '-',
    engine ?? '-',
    ...(hasStorage ? [storageAddress ?? '-'] : []),
    rdma ?? '-',
  ]);
  const troubles = members.flatMap(({ id, reason, message, healing }) => {
    if (reason === undefined && (message === undefined || message === '')) return [];
    const progress = healing === undefined ? '' : ` (${describeProgress(healing)})`;
    return [`member ${id}: ${[reason, message].filter(Boolean).join(': ')}${progress}`];
  });
  const titles = ['ID', 'NODE', 'POD', 'STATE', 'ENGINE', ...(hasStorage ? ['STORAGE'] : []), 'RDMA'];
  return [...textTable([titles, ...rows]).split('\n'), ...troubles];
}

function linkLines(links: readonly ClusterLink[]): readonly string[] {
  if (links.length === 0) return [];
  const rows = links.map(({ bucket, state, lagSeconds, lastVerification = '-', reason = '-' }) => [
    bucket,
    state,
    formatDuration(lagSeconds),
    lastVerification,
    reason,
  ]);
  return [
    ...textTable([['BUCKET', 'STATE', 'LAG', 'VERIFIED', 'REASON'], ...rows]).split('\n'),
    ...(links.length < MAX_LINKS ? [] : [`These are the first ${MAX_LINKS}. For all links, run: openlake remote status`]),
    ...(links.some(({ reason }) => reason !== undefined) ? ['For details and keys, run: openlake remote status BUCKET'] : []),
  ];
}

function replacedLines({ id, nodeName, incarnation = 0, previousNodes = [] }: MemberStatus): readonly string[] {
  return previousNodes.map((previous) => {
    const state = previous.online ? 'online, fenced' : 'offline, fenced';
    return `${previous.nodeName} (${state}): was member ${id} until ${previous.replacedAt}; incarnation ${incarnation} runs on ${nodeName}`;
  });
}

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ['', `${title}:`, ...lines.map((line) => `  ${line}`)];
}
