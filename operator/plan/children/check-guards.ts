/** Whether drains are guarded. A PodDisruptionBudget protects only pods that run, so a node without a guard can be drained at any time. */
import { type Finding, no, yes } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { isLost, whyLeaving } from '../health/machine.ts';
import type { PlacedCluster } from '../members/place-members.ts';

/** While new guards start, the Deployment still reports that those of its previous template were refused. */
const STARTING_MS = 15_000;

/** Undefined if the guards were not observed. */
export function checkGuards({ snapshot, status }: Draft, { children }: PlacedCluster): Finding | undefined {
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
  if (bare.length === 0) return yes('Guarded');

  const names = `${bare.slice(0, 8).join(', ')}${bare.length > 8 ? ` and ${bare.length - 8} more` : ''}`;
  const effect = `no guard pod runs on ${names}, so drains there are not blocked`;
  const refusal = snapshot.children.find(({ kind, failure }) => kind === 'Deployment' && failure !== undefined)?.failure;
  const isStarting =
    cluster.status.observedGeneration !== cluster.generation || living.some(({ createdAtMs = 0 }) => nowMs - createdAtMs < STARTING_MS);
  if (refusal !== undefined && !isStarting) return no('GuardsRefused', `${effect}: ${refusal}; see spec.disruption.guardPod`);
  const trouble = living.find((pod) => !pod.running && pod.trouble !== '')?.trouble ?? refusal;
  return no('GuardsMissing', trouble === undefined ? effect : `${effect}: ${trouble}`);
}
