/**
 * `kubectl openlake plan`: shows what applying a resource would do.
 *
 * The API server checks the resource in a dry run. Then it is planned as the operator does it, with placeholders for secrets.
 */
import type { KubernetesObject, V1Node } from '@kubernetes/client-node';
import { describeProblem } from '../../../node/config/check.ts';
import { messageOf } from '../../../node/text/message-of.ts';
import { isTooOld, OLDEST_RELEASE } from '../../../node/text/release.ts';
import { RESTART_FIELDS } from '../../api/annotations.ts';
import { GROUP, KIND, type OpenLakeCluster, SpecSchema, VERSION } from '../../api/cluster.ts';
import type { PoolSpec } from '../../api/pool.ts';
import type { ClusterStatus, MemberStatus } from '../../api/status.ts';
import { splitUnknown } from '../../api/unknown-fields.ts';
import { keepOf } from '../../api/update.ts';
import { type ValidationResult, validateCluster } from '../../api/validate.ts';
import { cannotSpareNode, withPlacedPools } from '../../desired/layout.ts';
import { changedFields } from '../../desired/revision.ts';
import { isForbidden, isNotFound, isRefused, unless } from '../../kube/errors.ts';
import { getObject } from '../../kube/patch.ts';
import { resourcePath, resources } from '../../kube/resources.ts';
import { describeProblems, readDocument } from '../../local/resource/read-resource.ts';
import { observeNode } from '../../observe/nodes.ts';
import { markTaken, observeOthers, type RawCluster } from '../../observe/observe.ts';
import { listMembers } from '../../plan/health/member-names.ts';
import { describeNodeHazards, whyTolerationsAreRefused } from '../../plan/health/node-hazards.ts';
import { checkPools } from '../../plan/members/check-members.ts';
import { drainDeadline, drainDeadlineLines } from '../../plan/members/drain-deadline.ts';
import { forecast, forecastLines } from '../../plan/members/forecast.ts';
import { candidatesFor } from '../../plan/members/former-nodes.ts';
import { type ClusterPlan, planCluster } from '../../plan/members/plan-cluster.ts';
import { chooseRdma, resourcesByPool } from '../../plan/members/rdma.ts';
import { averageDrives, type Preview, previewPools } from '../../plan/pools/preview.ts';
import { isChanging } from '../../plan/pools/states.ts';
import { describeUpgrade } from '../../plan/resource/check-release.ts';
import { storedSpecInEffect } from '../../plan/resource/choose-spec.ts';
import { findConflicts, hostRequirements } from '../../plan/resource/conflicts.ts';
import { findShortage } from '../../plan/restart/obstacles.ts';
import type { Candidate, ObservedNode } from '../../plan/snapshot.ts';
import { hiddenSecrets } from '../plan.ts';
import type { Access } from './access.ts';
import { listChanges } from './changes.ts';

/** `final`: the cause is the resource, not permissions. */
type Refusal = { readonly message: string; readonly final: boolean };

type Description = { readonly lines: readonly string[]; readonly refused: boolean };

/** Returns the exit code: 1 if the resource or a change of pools would be refused, pods could not run, or the nodes are too old. */
export async function showPlan(
  access: Access,
  options: { readonly file: string; readonly print: (text: string) => void },
): Promise<number> {
  const { name: file, document } = readDocument(options.file);
  const { lines, refused } = await describePlan(access, { file, document: document as KubernetesObject | undefined });
  options.print(lines.join('\n'));
  return refused ? 1 : 0;
}

