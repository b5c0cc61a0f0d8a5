/**
 * The operator is killed after each write, from the creation of a cluster to its deletion and adoption. The next operator knows only what
 * was written, and must reach the same state.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '../../support/wait.ts';
import { type FakeKube, startFakeKube } from '../fake-kube/fake-kube.ts';
import { children, createResource, EXPECTED, isDone, place, startOperator, status } from './running-operator.ts';

const secrets = '/api/v1/namespaces/ns/secrets';
const MAX_WRITES = 100;

/** Creates a cluster, deletes it, and creates it again with `adopt`. Returns the cluster ids. */
async function live(kube: FakeKube): Promise<string[]> {
  createResource(kube);
  await eventually(() => isDone(kube) && status(kube)?.clusterId !== undefined);
  const before = status(kube);
  kube.store.remove(place);
  assert.deepEqual(children(kube).toSorted(), ['Secret sample-identity', 'Secret sample-master-key', 'Secret sample-root']);
  createResource(kube, { adopt: before?.clusterId });
  await eventually(() => isDone(kube));
  const after = status(kube);
  assert.deepEqual(children(kube).toSorted(), EXPECTED.toSorted());
  assert.deepEqual(after?.layout, before?.layout);
  const places = (members: typeof before): unknown => members?.members?.map(({ id, nodeName }) => [id, nodeName]);
  assert.deepEqual(places(after), places(before));
  const { data } = kube.store.get({ collection: secrets, name: 'sample-identity' }) as { data: Record<string, string> };
  return [before?.clusterId ?? '', after?.clusterId ?? '', Buffer.from(data['clusterId'] ?? '', 'base64').toString()];
}

test('after an operator crashes at any write, the next one resumes from there', async () => {
  let points = 0;
  for (let cut = 1; cut <= MAX_WRITES; cut += 1) {
    await using kube = await startFakeKube();
    kube.cutAfter(cut);
    let isOver = false;
    const first = startOperator(kube);
    const killing = (async () => {
      await eventually(() => kube.isCut() || isOver);
      if (!kube.isCut()) return undefined;
      await first[Symbol.asyncDispose]();
      kube.recover();
      return startOperator(kube);
    })();
    const ids = await live(kube);
    isOver = true;
    const second = await killing;
    await (second ?? first)[Symbol.asyncDispose]();
    assert.equal(new Set(ids).size, 1, `cut after ${cut} writes: ids ${ids.join(', ')}`);
    if (second === undefined) break;
    points += 1;
  }
  assert.ok(points > 15 && points < MAX_WRITES, `${points} writes were tried`);
});
