/** A pull Secret that is added late reaches the pods that need it, and restarts no others. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { PodFleet } from './pod-fleet.ts';

const PRIVATE = { repository: 'registry.example.com/node', pullPolicy: 'Always' };

function pullFailure({ spec }: V1Pod): string | undefined {
  const isPrivate = spec?.containers[0]?.image?.startsWith(PRIVATE.repository) === true;
  return isPrivate && spec.imagePullSecrets?.some(({ name }) => name === 'login') !== true ? 'ImagePullBackOff' : undefined;
}

/** The image has moved to a private registry, and the canary cannot pull it. */
function stuckFleet(): PodFleet {
  const fleet = new PodFleet(() => undefined);
  for (const machine of fleet.machines) machine.refuse = pullFailure;
  fleet.edit({ image: PRIVATE });
  fleet.run(120);
  assert.deepEqual([fleet.restarts, fleet.status.membersReady], [[0, 0, 0, 1], '3/4']);
  return fleet;
}

test('a pod that cannot pull is replaced once for each added Secret, and the rollout goes on', () => {
  const fleet = stuckFleet();
  fleet.edit({ image: { ...PRIVATE, pullSecrets: ['wrong'] } });
  fleet.run(300);
  assert.deepEqual(fleet.restarts, [0, 0, 0, 2]);
  fleet.edit({ image: { ...PRIVATE, pullSecrets: ['wrong', 'login'] } });
  fleet.run(450);
  assert.deepEqual([fleet.restarts, fleet.status.membersReady, fleet.down.most], [[1, 1, 1, 3], '4/4', 1]);
});

test('a webhook that removes the Secret causes no loop', () => {
  const fleet = stuckFleet();
  fleet.machine(3).admit = (pod) => delete pod.spec?.imagePullSecrets;
  fleet.edit({ image: { ...PRIVATE, pullSecrets: ['login'] } });
  fleet.run(300);
  assert.deepEqual(fleet.restarts, [0, 0, 0, 2]);
});

test('pods that run, or that fail for another reason, stay', () => {
  const fleet = new PodFleet(() => undefined);
  Object.assign(fleet.machine(1), { pod: undefined, refuse: () => 'CrashLoopBackOff' });
  fleet.run(10);
  fleet.edit({ image: { pullSecrets: ['login'] } });
  fleet.run(120);
  assert.deepEqual(fleet.restarts, [0, 0, 0, 0]);
});
