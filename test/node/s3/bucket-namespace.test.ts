/** Which Kubernetes namespace a bucket belongs to: no namespace gets the bucket of another one, or one that existed before. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import { manageRequest } from '../../../node/client/managed-settings.ts';
import { emptyBucket, type MemoryBucket } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const documentFor = (name: string, create?: string): string =>
  `<BucketNamespace><Name>${name}</Name>${create === undefined ? '' : `<Create>${create}</Create>`}</BucketNamespace>`;

test('a bucket is made for a namespace, once, and is not given to another one by that', async () => {
  const { send } = memoryRouter(new Map<string, MemoryBucket>([['old', emptyBucket()]]));
  const make = async (bucket: string, namespace: string): Promise<number> =>
    (await send(controlRequest('PUT', `/${bucket}?namespace`, { body: documentFor(namespace, 'true') }))).status;
  assert.equal(await make('new', 'red'), 200);
  assert.equal(await make('new', 'red'), 200, 'the same again');
  assert.equal(await make('new', 'blue'), 409);
  assert.equal(await make('old', 'red'), 409, 'a bucket of nobody');
  assert.deepEqual(documentOf(await send(controlRequest('GET', '/new?namespace'))), { Name: 'red' });
  assert.deepEqual(documentOf(await send(controlRequest('GET', '/old?namespace')))['Code'], 'NoSuchConfiguration');
});

test('the owner can hand a bucket over, and take it back', async () => {
  const { send } = memoryRouter(new Map([['old', emptyBucket()]]));
  for (const namespace of ['red', 'blue']) {
    assert.equal((await send(controlRequest('PUT', '/old?namespace', { body: documentFor(namespace) }))).status, 200);
    assert.deepEqual(documentOf(await send(controlRequest('GET', '/old?namespace'))), { Name: namespace });
  }
  assert.equal((await send(controlRequest('DELETE', '/old?namespace'))).status, 204);
  assert.equal((await send(controlRequest('GET', '/old?namespace'))).status, 404);
  assert.equal((await send(controlRequest('PUT', '/none?namespace', { body: documentFor('red') }))).status, 404);
});

for (const [body, named] of [
  [documentFor(''), /Name is/],
  [documentFor('Red'), /expected the name of a Kubernetes namespace/],
  [documentFor('red', 'yes'), /expected true or false/],
] as const) {
  test(`${body} is refused`, async () => {
    const { send } = memoryRouter(new Map([['old', emptyBucket()]]));
    const reply = await send(controlRequest('PUT', '/old?namespace', { body }));
    assert.equal(documentOf(reply)['Code'], 'InvalidArgument');
    assert.match(reply.body, named);
  });
}

test('only the root user may read or change it, whatever a policy allows', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['old', bucket]]));
  for (const method of ['GET', 'PUT', 'DELETE'] as const) {
    const request = controlRequest(method, '/old?namespace', { body: method === 'PUT' ? documentFor('red') : '' });
    assert.equal((await send({ ...request, principal: 'user alice' })).status, 403, method);
  }
  assert.equal(bucket.settings.size, 0);
});

test("a setting without a recorded author is the namespace's only if its resource has applied it", async () => {
  const bucket = emptyBucket();
  for (const [name, text] of Object.entries({ namespace: 'red', quota: 'objects 1\n' })) bucket.settings.set(name, { text, etag: '1' });
  const { send } = memoryRouter(new Map([['old', bucket]]));
  const remove = async (applied: string): Promise<number> =>
    (await send(controlRequest('DELETE', `/old?quota&x-openlake-namespace=red&x-openlake-applied=${applied}`))).status;
  assert.deepEqual([await remove('policy'), await remove('policy.quota')], [403, 204]);
});

const quota = (objects: number): { body: string } => ({
  body: `<QuotaConfiguration><MaxObjects>${objects}</MaxObjects></QuotaConfiguration>`,
});

test("an administrator's quota holds, however a request of the namespace interleaves with it", async () => {
  const ofRed = '/old?quota&x-openlake-namespace=red';
  for (const rival of [controlRequest('DELETE', ofRed), controlRequest('PUT', ofRed, quota(99)), controlRequest('PUT', ofRed, quota(1))]) {
    for (let lead = -60; lead <= 60; lead += 1) {
      const bucket = emptyBucket();
      bucket.settings.set('namespace', { text: 'red', etag: '1' });
      const { send } = memoryRouter(new Map([['old', bucket]]));
      const sendAfter = async (microtasks: number, request: typeof rival): Promise<number> => {
        for (let waited = 0; waited < microtasks; waited += 1) await Promise.resolve();
        return (await send(request)).status;
      };
      const [status] = await Promise.all([sendAfter(lead, controlRequest('PUT', '/old?quota', quota(1))), sendAfter(-lead, rival)]);
      const removal = await sendAfter(0, controlRequest('DELETE', ofRed));
      assert.deepEqual([status, removal, bucket.settings.get('quota')?.text], [200, 403, 'objects 1\n'], `${rival.method}, lead ${lead}`);
    }
  }
});

test('concurrent changes of a setting by its namespace all succeed', async () => {
  const bucket = emptyBucket();
  bucket.settings.set('namespace', { text: 'red', etag: '1' });
  const { send } = memoryRouter(new Map([['old', bucket]]));
  const requests = [1, 2, 3].map((objects) => controlRequest('PUT', '/old?quota&x-openlake-namespace=red', quota(objects)));
  const statuses = await Promise.all(requests.map(async (request) => (await send(request)).status));
  assert.deepEqual(statuses, [200, 200, 200]);
});

const versioning = (status: string): string => `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
const lock = (days?: number): string => {
  const rule = days === undefined ? '' : `<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>${days}</Days></DefaultRetention></Rule>`;
  return `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
};

for (const [name, setting, restriction, rival] of [
  ['suspends versioning', 'versioning', versioning('Enabled'), versioning('Suspended')],
  ['removes the default retention', 'object-lock', lock(30), lock()],
  ['shortens the default retention', 'object-lock', lock(30), lock(1)],
] as const) {
  test(`an administrator's restriction holds against a concurrent request that ${name}`, async () => {
    const ofRed = '&x-openlake-namespace=red';
    for (let lead = -60; lead <= 60; lead += 1) {
      const bucket = emptyBucket();
      bucket.settings.set('namespace', { text: 'red', etag: '1' });
      if (setting === 'object-lock') bucket.versioning = 'Enabled';
      const { send } = memoryRouter(new Map([['old', bucket]]));
      const putAfter = async (microtasks: number, body: string, query = ''): Promise<number> => {
        for (let waited = 0; waited < microtasks; waited += 1) await Promise.resolve();
        const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
        return (await send(controlRequest('PUT', `/old?${setting}${query}`, { body, headers }))).status;
      };
      assert.equal(await putAfter(0, rival, ofRed), 200);
      const [status] = await Promise.all([putAfter(lead, restriction), putAfter(-lead, rival, ofRed)]);
      assert.deepEqual([status, await putAfter(0, rival, ofRed), bucket.versioning], [200, 403, 'Enabled'], `lead ${lead}`);
      if (setting === 'object-lock') assert.match(bucket.settings.get(setting)?.text ?? '', /30 days/, `lead ${lead}`);
    }
  });
}

test('what a resource manages is refused for 15 minutes after its last renewal', async (context) => {
  context.mock.timers.enable({ apis: ['Date'] });
  const { send } = memoryRouter();
  await send(controlRequest('PUT', '/old?namespace', { body: documentFor('red', 'true') }));
  const managed = { namespace: 'red', name: 'data', isAdministrator: true, declared: [], omitted: ['quota'] };
  const { query, body = '' } = manageRequest('old', managed);
  const putAfter = async (minutes: number): Promise<Record<string, unknown>> => {
    context.mock.timers.tick(minutes * 60_000);
    return documentOf(await send(controlRequest('PUT', '/old?quota', quota(1))));
  };
  for (let pass = 0; pass < 5; pass += 1) {
    await send(controlRequest('PUT', `/old?${query}`, { body }));
    assert.match(String((await putAfter(5))['Message']), /OpenLakeBucket red\/data omits spec\.quota .*'openlake bucket old --release'/);
  }
  assert.deepEqual(await putAfter(11), {});
  // A node that ignores the parameter must change nothing.
  assert.equal(documentOf(await send(controlRequest('PUT', '/old?namespace', { body })))['Code'], 'MalformedXML');
});

test("the refusal of an administrator's setting has a Reason", async () => {
  const { send } = memoryRouter();
  await send(controlRequest('PUT', '/old?namespace', { body: documentFor('red', 'true') }));
  await send(controlRequest('PUT', '/old?quota', quota(1)));
  const { Reason, Message } = documentOf(await send(controlRequest('DELETE', '/old?quota&x-openlake-namespace=red')));
  const message = String(Message);
  assert.deepEqual([Reason, message.includes('An administrator has set the')], ['SetByAdministrator', true]);
  const errors = [
    { code: 'AccessDenied', message: 'other words', reason: String(Reason) },
    { code: 'AccessDenied', message },
  ];
  assert.deepEqual(
    errors.map((error) => hasReason(new AwsError({ status: 403, ...error }), 'SetByAdministrator')),
    [true, false],
  );
});
