/** Versions in the documents of the control plane: their ids, delete markers, and whether a bucket keeps them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { s3Router } from '../../../node/s3/router.ts';
import { emptyBucket, memoryPrimitives, storedObject } from './memory-primitives.ts';
import { controlRequest, documentOf } from './s3-fixture.ts';

const ID = '0192f0c1000000010000000200000003';
/** The data plane has compared it. */
const CHECKSUM = { 'x-amz-checksum-crc32': 'AAAAAA==' };
const MARKER = { version: ID, lastModifiedMs: 1_700_000_000_000 };

function routerWith(changes: Partial<Primitives>): ReturnType<typeof s3Router> {
  const bucket = emptyBucket();
  bucket.objects.set('key', storedObject(1));
  const primitives = { ...memoryPrimitives(new Map([['bucket', bucket]])), ...changes };
  return s3Router({ primitives, owner: { id: 'o', displayName: 'o' }, region: 'r' }, () => undefined);
}

const put = (body: string): ReturnType<typeof controlRequest> => controlRequest('PUT', '/bucket?versioning', { body, headers: CHECKSUM });

test('a bucket says whether it keeps versions, once that was set', async () => {
  const send = routerWith({});
  const status = async (): Promise<unknown> => documentOf(await send(controlRequest('GET', '/bucket?versioning')))['Status'];
  assert.equal(await status(), undefined);
  for (const wanted of ['Enabled', 'Suspended']) {
    const reply = await send(put(`<VersioningConfiguration><Status>${wanted}</Status></VersioningConfiguration>`));
    assert.deepEqual([reply.status, await status()], [200, wanted]);
  }
  for (const [body, code] of [
    ['<VersioningConfiguration/>', 'MalformedXML'],
    ['<VersioningConfiguration><Status>enabled</Status></VersioningConfiguration>', 'MalformedXML'],
    ['<VersioningConfiguration><Status>Enabled</Status><MfaDelete>Enabled</MfaDelete></VersioningConfiguration>', 'NotImplemented'],
  ] as const) {
    assert.deepEqual([documentOf(await send(put(body)))['Code'], await status()], [code, 'Suspended'], body);
  }
});

test('an id that can be none is refused, and one of another store names no version', async () => {
  const send = routerWith({
    headObject: async (_bucket, _key, version) => {
      throw new EngineError(version === undefined ? 'NoSuchKey' : 'NoSuchVersion', '');
    },
  });
  for (const [id, code, message] of [
    ['', 'InvalidArgument', 'Version id cannot be the empty string'],
    ['abc', 'InvalidArgument', 'Invalid version id specified'],
    ['../../secret.txt', 'InvalidArgument', 'Invalid version id specified'],
    [ID, 'NoSuchVersion', 'The specified version does not exist.'],
    ['psM2sYY4.o1501dSx8wMvnkOzSBB.V4a', 'NoSuchVersion', 'The specified version does not exist.'],
  ] as const) {
    const reply = await send(controlRequest('GET', `/bucket/key?tagging&versionId=${encodeURIComponent(id)}`));
    const document = documentOf(reply);
    assert.deepEqual([document['Code'], document['Message'], document['VersionId'] ?? document['ArgumentValue']], [code, message, id]);
  }
});

test('a request for a delete marker reports it as one', async () => {
  for (const [code, status, more] of [
    ['NoSuchKey', 404, {}],
    ['MethodNotAllowed', 405, { allow: 'DELETE', 'last-modified': 'Tue, 14 Nov 2023 22:13:20 GMT' }],
  ] as const) {
    const send = routerWith({
      headObject: async () => {
        throw new EngineError(code, '', MARKER);
      },
    });
    const reply = await send(controlRequest('GET', '/bucket/key?acl'));
    const headers = { 'content-type': 'application/xml', 'x-amz-delete-marker': 'true', 'x-amz-version-id': ID, ...more };
    assert.deepEqual([reply.status, reply.headers], [status, headers]);
    const { Method, ResourceType } = documentOf(reply);
    assert.deepEqual([Method, ResourceType], status === 405 ? ['GET', 'DeleteMarker'] : [undefined, undefined]);
  }
});

