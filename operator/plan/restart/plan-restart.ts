/** The restart step: whether pods need a restart, which one is next, and how the status reports it. */
import { APPROVE_ROLLOUT, RESTART_FIELDS, REVISION } from '../../api/annotations.ts';
import type { RolloutStatus } from '../../api/status.ts';
import { no, yes } from '../conditions.ts';
import { BUSY_MS, type Draft, STEADY_MS } from '../draft.ts';
import { withObjects } from '../health/sets.ts';
import type { PlacedCluster } from '../members/place-members.ts';
import { lastTemplates } from '../templates.ts';
import { planRollout, type Restart } from './rollout.ts';

/** The next member may restart as soon as the previous one is back, so a rollout is polled more often. */
const ROLLING_MS = 200;

/** The pod to restart now, if there is one. */
export function planRestart(draft: Draft, { resource, layout, children, devices }: PlacedCluster): Restart | undefined {
  const { snapshot, status, findings } = draft;
  const { nowMs, leaseAgeMs, cluster } = snapshot;
  const templates = Object.fromEntries(
    resource.spec.pools.map((pool, index) => {
      const template = children.daemonSets[index]?.spec?.template;
      const annotations = template?.metadata?.annotations ?? {};
      const capabilities = template?.spec?.containers[0]?.securityContext?.capabilities?.add ?? [];
      return [pool.name, { revision: annotations[REVISION] ?? '', restartFields: annotations[RESTART_FIELDS] ?? '', capabilities }];
    }),
  );
  const { rollout, restart, stuck, active } = planRollout({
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
    lastTemplates: lastTemplates(resource, snapshot),
    configHashes: children.configHashes,
    devices,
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
  const isRolling = active && rollout?.blockedReason === undefined && restart === undefined;
  draft.requeueAfterMs = isRolling ? ROLLING_MS : isBusy ? BUSY_MS : STEADY_MS;
  return restart;
}

/** Deletes the member's pod. Its DaemonSet recreates it from the latest template. */
export function restartPod(draft: Draft, { pod, message }: Restart): void {
  draft.actions.push({ kind: 'delete-pod', name: pod.name, uid: pod.uid });
  draft.events.push({ type: 'Normal', reason: 'RestartingPod', message });
}

function describeRollout({ done = 0, total = 0, cause = '', blockedMessage = '' }: Partial<RolloutStatus> = {}): string {
  const why = cause === '' ? '' : ` for ${cause}`;
  return `${done} of ${total} pods are restarted${why}${blockedMessage === '' ? '' : `; ${blockedMessage}`}`;
}