async function describePlan(
  access: Access,
  from: { readonly file: string; readonly document: KubernetesObject | undefined },
): Promise<Description> {
  const namespace = from.document?.metadata?.namespace ?? access.namespace;
  const document = { ...from.document, metadata: { ...from.document?.metadata, namespace } };
  const asked = validateCluster(document);
  if (asked.kind === 'invalid') return { lines: [describeProblems(from.file, asked.problems)], refused: true };
  const { name } = asked.cluster.metadata;
  const title = `cluster ${namespace}/${name}`;
  const live = await readLive(access, { namespace, name });
  const conflicts = describeConflicts(asked.cluster, [live, document]);
  if (conflicts.length > 0) {
    return {
      lines: [`${title}: its pods could not run, so none would be created or restarted (FieldsConflict):`, ...conflicts],
      refused: true,
    };
  }
  const before = live === undefined ? undefined : validateCluster(asResource(live, { namespace, name }));
  const refusal = checkTolerations(asked.cluster, before) ?? (await tryApply(access, document));
  if (refusal?.final === true) return { lines: [`${title}: the API server rejects it: ${refusal.message}`], refused: true };
  const notes = [
    ...(refusal === undefined ? [] : [`server-side dry run skipped: ${refusal.message}`]),
    ...describeVersion(asked.cluster),
    ...hostRequirements(asked.cluster.spec).map((text) => `warning: ${text}`),
  ];
  if (live === undefined || before?.kind !== 'ok') {
    return { lines: [`${title} is new`, ...notes, ...describeNew(asked.cluster, await readNodes(access, { namespace }))], refused: false };
  }
  const changes = listChanges(before.cluster.spec, asked.cluster.spec);
  const { status = { observedGeneration: -1 } } = live;
  const release = status.version?.current;
  if (isTooOld(release)) {
    const advice = `it would not be applied (UpgradeRequired): the cluster has release ${release}; ${describeUpgrade({ namespace, name })}`;
    const heading = changes.length === 0 ? `${title}: nothing changes` : `${title} changes:`;
    return { lines: [heading, ...changes.map((change) => `  ${change}`), ...notes, advice], refused: true };
  }
  const pools = await describePools(access, { cluster: asked.cluster, live });
  const nodes = await readNodes(access, { namespace });
  const shortages = describeShortages(asked.cluster, planWith(asked.cluster, { status, nodes: [] }), nodes);
  const outlook = [
    ...shortages,
    ...pools.lines,
    ...describeSpeed(asked.cluster, status, nodes),
    ...describeHazards(asked.cluster, status, nodes),
  ];
  if (changes.length === 0) return { lines: [`${title}: nothing changes`, ...notes, ...outlook], refused: pools.isRefused };
  const effects = describeEffects({ before: before.cluster, after: asked.cluster, status });
  const lines = [`${title} changes:`, ...changes.map((change) => `  ${change}`), ...notes, ...effects, ...outlook];
  return { lines, refused: pools.isRefused || shortages.length > 0 };
}

/** An apply keeps the annotations of the live resource, so those of all `versions` count. */
function describeConflicts({ spec }: OpenLakeCluster, versions: readonly (KubernetesObject | undefined)[]): readonly string[] {
  const annotations = Object.fromEntries(versions.flatMap((version) => Object.entries(version?.metadata?.annotations ?? {})));
  return findConflicts(spec, annotations).map((conflict) => `  ${describeProblem(conflict)}`);
}

/** For each pool, the first member whose node is too small for its pod. */
function describeShortages({ spec }: OpenLakeCluster, plan: ClusterPlan, nodes: readonly ObservedNode[] | string): readonly string[] {
  if (plan.kind === 'blocked' || typeof nodes === 'string') return [];
  return plan.children.daemonSets.flatMap((daemonSet) => {
    const { metadata, spec: template } = daemonSet.spec?.template ?? {};
    const members = plan.members.filter(({ pool }) => pool === metadata?.labels?.[`${GROUP}/pool`]);
    const own = nodes.filter(({ name }) => members.some(({ nodeName }) => nodeName === name));
    const [shortage] = own.flatMap((node) => findShortage(node, { spec, template }) ?? []);
    return shortage === undefined ? [] : [`a pod could not run: ${shortage}`];
  });
}

/** The API server does not name the entry, and its dry run may be forbidden. */
function checkTolerations({ spec }: OpenLakeCluster, before: ValidationResult | undefined): Refusal | undefined {
  const message = before?.kind === 'invalid' ? undefined : whyTolerationsAreRefused(spec, before?.cluster.spec);
  return message === undefined ? undefined : { message, final: true };
}

function describeVersion({ spec }: OpenLakeCluster): readonly string[] {
  return isTooOld(spec.version)
    ? [`warning: spec.version is ${spec.version}: the operator manages only nodes of ${OLDEST_RELEASE} or newer`]
    : [];
}

