/** Which bucket receives the cluster's access log. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answerLogTarget } from '../../../node/s3/access/access-log-bucket.ts';
import { memoryPrimitives } from './memory-primitives.ts';
import { controlRequest, memoryRouter } from './s3-fixture.ts';

/** The status for a bucket that a namespace created, after these further requests. */
async function statusOf(creator: string, ...methods: readonly string[]): Promise<number> {
  const buckets = new Map();
  const { send } = memoryRouter(buckets);
  const body = `<BucketNamespace><Name>${creator}</Name><Create>true</Create></BucketNamespace>`;
  assert.equal((await send(controlRequest('PUT', '/logs?namespace', { body }))).status, 200);
  for (const method of methods) assert.equal((await send(controlRequest(method, '/logs?namespace'))).status, 204);
  const cluster = { primitives: memoryPrimitives(buckets), namespace: 'storage' };
  return (await answerLogTarget({ bucket: 'logs', prefix: 'audit' }, cluster)).status;
}

test("only a bucket of the cluster's own namespace receives it, not one that another namespace has or had", async () => {
  assert.deepEqual(await Promise.all([statusOf('storage'), statusOf('team'), statusOf('team', 'DELETE')]), [200, 403, 403]);
});
