/** The guards get another probe only while no drain can be waiting for one of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Deployment } from '@kubernetes/client-node';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { runningSnapshot, samplePod } from '../../sample-snapshot.ts';

const running = runningSnapshot();
const guards = running.nodes.map(({ name }) => samplePod(name));

function pathAfter(lastPath: string, change: Partial<Snapshot>): string | undefined {
  const children = [{ kind: 'Deployment', name: 'sample-guard', uid: 'g', probePath: lastPath }];
  const { actions } = planPass({ ...running, guards, children, ...change });
  const [guard] = actions.flatMap((action) => (action.kind === 'apply' && action.object.kind === 'Deployment' ? [action.object] : []));
  return (guard as V1Deployment | undefined)?.spec?.template.spec?.containers[0]?.readinessProbe?.httpGet?.path;
}

test('the probe stays while a node is cordoned, or a guard is missing or not ready', () => {
  assert.equal(pathAfter('/wholez', {}), '/redundancyz');
  for (const change of [
    { nodes: running.nodes.map((node, id) => ({ ...node, cordoned: id === 2 })) },
    { guards: guards.slice(1) },
    { guards: guards.map((guard, id) => ({ ...guard, ready: id > 0 })) },
  ]) {
    assert.deepEqual([pathAfter('/wholez', change), pathAfter('/redundancyz', change)], ['/wholez', '/redundancyz']);
  }
});
