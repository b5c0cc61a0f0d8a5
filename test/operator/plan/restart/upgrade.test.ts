/** A new operator takes over a cluster from the previous one. No pod restarts for that, and later changes restart pods as usual. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1DaemonSet } from '@kubernetes/client-node';
import { SHARED_FILE } from '../../../../node/config/file.ts';
import { RESTART_FIELDS, REVISION } from '../../../../operator/api/annotations.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedChild, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { runningSnapshot } from '../../sample-snapshot.ts';
import { filesOf, message, withFields, withSpec } from '../pass-views.ts';

/** A revision that this operator would not compute. */
const OLD = '0123456789abcdef';
const image = 'your-registry.invalid/openlake/node:0.6.0';

function takenOver(): Snapshot {
  const snapshot = runningSnapshot();
  const restartFields = templateOf(planPass(snapshot))?.[RESTART_FIELDS];
  const child: ObservedChild = { kind: 'DaemonSet', name: 'sample-p0', uid: 'd', revision: OLD, restartFields, image };
  return {
    ...snapshot,
    children: [child],
    pods: snapshot.pods.map((pod) => ({ ...pod, revision: OLD, restartFields: restartFields ?? '' })),
  };
}

function templateOf(pass: Pass): Readonly<Record<string, string>> | undefined {
  for (const action of pass.actions) {
    if (action.kind === 'apply' && action.object.kind === 'DaemonSet')
      return (action.object as V1DaemonSet).spec?.template.metadata?.annotations;
  }
  return undefined;
}

/** The snapshot after a pass wrote its template. */
function written(snapshot: Snapshot, pass: Pass): Snapshot {
  const { [REVISION]: revision, [RESTART_FIELDS]: restartFields } = templateOf(pass) ?? {};
  return { ...snapshot, children: [{ kind: 'DaemonSet', name: 'sample-p0', uid: 'd', revision, restartFields, image }] };
}

test('its pods keep running, and have the latest revision', () => {
  const snapshot = takenOver();
  const pass = planPass(snapshot);
  assert.equal(templateOf(pass)?.[REVISION], OLD);
  assert.equal(pass.status.rollout, undefined);
  const again = planPass(written(snapshot, pass));
  assert.equal(templateOf(again)?.[REVISION], OLD);
  assert.equal(again.status.rollout, undefined);
});

test('the limit of connections changes without a restart, also on nodes that apply it only at their next start', () => {
  const snapshot = runningSnapshot();
  const answers = [...snapshot.answers].map(
    ([id, answer]) => [id, { ...answer, config: answer.config && { ...answer.config, restartKeys: ['limits.max_connections'] } }] as const,
  );
  for (const [service, limit] of [
    [{}, 32_768],
    [{ maxConnections: 50_000 }, 50_000],
  ] as const) {
    const pass = planPass(withFields({ ...snapshot, answers: new Map(answers) }, { service }));
    assert.match(filesOf(pass)[SHARED_FILE] ?? '', new RegExp(`^max_connections = ${limit}$`, 'm'));
    assert.equal(pass.status.rollout, undefined);
  }
});

test('a change after the upgrade restarts them, and the status names the cause', () => {
  const snapshot = takenOver();
  const upgraded = written(snapshot, planPass(snapshot));
  const edited = withSpec(upgraded, (spec) => Object.assign(spec, { io: { cores: 3 }, region: 'us-east-1' }));
  const { status } = planPass(edited);
  assert.equal(status.rollout?.total, 4);
  assert.equal(status.rollout.cause, 'io.cores');
  assert.match(message(status, 'Reconciling'), /^0 of 4 pods are restarted for io\.cores/);
});

test('a resource that was changed while no operator looked is rolled out', () => {
  const unseen = withSpec(takenOver(), (spec) => Object.assign(spec, { version: '0.6.1' }));
  assert.equal(planPass(unseen).status.rollout?.total, 4);
});
