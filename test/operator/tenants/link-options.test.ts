/** The options of `spec.remote` against the control plane's router. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import type { Link } from '../../../node/text/link-options.ts';
import type { LinkSpec } from '../../../operator/api/bucket.ts';
import { applyLink } from '../../../operator/tenants/bucket/link.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { linkRouter, sampleLink } from '../../node/s3/link-fixture.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives } from '../../node/s3/memory-primitives.ts';
import { controlRequest, documentOf } from '../../node/s3/s3-fixture.ts';
import { bucketPasses } from './bucket-passes.ts';

function bucketWith(link: Link | undefined) {
  const stored: MemoryBucket = { ...emptyBucket(), link };
  const send = linkRouter(memoryPrimitives(new Map([['sets', stored]])));
  const storage: StorageClient = {
    s3: async ({ method, path, query = '', body = '' }) => {
      const reply = await send(controlRequest(method, `${path}?${query}`, { body }));
      if (reply.status < 400) return reply.body;
      const error = documentOf(reply);
      throw new AwsError({ status: reply.status, code: String(error['Code']), message: String(error['Message']) });
    },
    iam: () => Promise.resolve(''),
  };
  /** The reason why the bucket is not ready, or else that of the Event. */
  const pass = async (options: Partial<LinkSpec> = {}): Promise<string | undefined> => {
    const remote = { name: 'origin', bucket: 'corp', allKeys: true, mode: 'WriteBack', ...options } as const;
    const events: string[] = [];
    const { waitsFor } = await applyLink(bucketPasses('sets', storage, { isHome: true }).passOf({ remote }, events), false);
    return waitsFor?.reason ?? events[0];
  };
  return { stored, pass };
}

for (const guard of ['Uploads', 'All'] as const)
  test(`a spec without a guard leaves ${guard} as it is, also when another option changes`, async () => {
    const { stored, pass } = bucketWith(sampleLink({ guard }));
    assert.deepEqual([await pass(), await pass({ pins: ['a'] }), await pass({ pins: ['a'] })], [undefined, 'BucketLinked', undefined]);
    assert.deepEqual(stored.link, sampleLink({ guard, pins: ['a'] }));
  });

test('a spec that names the guard All replaces an inherited one, once', async () => {
  const { stored, pass } = bucketWith(sampleLink({ guard: 'All' }));
  stored.linkReport = { isGuardInherited: true };
  assert.deepEqual([await pass(), await pass({ guard: 'All' }), await pass({ guard: 'All' })], [undefined, 'BucketLinked', undefined]);
});

test('each option is applied once, and only the guard outlasts its removal', async () => {
  const { stored, pass } = bucketWith(undefined);
  const options = { guard: 'All', eviction: 'KeepCached', proof: 'Download' } as const;
  const spec = {
    ...options,
    remoteExpirations: [
      { allKeys: true, days: 30 },
      { prefix: 'day=1/', days: 7 },
      { prefix: '', allKeys: true, days: 30 },
    ],
  };
  assert.deepEqual([await pass(spec), await pass(spec)], ['BucketLinked', undefined]);
  assert.deepEqual(stored.link, sampleLink({ ...options, remoteExpirations: ['30d', 'day=1/=7d'] }));
  await pass();
  assert.deepEqual(stored.link, sampleLink({ guard: 'All' }));
  await pass({ guard: 'Uploads' });
  assert.deepEqual(stored.link, sampleLink());
});

test('a Backup settles, and refuses the options of modes that import', async () => {
  const { pass } = bucketWith(undefined);
  const spec = { mode: 'Backup' as const, remoteExpirations: [{ allKeys: true, days: 30 }] };
  assert.deepEqual(
    [await pass(spec), await pass(spec), await pass({ ...spec, guard: 'All' })],
    ['BucketLinked', undefined, 'SettingRefused'],
  );
});

const UNSAID = { allKeys: false };

test('a new link needs a prefix or allKeys, and not both', async () => {
  const { stored, pass } = bucketWith(undefined);
  for (const scope of [UNSAID, { ...UNSAID, prefix: '' }, { ...UNSAID, prefix: '/' }, { prefix: 'sets/' }])
    assert.deepEqual([await pass(scope), stored.link], ['SettingRefused', undefined], JSON.stringify(scope));
  assert.equal(await pass({ ...UNSAID, prefix: 'sets/' }), 'BucketLinked');
});

test('a link and an expiration from before allKeys stay and can change, without a status, but a further expiration needs it', async () => {
  const { stored, pass } = bucketWith(sampleLink({ remoteExpirations: ['30d', 'logs/=1d'] }));
  const spec = { ...UNSAID, remoteExpirations: [{ days: 30 }, { prefix: 'logs/', days: 1 }] };
  assert.deepEqual([await pass(spec), await pass({ ...spec, pins: ['a'] })], [undefined, 'BucketLinked']);
  assert.equal(await pass({ ...UNSAID, remoteExpirations: [{ days: 30 }, { days: 1 }] }), 'SettingRefused');
  assert.deepEqual(stored.link, sampleLink({ remoteExpirations: ['30d', 'logs/=1d'], pins: ['a'] }));
});