function describeSpeed(
  cluster: OpenLakeCluster,
  { layout, members = [], rdma, tlsDefault, s3Certificate }: ClusterStatus,
  nodes: readonly ObservedNode[] | string,
): readonly string[] {
  if (layout === undefined) return [];
  const placement = typeof nodes === 'string' ? undefined : { members, nodes };
  return [
    ...drainDeadlineLines(drainDeadline(cluster.spec, layout.sets)),
    ...forecastLines(forecast(cluster, { layout, rdma, placement, tls: { tlsDefault, s3Certificate } })),
  ];
}

function describeHazards(
  { spec }: OpenLakeCluster,
  { members = [] }: { readonly members?: readonly MemberStatus[] },
  nodes: readonly ObservedNode[] | string,
): readonly string[] {
  const own = typeof nodes === 'string' ? [] : nodes.filter(({ name }) => members.some(({ nodeName }) => nodeName === name));
  const hazards = describeNodeHazards(own, spec);
  return hazards === undefined ? [] : [`warning: it would serve, but be Stalled (BudgetNotEnforced): ${hazards}`];
}

/** The move that is in progress, and those that the resource asks for. */
async function describePools(
  access: Access,
  { cluster, live }: { readonly cluster: OpenLakeCluster; readonly live: RawCluster },
): Promise<Preview> {
  const { members, layout, pools = [], rebalance } = live.status ?? {};
  if (members === undefined || layout === undefined) return { lines: [], isRefused: false };
  const from = { namespace: cluster.metadata.namespace, exceptUid: live.metadata?.uid };
  const nodes = isChanging(cluster.spec.pools, { members, layout }) ? await readNodes(access, from) : [];
  const candidatesOf = (pool: PoolSpec): Candidate[] =>
    typeof nodes === 'string' ? [] : candidatesFor(pool, { cluster, members, layout, nodes });
  const preview = previewPools({ cluster, members, layout, rebalance, drives: averageDrives(layout, pools), candidatesOf });
  return typeof nodes === 'string'
    ? { ...preview, lines: [`cannot determine the nodes of new pools: ${nodes}`, ...preview.lines] }
    : preview;
}

async function readLive({ client }: Access, place: { readonly namespace: string; readonly name: string }): Promise<RawCluster | undefined> {
  return await unless([isNotFound], getObject(client, resources.clusters, place));
}

/** With the spec that is in effect. */
export function asResource(live: RawCluster, metadata: { readonly namespace: string; readonly name: string }): object {
  const spec = storedSpecInEffect({ ...metadata, annotations: live.metadata?.annotations, spec: live.spec, status: live.status });
  return { apiVersion: `${GROUP}/${VERSION}`, kind: KIND, metadata, spec: splitUnknown(SpecSchema, spec, 'spec').known };
}

/** Why the API server rejects the resource; undefined if it accepts it. */
async function tryApply({ client }: Access, document: KubernetesObject): Promise<Refusal | undefined> {
  const { name, namespace } = document.metadata ?? {};
  const query = { dryRun: 'All', fieldManager: 'openlake-plan', force: true };
  const path = resourcePath(resources.clusters, { namespace, name });
  try {
    await client.request({ method: 'PATCH', path, query, body: document, contentType: 'application/apply-patch+yaml' });
    return undefined;
  } catch (error) {
    if (isRefused(error) || isForbidden(error) || isNotFound(error)) return { message: messageOf(error), final: isRefused(error) };
    throw error;
  }
}

/** All nodes, with members of other clusters marked. An error message if listing them is forbidden. */
export async function readNodes(
  { client }: Access,
  from: { readonly namespace: string; readonly exceptUid?: string | undefined },
): Promise<readonly ObservedNode[] | string> {
  try {
    const [nodes, clusters] = await Promise.all(
      [resources.nodes, resources.clusters].map((resource) =>
        client.request({ method: 'GET', path: resourcePath(resource, { namespace: from.namespace }) }),
      ),
    );
    const others = observeOthers((clusters as { readonly items: readonly RawCluster[] }).items, { uid: from.exceptUid ?? '' });
    return (nodes as { readonly items: readonly V1Node[] }).items.map((node) => markTaken(observeNode(node), others));
  } catch (error) {
    return messageOf(error);
  }
}

