/** An interrupted creation is finished by its retry, which never takes another creator's bucket. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Primitives } from '../../../node/engine/primitives.ts';
import type { ControlRequest } from '../../../node/engine/requests.ts';
import { s3Router } from '../../../node/s3/router.ts';
import { failing, intercept, type WriteFault } from './faulty-primitives.ts';
import { type MemoryBucket, memoryPrimitives, storedObject } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const forNamespace = (name: string, more = '<Create>true</Create>', bucket = 'data'): ControlRequest =>
  controlRequest('PUT', `/${bucket}?namespace`, { body: `<BucketNamespace><Name>${name}</Name>${more}</BucketNamespace>` });
const by = (principal: string, options: Parameters<typeof controlRequest>[2] = {}): ControlRequest => ({
  ...controlRequest('PUT', '/data', options),
  principal,
});
const LOCK = { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } };
const TAGS = { body: '<CreateBucketConfiguration><Tags><Tag><Key>team</Key><Value>ml</Value></Tag></Tags></CreateBucketConfiguration>' };
const [RED, DELETION] = [forNamespace('red'), controlRequest('DELETE', '/data')];

function cluster({ region = 'eu-west-1' } = {}) {
  const buckets = new Map<string, MemoryBucket>();
  // In a new cluster, a node that has not reached all others knows no version yet.
  const memory: Primitives = { ...memoryPrimitives(buckets), clusterVersion: async () => 0 };
  const service = { owner: { id: 'owner', displayName: 'owner' }, region };
  const send = async (request: ControlRequest, primitives = memory): Promise<number> =>
    (await s3Router({ ...service, primitives }, () => undefined)(request)).status;
  return {
    buckets,
    memory,
    send,
    interrupt: (request: ControlRequest, fault: WriteFault) => send(request, failing(memory, fault).primitives),
    settings: () => Object.fromEntries([...(buckets.get('data')?.settings ?? [])].map(([name, { text }]) => [name, text])),
  };
}

async function faultsOf(request: ControlRequest, options: Parameters<typeof cluster>[0] = {}): Promise<readonly WriteFault[]> {
  const { memory, send } = cluster(options);
  const { primitives, writes } = failing(memory);
  await send(request, primitives);
  return Array.from({ length: writes() }, (_, write) => write).flatMap((write) =>
    [false, true].flatMap((takesEffect) => [false, true].map((isCrash) => ({ write, takesEffect, isCrash }))),
  );
}

for (const [name, request] of Object.entries({
  'for a namespace': RED,
  'of a cache for a namespace': forNamespace('red', '<Create>true</Create><CacheMaxBytes>1GiB</CacheMaxBytes>'),
  'by a user with Object Lock': by('user ann', LOCK),
  'by a user with tags': by('user ann', TAGS),
  'by a role with all settings': by('role job', { ...TAGS, headers: { ...LOCK.headers, 'x-amz-object-ownership': 'ObjectWriter' } }),
  'by a user without settings': by('user ann'),
  'by root with Object Lock': by('root', LOCK),
}))
  test(`a creation ${name} is finished after any two of its attempts have failed`, async () => {
    const expected = cluster();
    assert.equal(await expected.send(request), 200);
    const faults = await faultsOf(request);
    for (const first of faults)
      for (const second of faults.filter(({ isCrash }) => isCrash)) {
        const { interrupt, send, settings, buckets } = cluster();
        let status = await interrupt(request, first);
        if (status === 503) status = await interrupt(request, second);
        if (status === 503) status = await send(request);
        const trace = JSON.stringify([first, second, status]);
        // As in S3, the retry of a complete CreateBucket gets BucketAlreadyOwnedByYou.
        assert.ok(status === 200 || (status === 409 && !request.query.has('namespace')), trace);
        assert.deepEqual(settings(), expected.settings(), trace);
        assert.equal(buckets.get('data')?.versioning, expected.buckets.get('data')?.versioning, trace);
      }
  });

test('a retry does not take a bucket that was created since, even halfway or without a token', async () => {
  for (const fault of await faultsOf(RED))
    for (const rival of [by('root'), by('root', LOCK), by('user ann'), forNamespace('blue')])
      for (const rivalFault of [undefined, ...(await faultsOf(rival))])
        for (const isOlderNode of [false, true]) {
          const { interrupt, send, settings, buckets, memory } = cluster();
          await interrupt(RED, fault);
          await send(DELETION);
          await send(rival, failing(memory, rivalFault).primitives);
          const bucket = buckets.get('data');
          if (bucket === undefined) continue;
          if (isOlderNode) delete bucket.creationToken;
          const before = settings();
          assert.deepEqual([await send(RED), settings()], [409, before], JSON.stringify([fault, rival.principal, rivalFault]));
        }
});

test('a finished creation is not repeated after its settings were removed', async () => {
  const { send, settings } = cluster();
  await send(by('user ann', TAGS));
  await send(controlRequest('DELETE', '/data?tagging'));
  assert.deepEqual([await send(by('user ann', TAGS)), settings()['tagging']], [409, undefined]);
});

test('a retry takes no bucket that has objects, or that an administrator has moved', async () => {
  for (const fault of await faultsOf(RED)) {
    const [used, moved] = [cluster(), cluster()];
    for (const { interrupt } of [used, moved]) await interrupt(RED, fault);
    if (!used.buckets.has('data')) continue;
    used.buckets.get('data')?.objects.set('key', storedObject(1));
    const expected = used.settings()['namespace'] === undefined ? 409 : 200;
    await moved.send(controlRequest('DELETE', '/data?namespace'));
    assert.deepEqual([await used.send(RED), await moved.send(RED)], [expected, 409], JSON.stringify(fault));
  }
});

test("only the same request finishes a user's creation", async () => {
  for (const fault of await faultsOf(by('user ann', TAGS))) {
    const { interrupt, send, settings, buckets } = cluster({ region: 'us-east-1' });
    await interrupt(by('user ann', TAGS), fault);
    if (!buckets.has('data')) continue;
    const before = settings();
    assert.deepEqual([await send(by('user ann', LOCK)), await send(by('user bob', TAGS)), settings()], [409, 409, before]);
  }
});

/** Runs a request that stops before its call with this number. The returned function lets it go on. */
async function pauseBefore(call: number, request: ControlRequest, nodes: ReturnType<typeof cluster>, primitives: Primitives) {
  const [reached, gate] = [Promise.withResolvers<boolean>(), Promise.withResolvers<boolean>()];
  let calls = 0;
  const paused = intercept(primitives, async ({ run }) => {
    calls += 1;
    if (calls > call) {
      reached.resolve(true);
      await gate.promise;
    }
    return await run();
  });
  const status = nodes.send(request, paused);
  const isPaused = await Promise.race([reached.promise, status.then(() => false)]);
  const resume = (): Promise<number> => {
    gate.resolve(true);
    return status;
  };
  return { isPaused, resume };
}

