/** Passes over an OpenLakeBucket whose link is not the one in its spec, or must not end. The link is scripted; the settings are real. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { AwsError, parseResponse } from '../../../node/client/aws-client.ts';
import { LINK_ROOT, linkElements, readLinkElements, STEP_ROOT } from '../../../node/client/link-documents.ts';
import type { LinkOptions } from '../../../node/text/link-options.ts';
import { buildXml } from '../../../node/xml/writer.ts';
import type { BucketSpec, LinkSpec } from '../../../operator/api/bucket.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { clusterRouter, controlRequest, documentOf } from '../../node/s3/s3-fixture.ts';
import { bucketPasses } from './bucket-passes.ts';

const expiring = (days: number): Partial<BucketSpec> => ({
  lifecycle: [{ status: 'Enabled', filter: { allKeys: true }, expiration: { days } }],
});
const linked = (mode: LinkSpec['mode'], more: Partial<LinkSpec> = {}) => ({
  remote: { name: 'origin', bucket: 'corp', prefix: 'sets', mode, ...more },
});
const failure = (status: number, code: string): AwsError => new AwsError({ status, code, message: code });

async function bucketWith(first: Partial<BucketSpec>) {
  const send = clusterRouter(new Map());
  const link = {
    options: undefined as LinkOptions | undefined,
    status: { State: 'Synced', Imported: true, DifferenceCount: 0, PendingObjects: 0 },
    behavior: 'obeys' as 'obeys' | 'refuses' | 'slow' | 'unreadable',
  };
  const answerLink = (method: string, body: string): string => {
    if (link.behavior === 'unreadable') throw failure(503, 'ServiceUnavailable');
    if (method === 'GET') {
      if (link.options === undefined) throw failure(404, 'NoSuchConfiguration');
      return buildXml(LINK_ROOT, Object.assign({ Status: link.status }, linkElements(link.options)));
    }
    if (link.behavior === 'refuses') throw failure(409, 'InvalidBucketState');
    if (link.behavior === 'slow') return buildXml(STEP_ROOT, { IsTruncated: true, NextContinuationToken: 'next' });
    if (method !== 'POST') link.options = method === 'PUT' ? readLinkElements(parseResponse(body)) : undefined;
    return buildXml(STEP_ROOT, { IsTruncated: false });
  };
  const storage: StorageClient = {
    s3: async ({ method, path, query = '', body = '' }) => {
      if (query.startsWith('remote')) return answerLink(method, body);
      if (method === 'DELETE' && query === '') throw failure(409, 'BucketNotEmpty');
      const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
      const reply = await send(controlRequest(method, `${path}?${query}`, { body, headers }));
      if (reply.status < 400) return reply.body;
      throw failure(reply.status, String(documentOf(reply)['Code']));
    },
    iam: () => Promise.resolve(''),
  };
  const { pass, remove } = bucketPasses('sets', storage, { isHome: true });
  assert.equal((await pass(first)).reason, 'InForce');
  return {
    link,
    pass,
    remove,
    stored: async (query: string) => (await send(controlRequest('GET', `/sets?${query}`))).body,
  };
}

for (const [edit, behavior, spec, reason] of [
  ['a refused unlink', 'refuses', {}, 'UnlinkRefused'],
  ['an unlink in progress', 'slow', {}, 'Unlinking'],
  ['a refused change to Keep', 'refuses', linked('Backup'), 'SettingRefused'],
  ['a refused change to Mirror', 'refuses', linked('Backup', { deletes: 'Mirror' }), 'SettingRefused'],
  ['another prefix', 'obeys', linked('WriteBack', { prefix: 'other' }), 'SettingRefused'],
  ['an invalid link', 'obeys', linked('WriteBack', { deletes: 'Keep' }), 'SettingRefused'],
  ['an unreadable link', 'unreadable', linked('WriteBack'), 'RemoteUnavailable'],
] as const)
  test(`an expiration is held back by ${edit}`, async () => {
    const { link, pass, stored } = await bucketWith(linked('WriteBack'));
    link.behavior = behavior;
    const ready = await pass({ ...spec, ...expiring(1), tags: { team: 'vision' } });
    assert.match(await stored('lifecycle'), /NoSuchLifecycleConfiguration/);
    assert.match(await stored('tagging'), /vision/);
    assert.equal(ready.reason, reason);
    assert.match(ready.message, /spec\.lifecycle: held back/);
  });

test('a held expiration is installed once the link has ended or keeps deletes', async () => {
  const { pass, stored } = await bucketWith(linked('Backup', { deletes: 'Mirror' }));
  assert.equal((await pass({ ...linked('Backup'), ...expiring(1) })).reason, 'SettingHeld');
  assert.equal((await pass({ ...linked('Backup'), ...expiring(1) })).reason, 'InForce');
  assert.match(await stored('lifecycle'), /<Days>1</);
  assert.equal((await (await bucketWith(linked('WriteBack'))).pass(expiring(1))).reason, 'InForce');
});

test('an installed rule is held only if it changes, and can be removed', async () => {
  const { link, pass, stored } = await bucketWith({ ...linked('WriteBack'), ...expiring(30) });
  link.behavior = 'refuses';
  const unchanged = await pass(expiring(30));
  assert.doesNotMatch(unchanged.message, /held back/);
  assert.deepEqual((await pass(expiring(1))).marks, unchanged.marks);
  assert.match(await stored('lifecycle'), /<Days>30</);
  await pass({ lifecycle: [] });
  assert.match(await stored('lifecycle'), /NoSuchLifecycleConfiguration/);
});

test("an expiration under an administrator's link waits until the spec declares the link", async () => {
  const { link, pass } = await bucketWith({});
  link.options = { remote: 'origin', bucket: 'corp', prefix: 'sets', mode: 'WriteBack' };
  assert.equal((await pass(expiring(1))).reason, 'SettingHeld');
  assert.equal((await pass({ ...linked('WriteBack'), ...expiring(1) })).reason, 'InForce');
});

test('a link begins to send deletes only once the rules of the same edit are in force', async () => {
  const { link, pass } = await bucketWith({ ...linked('Backup'), ...expiring(1) });
  const mirrored = linked('Backup', { deletes: 'Mirror' });
  assert.match((await pass({ ...mirrored, ...expiring(0) })).message, /spec\.remote: held back/);
  assert.notEqual(link.options?.deletes, 'Mirror');
  assert.equal((await pass({ ...mirrored, ...expiring(90) })).reason, 'InForce');
  assert.equal(link.options?.deletes, 'Mirror');
});

test('a quota can be raised but not lowered under an unwanted link that evicts', async () => {
  const { link, pass, stored } = await bucketWith({ ...linked('ReadOnly'), quota: { maxObjects: 100 } });
  link.behavior = 'refuses';
  assert.match((await pass({ quota: { maxObjects: 10 } })).message, /spec\.quota: held back/);
  assert.match(await stored('quota'), /<MaxObjects>100</);
  await pass({ quota: { maxObjects: 200 } });
  assert.match(await stored('quota'), /<MaxObjects>200</);
  assert.equal((await pass({ ...linked('ReadOnly'), quota: { maxObjects: 10 } })).reason, 'InForce');
});

for (const mode of ['Backup', 'WriteBack'] as const)
  test(`a deletion keeps a ${mode} link while the remote may lack objects`, async () => {
    const { link, remove } = await bucketWith(linked(mode));
    for (const [State, DifferenceCount, remedy] of [
      ['Diverged', 0, /'openlake remote verify sets --repair'.*'openlake remote unlink sets --force'/],
      ['Stuck', 3, /verify sets --repair/],
      ['Denied', 0, /Restore access.*unlink sets --force/],
    ] as const) {
      Object.assign(link.status, { State, DifferenceCount });
      const waitsFor = await remove();
      assert.equal(waitsFor?.reason, 'BucketStillLinked');
      assert.match(waitsFor.message, remedy);
      assert.notEqual(link.options, undefined);
    }
    link.status.State = 'Synced';
    assert.deepEqual([(await remove())?.reason, link.options], ['BucketNotEmpty', undefined]);
  });

test('a deletion ends a ReadOnly link that is Diverged', async () => {
  const { link, remove } = await bucketWith(linked('ReadOnly'));
  link.status.State = 'Diverged';
  assert.equal((await remove())?.reason, 'BucketNotEmpty');
});

for (const [State, PendingObjects, isStalled] of [
  ['Syncing', 1, false],
  ['Unavailable', 0, false],
  ['Unavailable', 1, false],
  ['Stuck', 1, true],
  ['Denied', 1, true],
  ['Suspended', 0, true],
  ['Diverged', 0, true],
] as const)
  test(`a deletion ${isStalled ? 'stalls' : 'waits'} while its link is ${State}, with ${PendingObjects} pending`, async () => {
    const { link, remove } = await bucketWith(linked('Backup'));
    Object.assign(link.status, { State, PendingObjects });
    assert.partialDeepStrictEqual(await remove(), { reason: 'BucketStillLinked', isStalled });
  });

test('a deletion stalls for a link that the resource no longer manages, and for objects', async () => {
  const { link, pass, remove } = await bucketWith(linked('Backup'));
  await pass({ omittedSettings: 'Keep' });
  assert.partialDeepStrictEqual(await remove(), { reason: 'BucketStillLinked', isStalled: true });
  link.options = undefined;
  assert.partialDeepStrictEqual(await remove(), { reason: 'BucketNotEmpty', isStalled: true });
});

test('a first import stalls while the remote denies it', async () => {
  const { link, pass } = await bucketWith(linked('ReadOnly'));
  for (const State of ['Importing', 'Denied', 'Unavailable']) {
    Object.assign(link.status, { State, Imported: false });
    assert.partialDeepStrictEqual(await pass(linked('ReadOnly')), { reason: 'Importing', isStalled: State === 'Denied' });
  }
});

test('a link that needs a person stalls its bucket, which stays ready', async () => {
  const { link, pass } = await bucketWith(linked('Backup'));
  const reasons = { Denied: 'RemoteFailing', Unavailable: '', Stuck: 'RemoteFailing', Syncing: '', Diverged: 'LinkDiverged', Synced: '' };
  for (const [State, reason] of Object.entries(reasons)) {
    link.status.State = State;
    const { status, isStalled, stalledFor, message } = await pass(linked('Backup'));
    assert.deepEqual([status, isStalled === true ? stalledFor : '', message.includes(`is ${State}`)], [true, reason, reason !== '']);
  }
});

test("a link that Remove could not end does not become the resource's", async () => {
  const { link, pass } = await bucketWith({});
  link.options = { remote: 'origin', bucket: 'corp', mode: 'Backup' };
  link.behavior = 'refuses';
  assert.equal((await pass({ omittedSettings: 'Remove' })).reason, 'UnlinkRefused');
  link.behavior = 'obeys';
  assert.deepEqual([(await pass({})).reason, link.options?.mode], ['InForce', 'Backup']);
});
