/**
 * Whether drains are guarded. A PodDisruptionBudget protects only pods that run, so a node without a guard can be drained at any time. And
 * it protects only against those who wait for it.
 */
import type { ClusterSpec } from '../../api/cluster.ts';
import { type Finding, no, yes } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { isLost, removalMarkOf, whyLeaving } from '../health/machine.ts';
import { listNodes } from '../health/member-names.ts';
import type { ObservedMember } from '../health/members.ts';
import { describeNodeHazards } from '../health/node-hazards.ts';
import { platformsOf } from '../health/platforms.ts';
import type { PlacedCluster } from '../members/place-members.ts';

/** While new guards start, the Deployment still reports that those of its previous template were refused. */
const STARTING_MS = 15_000;

/** Undefined if the guards were not observed. */
export function checkGuards({ snapshot, status }: Draft, { children, resource }: PlacedCluster): Finding | undefined {
  const { guards, cluster, nowMs } = snapshot;
  if (children.guards.length === 0) return no('GuardsDisabled', 'spec.disruption.guard is false');
  if (guards === undefined) return undefined;
  const living = guards.filter(({ deletedAtMs }) => deletedAtMs === undefined);
  // A drain has to evict the guard.
  const inService = status.members.filter((observed) => !isLost(observed) && whyLeaving(observed.node) === undefined);
  const bare = inService.map(({ member }) => member.nodeName).filter((name) => !living.some((pod) => pod.nodeName === name && pod.running));
  const budgets = children.guards.map(({ budget }) => budget.metadata?.name);
  const absent = budgets.filter((name) => !snapshot.children.some((child) => child.kind === 'PodDisruptionBudget' && child.name === name));
  if (absent.length > 0) return no('GuardsMissing', `PodDisruptionBudget ${absent.join(', ')} does not exist`);
  if (bare.length === 0) return checkPlatforms(status.members, resource.spec);

  const effect = `no guard pod runs on ${listNodes(bare)}, so drains there are not blocked`;
  const refusal = snapshot.children.find(({ kind, failure }) => kind === 'Deployment' && failure !== undefined)?.failure;
  const isStarting =
    cluster.status.observedGeneration !== cluster.generation || living.some(({ createdAtMs = 0 }) => nowMs - createdAtMs < STARTING_MS);
  if (refusal !== undefined && !isStarting) return no('GuardsRefused', `${effect}: ${refusal}; see spec.disruption.guardPod`);
  const trouble = living.find((pod) => !pod.running && pod.trouble !== '')?.trouble ?? refusal;
  return no('GuardsMissing', trouble === undefined ? effect : `${effect}: ${trouble}`);
}

/** An acknowledgement covers what a platform may do, and neither a removal that it has announced nor guards that hold no drain. */
function checkPlatforms(members: readonly ObservedMember[], spec: ClusterSpec): Finding {
  const nodes = members.flatMap(({ node }) => node ?? []);
  const hazards = describeNodeHazards(nodes, spec);
  const marked = members.flatMap((observed) => {
    const mark = observed.node && removalMarkOf(observed);
    return mark === undefined ? [] : [{ name: observed.member.nodeName, mark }];
  });
  if (marked.length > 0) {
    const marks = [...new Set(marked.map(({ mark }) => mark))].join(', ');
    const outlook =
      spec.replacement?.automatic === undefined
        ? 'set spec.replacement.automatic, or move their members with kubectl openlake replace'
        : 'MembershipStable shows their replacement';
    const removal = `marked for removal (${marks}), which a budget may only delay: ${listNodes(marked.map(({ name }) => name))}`;
    return no('NodeMarkedForRemoval', [removal, outlook, ...(hazards === undefined ? [] : [hazards])].join('; '));
  }
  if (hazards !== undefined) return no('BudgetNotEnforced', hazards);
  const acknowledged = [...new Set(nodes.flatMap(platformsOf).map(({ name }) => name))];
  if (acknowledged.length === 0) return yes('Guarded');
  return yes('PlatformAcknowledged', `guards run, and spec.disruption.acknowledgedPlatforms has ${acknowledged.join(', ')}`);
}