test('a deletion says which delete marker it made or removed', async () => {
  const asked: unknown[] = [];
  const send = routerWith({
    deleteObject: async () => ({ isMarker: true, version: ID }),
    deleteVersion: async ({ version }, { bypassesGovernance }) => {
      asked.push([version, bypassesGovernance]);
      return { isMarker: version === ID };
    },
  });
  const ids = ['', ID, 'null', 'abc'].map((id) => `<Object><Key>key</Key>${id === '' ? '' : `<VersionId>${id}</VersionId>`}</Object>`);
  const request = controlRequest('POST', '/bucket?delete', {
    body: `<Delete>${ids.join('')}</Delete>`,
    headers: { ...CHECKSUM, 'x-amz-bypass-governance-retention': 'true' },
  });
  const document = documentOf(await send(request));
  assert.deepEqual(document['Deleted'], [
    { Key: 'key', DeleteMarker: 'true', DeleteMarkerVersionId: ID },
    { Key: 'key', VersionId: ID, DeleteMarker: 'true', DeleteMarkerVersionId: ID },
    { Key: 'key', VersionId: 'null', DeleteMarker: 'false' },
  ]);
  assert.deepEqual(document['Error'], [{ Key: 'key', VersionId: 'abc', Code: 'InvalidArgument', Message: 'Invalid version id specified' }]);
  // As lists name the newest version first, the last one goes first: none has to take the place of a newer one.
  assert.deepEqual(asked, [
    ['null', true],
    [ID, true],
  ]);
});

test('a list of versions shows delete markers, and continues where the previous page ended', async () => {
  const row = { key: 'a b', size: 1, etag: 'e', lastModifiedMs: 0 };
  const asked: unknown[] = [];
  const send = routerWith({
    listVersions: async ({ after, afterVersion }) => {
      asked.push([after.toString(), afterVersion]);
      return {
        rows: [
          { ...row, version: { id: ID, isNewest: true, isMarker: true } },
          { ...row, version: { id: 'null', isNewest: false, isMarker: false } },
        ],
        prefixes: [],
        next: Buffer.from('a b'),
      };
    },
  });
  const get = async (query: string): Promise<ReturnType<typeof documentOf>> =>
    documentOf(await send(controlRequest('GET', `/bucket?versions${query}`)));
  const page = await get('&encoding-type=url');
  const LastModified = '1970-01-01T00:00:00.000Z';
  const Owner = { ID: 'o', DisplayName: 'o' };
  assert.deepEqual(page['DeleteMarker'], { Key: 'a%20b', VersionId: ID, IsLatest: 'true', LastModified, Owner });
  assert.deepEqual(page['Version'], [
    { Key: 'a%20b', VersionId: 'null', IsLatest: 'false', LastModified, ETag: '"e"', Size: '1', Owner, StorageClass: 'STANDARD' },
  ]);
  assert.deepEqual([page['NextKeyMarker'], page['NextVersionIdMarker'], page['IsTruncated']], ['a%20b', 'null', 'true']);
  for (const [query, place] of [
    ['key-marker=a%20b&version-id-marker=null', ['a b', 'null']],
    ['key-marker=a%20b', ['a b', undefined]],
    // Neither shows the versions of this key.
    ['prefix=b&key-marker=a%20b&version-id-marker=null', ['a b', undefined]],
    ['delimiter=%20&key-marker=a%20b&version-id-marker=null', ['a ', undefined]],
  ] as const) {
    await get(`&${query}`);
    assert.deepEqual(asked.at(-1), place, query);
  }
  assert.equal((await get('&key-marker=a&version-id-marker=x'))['ArgumentName'], 'version-id-marker');
});