function describeNew(cluster: OpenLakeCluster, nodes: readonly ObservedNode[] | string): readonly string[] {
  if (typeof nodes === 'string') return [`cannot determine its nodes: ${nodes}`];
  const result = planWith(cluster, { status: { observedGeneration: -1 }, nodes });
  if (result.kind === 'blocked') return [`it would wait: ${result.message}`];
  const rdma = chooseRdma(cluster.spec, { members: result.members, nodes, recorded: undefined });
  return [
    `members would be ${listMembers(result.members)}`,
    ...describeShortages(cluster, result, nodes),
    ...result.layout.pools.map(
      ({ name, setSize, parity, writesLose, readsLose }) =>
        `pool ${name}: ${setSize - parity} data and ${parity} parity shards; node failures tolerated: ${writesLose.nodes} for writes, ${readsLose.nodes} for reads`,
    ),
    ...drainDeadlineLines(drainDeadline(cluster.spec, result.layout.sets)),
    ...forecastLines(forecast(cluster, { layout: result.layout, rdma, placement: { members: result.members, nodes } })),
    ...result.warnings.map((warning) => `warning: ${warning}`),
    ...describeHazards(cluster, result, nodes),
  ];
}

/** What the operator would do for a change of a running cluster. */
function describeEffects(of: {
  readonly before: OpenLakeCluster;
  readonly after: OpenLakeCluster;
  readonly status: ClusterStatus;
}): readonly string[] {
  const { before, after, status } = of;
  const missing = checkPools(after, status.layout);
  if (missing !== undefined) return [`it would not be applied (${missing.reason}): ${missing.message}`];
  if (status.members === undefined) return ['no nodes are selected yet, so no pod is restarted'];
  const notes = describeReplacements(after, status);
  const [old, next] = [restartFieldsOf(before, status), restartFieldsOf(after, status)];
  if (typeof next === 'string') return [...notes, `it would wait: ${next}`];
  const causes = new Map(
    [...next].map(([pool, fields]) => [pool, changedFields((typeof old === 'string' ? '' : old.get(pool)) ?? '', fields)]),
  );
  const restarted = [...causes].flatMap(([pool, fields]) => (fields.length === 0 ? [] : [pool]));
  if (restarted.length === 0) return [...notes, 'no pod is restarted'];
  const pods = status.members.filter((member) => restarted.includes(member.pool)).length;
  const cause = [...new Set([...causes.values()].flat())].join(', ');
  const unsafe = status.layout === undefined ? undefined : cannotSpareNode(status.layout, keepOf(after.spec.update));
  return [
    ...notes,
    `${pods} pods of ${restarted.join(', ')} are restarted for ${cause}, one at a time in each erasure set${after.spec.paused ? ', once spec.paused is false' : ''}`,
    ...(unsafe === undefined ? [] : [`each restart waits for approval: ${unsafe}`]),
  ];
}

function describeReplacements({ spec }: OpenLakeCluster, { members = [] }: ClusterStatus): string[] {
  return members.flatMap(({ id, nodeName, incarnation = 0 }) => {
    const entry = spec.replacement?.members?.find((candidate) => candidate.id === id && candidate.incarnation === incarnation + 1);
    return entry === undefined ? [] : [`member ${id} moves from ${nodeName} to ${entry.nodeName}, whose drives are backfilled`];
  });
}

/** The restart fields of each pool (desired/revision.ts). An error message if the cluster cannot be planned. */
function restartFieldsOf(cluster: OpenLakeCluster, status: ClusterStatus): ReadonlyMap<string, string> | string {
  const result = planWith(cluster, { status, nodes: [] });
  if (result.kind === 'blocked') return result.message;
  return new Map(
    withPlacedPools(cluster, status.layout).spec.pools.map((pool, index) => [
      pool.name,
      result.children.daemonSets[index]?.spec?.template.metadata?.annotations?.[RESTART_FIELDS] ?? '',
    ]),
  );
}

function planWith(
  cluster: OpenLakeCluster,
  from: { readonly status: ClusterStatus; readonly nodes: readonly ObservedNode[] },
): ClusterPlan {
  const { clusterId, bootstrapped = false, members = [], layout } = from.status;
  const rdma = chooseRdma(cluster.spec, { members, nodes: from.nodes, recorded: from.status.rdma });
  const { clusterId: hiddenId, ...secrets } = hiddenSecrets(cluster);
  return planCluster({
    cluster,
    candidates: from.nodes,
    secrets,
    rdmaResources: resourcesByPool(rdma),
    recorded: { clusterId: clusterId ?? hiddenId, bootstrapped, members, layout },
  });
}
