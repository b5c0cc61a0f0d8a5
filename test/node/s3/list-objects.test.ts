/** Both lists against a model: every page, in every form, shows what a look at all keys at once shows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { decodeToken, encodeToken } from '../../../node/s3/objects/continuation-token.ts';
import { listContents } from '../../../node/s3/objects/listing.ts';
import { s3Router } from '../../../node/s3/router.ts';
import { compareBytes, emptyBucket, listNames, memoryPrimitives, storedObject, versionsByList } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

type Entries = readonly Record<string, string>[] | undefined;

const part = fc.constantFrom('a', 'b', '/', 'ab', 'é', '😀', '\uffee', ' ', '+', '%2F', '&', '\u0001', '//', '~');
const key = fc.array(part, { minLength: 1, maxLength: 4 }).map((parts) => parts.join(''));
const scenario = fc.record({
  keys: fc.uniqueArray(key, { maxLength: 30 }),
  prefix: fc.oneof(fc.constant(''), part),
  delimiter: fc.constantFrom('', '/', 'b', '//'),
  maxKeys: fc.integer({ min: 1, max: 7 }),
  after: fc.oneof(fc.constant(''), key),
  encoded: fc.boolean(),
});

function routerOver(keys: readonly string[]): ReturnType<typeof memoryRouter> {
  const bucket = emptyBucket();
  keys.forEach((name, index) => bucket.objects.set(name, storedObject(index)));
  return memoryRouter(new Map([['bucket', bucket]]));
}

function target(parameters: Readonly<Record<string, string>>): string {
  return `/bucket?${new URLSearchParams(parameters).toString()}`;
}

for (const form of ['ListObjectsV2', 'ListObjects'] as const) {
  test(`pages of ${form} together show every name once, in byte order`, async () => {
    await fc.assert(
      fc.property(scenario, async ({ keys, prefix, delimiter, maxKeys, after, encoded }) => {
        const { send } = routerOver(keys);
        const decode = encoded ? decodeURIComponent : (text: string) => text;
        const seen: string[] = [];
        let from: Record<string, string> = form === 'ListObjectsV2' ? { 'list-type': '2', 'start-after': after } : { marker: after };
        for (let page = 0; ; page += 1) {
          assert.ok(page <= keys.length, 'the list does not end');
          const parameters = { prefix, delimiter, 'max-keys': String(maxKeys), ...(encoded ? { 'encoding-type': 'url' } : {}), ...from };
          const document = documentOf(await send(controlRequest('GET', target(parameters))));
          const contents = ((document['Contents'] as Entries) ?? []).map((entry) => decode(entry['Key'] ?? ''));
          const prefixes = ((document['CommonPrefixes'] as Entries) ?? []).map((entry) => decode(entry['Prefix'] ?? ''));
          const names = [...contents, ...prefixes].toSorted(compareBytes);
          assert.ok(names.length <= maxKeys);
          if (form === 'ListObjectsV2') assert.equal(document['KeyCount'], String(names.length));
          seen.push(...names);
          if (document['IsTruncated'] === 'false') break;
          const marker = document['NextMarker'];
          from =
            form === 'ListObjectsV2'
              ? { 'list-type': '2', 'continuation-token': String(document['NextContinuationToken']) }
              : { marker: typeof marker === 'string' ? decode(marker) : (contents.at(-1) ?? '') };
        }
        // A common prefix in which the marker stands is not greater than it.
        const isShown = (name: { readonly text: string; readonly isPrefix: boolean }): boolean =>
          !name.isPrefix || !after.startsWith(name.text);
        const expected = listNames(keys, { prefix, delimiter, after }).filter(isShown);
        assert.deepEqual(
          seen,
          expected.map((name) => name.text),
        );
      }),
    );
  });
}

test('a page shows what AWS shows', async () => {
  const { send } = routerOver(['a b', 'dir/x', 'dir/y']);
  const reply = await send(
    controlRequest('GET', target({ 'list-type': '2', delimiter: '/', 'encoding-type': 'url', 'fetch-owner': 'true', 'max-keys': '1' })),
  );
  assert.equal(reply.status, 200);
  assert.deepEqual(documentOf(reply), {
    Name: 'bucket',
    Prefix: '',
    Delimiter: '/',
    MaxKeys: '1',
    EncodingType: 'url',
    KeyCount: '1',
    IsTruncated: 'true',
    NextContinuationToken: encodeToken(Buffer.from('a b')),
    Contents: [
      {
        Key: 'a%20b',
        LastModified: '2023-11-14T22:13:20.000Z',
        ETag: `"${'0'.repeat(32)}"`,
        Size: '0',
        Owner: { ID: 'owner-id', DisplayName: 'owner' },
        StorageClass: 'STANDARD',
      },
    ],
  });
});

test('max-keys of 0 is an empty page, more than 1000 is 1000, anything else is refused', async () => {
  const { send } = routerOver(['a']);
  const empty = documentOf(await send(controlRequest('GET', target({ 'list-type': '2', 'max-keys': '0' }))));
  assert.deepEqual([empty['KeyCount'], empty['IsTruncated'], empty['MaxKeys']], ['0', 'false', '0']);
  for (const value of ['1001', '5000', '']) {
    const large = documentOf(await send(controlRequest('GET', target({ 'list-type': '2', 'max-keys': value }))));
    assert.equal(large['MaxKeys'], '1000', value);
  }
  for (const value of ['-1', 'x', '1.5', '2147483648']) {
    const reply = await send(controlRequest('GET', target({ 'max-keys': value })));
    assert.equal(documentOf(reply)['Code'], 'InvalidArgument', value);
  }
});

test('a foreign continuation token or encoding is refused', async () => {
  const { send } = routerOver([]);
  for (const parameters of [
    { 'continuation-token': 'x' },
    { 'continuation-token': '' },
    { 'continuation-token': 'AGE' },
    { 'encoding-type': 'base64' },
  ]) {
    const reply = await send(controlRequest('GET', target({ 'list-type': '2', ...(parameters as Record<string, string>) })));
    assert.equal(documentOf(reply)['Code'], 'InvalidArgument', JSON.stringify(parameters));
  }
});

test('a list of a bucket that is not there is NoSuchBucket, however short', async () => {
  const { send } = memoryRouter();
  for (const query of ['list-type=2', 'list-type=2&max-keys=0', `prefix=${'x'.repeat(2000)}`]) {
    assert.equal(documentOf(await send(controlRequest('GET', `/bucket?${query}`)))['Code'], 'NoSuchBucket', query);
  }
});

test('tokens decode to the place they were made of', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 1025 }), (place) => {
      assert.deepEqual(decodeToken(encodeToken(Buffer.from(place))), Buffer.from(place));
    }),
  );
});

test('times of a list are those of a date, in whole seconds as HEAD shows them', async () => {
  // Near each other as in a list, over days, and as far as a clock of 48 bits reaches.
  const near = fc.record({ start: fc.nat(2 ** 41), steps: fc.array(fc.nat(100_000_000), { maxLength: 20 }) });
  const far = fc.array(fc.nat(2 ** 48 - 1), { maxLength: 5 });
  await fc.assert(
    fc.property(near, far, ({ start, steps }, others) => {
      const times = [...steps.map((step) => start + step), ...others];
      const rows = times.map((lastModifiedMs, index) => ({ key: `key ${index}`, size: 1, etag: '', lastModifiedMs }));
      const text = listContents({ rows }, { encode: (name) => name });
      const seen = [...text.matchAll(/<LastModified>(.*?)<\/LastModified>/g)].map(([, time]) => time);
      assert.deepEqual(
        seen,
        times.map((time) => new Date(time).toISOString().replace(/\d{3}Z$/, '000Z')),
      );
    }),
  );
});

test('a page that ended among the deleted keys of a folder hides nothing of the folder', async () => {
  const bucket = emptyBucket();
  for (const [index, name] of ['a', 'folder/z'].entries()) bucket.objects.set(name, storedObject(index));
  const memory = memoryPrimitives(new Map([['bucket', bucket]]));
  // As the data plane does it behind many deleted keys: first without an entry, then within the folder.
  const listObjects: typeof memory.listObjects = async (query) => {
    const after = query.after.toString();
    if (after === 'folder/m') return { rows: [], prefixes: ['folder/'], next: undefined };
    if (after === 'folder/') return { rows: [], prefixes: [], next: undefined };
    if (after >= 'a') return { rows: [], prefixes: [], next: Buffer.from('folder/m') };
    return { ...(await memory.listObjects({ ...query, limit: 1 })), next: Buffer.from('folder/c') };
  };
  const send = s3Router(
    {
      primitives: { ...memory, listObjects, listVersions: (query) => versionsByList(listObjects, query) },
      owner: { id: 'o', displayName: 'o' },
      region: 'r',
    },
    () => undefined,
  );
  for (const [form, marker, entry] of [
    ['', 'marker', 'Contents'],
    ['versions&', 'key-marker', 'Version'],
  ] as const) {
    const first = documentOf(await send(controlRequest('GET', `/bucket?${form}delimiter=/`)));
    assert.deepEqual([(first[entry] as Entries)?.map((one) => one['Key']), first['IsTruncated']], [['a'], 'true'], form);
    const next = String(first['NextMarker'] ?? first['NextKeyMarker']);
    const second = documentOf(await send(controlRequest('GET', `/bucket?${form}delimiter=/&${marker}=${encodeURIComponent(next)}`)));
    assert.deepEqual([second['CommonPrefixes'], second['IsTruncated']], [[{ Prefix: 'folder/' }], 'false'], form);
  }
});

test('a page of uploads that ended among ended ones of a folder hides nothing of the folder', async () => {
  const memory = memoryPrimitives(new Map([['bucket', emptyBucket()]]));
  const upload = 'ab'.repeat(16);
  const listUploads: typeof memory.listUploads = async ({ after }) => {
    if (after === undefined) {
      return { rows: [{ key: 'a', upload, begunMs: 0, checksum: undefined }], prefixes: [], next: { key: 'folder/c', upload } };
    }
    if (after.key === 'a') return { rows: [], prefixes: [], next: { key: 'folder/m', upload } };
    return { rows: [], prefixes: after.key === 'folder/m' ? ['folder/'] : [], next: undefined };
  };
  const send = s3Router({ primitives: { ...memory, listUploads }, owner: { id: 'o', displayName: 'o' }, region: 'r' }, () => undefined);
  const first = documentOf(await send(controlRequest('GET', '/bucket?uploads&delimiter=/')));
  assert.deepEqual([first['NextKeyMarker'], first['NextUploadIdMarker'], first['IsTruncated']], ['a', upload, 'true']);
  const second = documentOf(await send(controlRequest('GET', `/bucket?uploads&delimiter=/&key-marker=a&upload-id-marker=${upload}`)));
  assert.deepEqual([second['CommonPrefixes'], second['IsTruncated']], [[{ Prefix: 'folder/' }], 'false']);
});
