/** Pods are annotated when their configuration changed: after its Secret, only if the node does not use it yet, and at most twice. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CONFIG_NEWS } from '../../../../operator/api/annotations.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { answersOf, configHashes, NOW_MS, runningSnapshot, sampleNodes } from '../../sample-snapshot.ts';
import { kinds, withSpec } from '../pass-views.ts';

const newsOf = (pass: Pass): Map<string, string> =>
  new Map(pass.actions.flatMap((action) => (action.kind === 'annotate-pod' ? [[action.name, action.annotations[CONFIG_NEWS] ?? '']] : [])));

/** A running cluster whose resource just got a domain, which nodes apply without a restart. */
const changed = (): Snapshot => withSpec(runningSnapshot(), (spec) => Object.assign(spec, { service: { domains: ['s3.example.com'] } }));

/** The same cluster `afterMs` later, with the annotations that were written on its pods. */
function later(snapshot: Snapshot, from: { readonly news: ReadonlyMap<string, string>; readonly afterMs: number }): Snapshot {
  const nowMs = snapshot.nowMs + from.afterMs;
  const pods = snapshot.pods.map((pod) => ({ ...pod, configNews: from.news.get(pod.name) ?? pod.configNews }));
  const answers = new Map(
    [...snapshot.answers].map(([id, answer]) => [
      id,
      { ...answer, ...(answer.view === undefined ? {} : { view: { ...answer.view, atMs: nowMs } }) },
    ]),
  );
  return { ...snapshot, nowMs, pods, answers };
}

test('no pod is annotated if nothing changed', () => {
  assert.deepEqual(newsOf(planPass(runningSnapshot())), new Map());
});

test('a changed configuration is announced to every kubelet, after the Secret was written', () => {
  const pass = planPass(changed());
  const order = kinds(pass);
  assert.deepEqual([...newsOf(pass).keys()], ['pod-node-0', 'pod-node-1', 'pod-node-2', 'pod-node-3']);
  assert.ok(order.indexOf('apply Secret sample-config') < order.indexOf('annotate-pod'), order.join(', '));
  assert.ok(!order.includes('delete-pod'));
});

test('it is announced only once more if it had no effect within ten seconds', () => {
  const snapshot = changed();
  const first = newsOf(planPass(snapshot));
  const soon = later(snapshot, { news: first, afterMs: 9_000 });
  assert.deepEqual(newsOf(planPass(soon)), new Map());
  const second = newsOf(planPass(later(soon, { news: first, afterMs: 1_000 })));
  assert.equal(second.size, 4);
  for (const [name, news] of second) assert.notEqual(news, first.get(name));
  const last = later(soon, { news: second, afterMs: 3_600_000 });
  assert.deepEqual(newsOf(planPass(last)), new Map());
  const other = withSpec(last, (spec) => Object.assign(spec, { service: { domains: ['s3.example.org'] } }));
  assert.equal(newsOf(planPass(other)).size, 4, 'the next change');
});

test('nodes that use it, pods that end and machines that are lost are left alone', () => {
  const snapshot = changed();
  const hashes = new Map([...configHashes(planPass(snapshot).actions)].filter(([name]) => name === 'node-0'));
  const [first, second, ...pods] = snapshot.pods;
  const seen = {
    ...snapshot,
    answers: answersOf(snapshot.cluster.status, { away: new Set(), nowMs: NOW_MS, hashes }),
    pods: [first, { ...second, deletedAtMs: NOW_MS }, ...pods] as Snapshot['pods'],
    nodes: sampleNodes(4).map((node) => (node.name === 'node-2' ? { ...node, ready: false } : node)),
  };
  assert.deepEqual([...newsOf(planPass(seen)).keys()], ['pod-node-3']);
});
