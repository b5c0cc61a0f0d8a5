/** The restart step: whether pods need a restart, which ones are next, and how the status reports it. */
import type { V1DaemonSet, V1Pod } from '@kubernetes/client-node';
import { describeProblem } from '../../../node/config/check.ts';
import { APPROVE_ROLLOUT, RESTART_FIELDS, REVISION, SKIP_ADMISSION_CHECK } from '../../api/annotations.ts';
import type { RolloutStatus } from '../../api/status.ts';
import { no, yes } from '../conditions.ts';
import { BUSY_MS, type Draft, STEADY_MS } from '../draft.ts';
import { withObjects } from '../health/sets.ts';
import type { PlacedCluster } from '../members/place-members.ts';
import type { Snapshot } from '../snapshot.ts';
import { findObstacle, grownResources } from './obstacles.ts';
import { planRollout, type Restart } from './rollout.ts';

/** The next members may restart as soon as the previous ones are back, so a rollout is polled more often. */
const ROLLING_MS = 200;

type Restarts = { readonly restarts: readonly Restart[]; readonly successors: ReadonlyMap<string, V1Pod> };

/** The pods to restart now, if there are any. */
export function planRestart(draft: Draft, { resource, layout, children, devices }: PlacedCluster): Restarts | undefined {
  const { snapshot, status, findings } = draft;
  const { nowMs, leaseAgeMs, cluster } = snapshot;
  const templates = Object.fromEntries(
    resource.spec.pools.map((pool, index) => {
      const template = children.daemonSets[index]?.spec?.template;
      const annotations = template?.metadata?.annotations ?? {};
      const { [REVISION]: revision = '', [RESTART_FIELDS]: restartFields = '' } = annotations;
      return [pool.name, { revision, restartFields, pullSecrets: resource.spec.image.pullSecrets ?? [] }];
    }),
  );
  const templateOf = (pool: string): V1DaemonSet | undefined =>
    children.daemonSets[resource.spec.pools.findIndex(({ name }) => name === pool)];
  const conflict = draft.conflicts?.map(describeProblem)[0];
  const obstacles = status.members.flatMap((observed) => {
    const { id, pool } = observed.member;
    const obstacle =
      conflict ??
      findObstacle(observed, {
        spec: resource.spec,
        template: templateOf(pool)?.spec?.template.spec,
        refusal: snapshot.podRefusals?.get(pool),
      });
    return obstacle === undefined ? [] : [[id, obstacle] as const];
  });
  const isChecked = cluster.annotations[SKIP_ADMISSION_CHECK] !== 'true';
  // A dry run shows that a quota has room for one larger pod, and not for several.
  const growing = status.members.filter(
    ({ member, pod }) => isChecked && pod !== undefined && grownResources(pod, templateOf(member.pool)?.spec?.template.spec).length > 0,
  );
  const { rollout, restarts, stuck, active } = planRollout({
    nowMs,
    leaseAgeMs,
    paused: resource.spec.paused,
    deleting: cluster.deleting,
    update: resource.spec.update,
    approval: cluster.annotations[APPROVE_ROLLOUT],
    // Empty sets have nothing to protect, and the restart may be what a pool needs in order to join.
    layout: { ...layout, sets: withObjects(layout.sets, layout) },
    sets: status.sets,
    members: status.members,
    templates,
    configHashes: children.configHashes,
    devices,
    obstacles: new Map(obstacles),
    growing: new Set(growing.map(({ member }) => member.id)),
    recorded: cluster.status.rollout,
  });
  status.rollout = rollout;
  if (stuck !== undefined) findings.Stalled = yes('RolloutStuck', stuck);
  if (active) findings.Reconciling = yes('RollingRestart', describeRollout(rollout));
  if (rollout?.blockedReason === 'LayoutCannotSpareNode') {
    const how = `set annotation ${APPROVE_ROLLOUT}=${rollout.id} on the resource to restart anyway`;
    findings.UpgradeSafe = no('LayoutCannotSpareNode', `${rollout.blockedMessage ?? ''}; ${how}`);
  }
  const isBusy = active || !status.bootstrapped || findings.ConfigApplied !== undefined || findings.Reconciling !== undefined;
  const isRolling = active && rollout?.blockedReason === undefined && restarts.length === 0;
  draft.requeueAfterMs = isRolling ? ROLLING_MS : isBusy ? BUSY_MS : STEADY_MS;
  if (restarts.length === 0) return undefined;
  // Of every pool, so that a refusal does not lead to the choice of a member that would be refused too.
  const pools = isChecked ? resource.spec.pools : [];
  return { restarts, successors: new Map(pools.map(({ name }) => [name, successorOf(templateOf(name), snapshot)])) };
}

/** The pod that a DaemonSet creates, as admission sees it. */
function successorOf({ metadata, spec }: V1DaemonSet = {}, { children }: Snapshot): V1Pod {
  const { name = '', namespace = '' } = metadata ?? {};
  const owners = children.filter((child) => child.kind === 'DaemonSet' && child.name === name);
  const ownerReferences = owners.map(({ uid }) => ({ apiVersion: 'apps/v1', kind: 'DaemonSet', name, uid, controller: true }));
  // A fixed name, because the message of a refusal has it.
  const own = { name: `${name}-dry-run`, namespace, ownerReferences };
  return { apiVersion: 'v1', kind: 'Pod', ...spec?.template, metadata: { ...spec?.template.metadata, ...own } };
}

/** Deletes the pods. Their DaemonSets recreate them from the latest templates. */
export function restartPods(draft: Draft, { restarts, successors }: Restarts): void {
  draft.successors = successors;
  for (const { pod, message } of restarts) {
    draft.actions.push({ kind: 'delete-pod', name: pod.name, uid: pod.uid });
    draft.events.push({ type: 'Normal', reason: 'RestartingPod', message });
  }
}

function describeRollout({ done = 0, total = 0, cause = '', blockedMessage = '' }: Partial<RolloutStatus> = {}): string {
  const why = cause === '' ? '' : ` for ${cause}`;
  return `${done} of ${total} pods are restarted${why}${blockedMessage === '' ? '' : `; ${blockedMessage}`}`;
}