/** The rival stops, the namespace stops, the bucket may be deleted, and both go on. Returns which of them had stopped. */
async function race(rival: ControlRequest, plan: { rivalCall: number; ownCall: number; deletes: boolean; fault: WriteFault | undefined }) {
  const nodes = cluster();
  let isRivals = false;
  const noting = (isRival: boolean): Primitives =>
    intercept(nodes.memory, async ({ name, run }) => {
      const result = await run();
      if (name === 'createBucket' || name === 'beginCreation') isRivals = isRival;
      return result;
    });
  const other = await pauseBefore(plan.rivalCall, rival, nodes, noting(true));
  const own = await pauseBefore(plan.ownCall, RED, nodes, failing(noting(false), plan.fault).primitives);
  if (plan.deletes) await nodes.send(DELETION);
  await other.resume();
  await own.resume();
  await nodes.send(RED, noting(false));
  assert.ok(!isRivals || nodes.settings()['namespace'] !== 'red', JSON.stringify([rival.principal, plan]));
  return { other: other.isPaused, own: own.isPaused };
}

test('a namespace gets no bucket of a concurrent creation, wherever the two requests meet', async () => {
  const lostCreation = { write: 0, takesEffect: false, isCrash: true };
  for (const rival of [by('root'), by('user ann'), forNamespace('blue')])
    for (const [deletes, fault] of [
      [false, undefined],
      [true, undefined],
      [false, lostCreation],
      [true, { write: 2, takesEffect: true, isCrash: true }],
    ] as const)
      for (let [rivalCall, paused] = [0, { other: true, own: true }]; paused.other; rivalCall += 1) {
        let ownCall = 0;
        do {
          paused = await race(rival, { rivalCall, ownCall, deletes, fault });
          ownCall += 1;
        } while (paused.own);
      }
});

test('the creation for a namespace names the rule that a name breaks', async () => {
  const { Code, Detail } = documentOf(await memoryRouter().send(forNamespace('red', undefined, 'ml')));
  assert.deepEqual([Code, String(Detail).includes('expected 3 to 63')], ['InvalidBucketName', true]);
});
