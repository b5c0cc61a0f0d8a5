/** ACLs and ownership of buckets: grants come back as they were put, and are stored in the format that the data plane evaluates. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { ControlReply } from '../../../node/engine/requests.ts';
import { type AccessList, accessControlPolicy, GROUPS, type Grant, PERMISSIONS } from '../../../node/s3/access/acl.ts';
import { readRequestedAcl } from '../../../node/s3/access/requested-acl.ts';
import { accessText, type BucketAccess, changeBucketAccess, OWNERSHIPS, parseAccess } from '../../../node/s3/settings/ownership.ts';
import { buildXml } from '../../../node/xml/writer.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

type Send = ReturnType<typeof memoryRouter>['send'];
type Headers = Readonly<Record<string, string>>;

const OWNER = { id: 'owner-id', displayName: 'owner' };
const ALL_USERS = 'http://acs.amazonaws.com/groups/global/AllUsers';
const SIGNED_USERS = 'http://acs.amazonaws.com/groups/global/AuthenticatedUsers';

const controls = (ownership: string): string =>
  `<OwnershipControls><Rule><ObjectOwnership>${ownership}</ObjectOwnership></Rule></OwnershipControls>`;
const grantOf = (type: string, who: string, permission: string): string =>
  `<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="${type}">${who}</Grantee><Permission>${permission}</Permission></Grant>`;
const listOf = (grants: string, owner = '<Owner><ID>owner-id</ID></Owner>'): string =>
  `<AccessControlPolicy>${owner}<AccessControlList>${grants}</AccessControlList></AccessControlPolicy>`;

/** A bucket that allows ACLs, unless `ownership` says otherwise. */
async function oneBucket(ownership = 'BucketOwnerPreferred'): Promise<{ readonly send: Send; readonly bucket: MemoryBucket }> {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  assert.equal((await send(controlRequest('PUT', '/bucket?ownershipControls', { body: controls(ownership) }))).status, 200);
  return { send, bucket };
}

const putAcl = (send: Send, options: { readonly headers?: Headers; readonly body?: string }): Promise<ControlReply> =>
  send(controlRequest('PUT', '/bucket?acl', options));

/** `who permission` of each grant that GetBucketAcl shows. */
async function grantsIn(send: Send, name = 'bucket'): Promise<readonly string[]> {
  const { status, body } = await send(controlRequest('GET', `/${name}?acl`));
  assert.equal(status, 200, body);
  const grants = body.matchAll(/<Grant><Grantee[^>]*>(.*?)<\/Grantee><Permission>(\w+)<\/Permission><\/Grant>/g);
  return [...grants].map(([, who = '', permission = '']) => `${/<(?:ID|URI)>([^<]*)/.exec(who)?.[1]} ${permission}`);
}

const OWNERS = 'owner-id FULL_CONTROL';

for (const [asked, grants, statements] of [
  [{ 'x-amz-acl': 'private' }, [OWNERS], ''],
  [{ 'x-amz-acl': 'bucket-owner-full-control' }, [OWNERS], ''],
  [
    { 'x-amz-acl': 'public-read' },
    [OWNERS, `${ALL_USERS} READ`],
    'allow\nwho *\naction s3:listbucket\naction s3:listbucketversions\naction s3:listbucketmultipartuploads\nresource arn:aws:s3:::bucket\n',
  ],
  [
    { 'x-amz-grant-write': `uri="${ALL_USERS}"`, 'x-amz-grant-read-acp': `id="owner-id", uri=${SIGNED_USERS}` },
    [`${ALL_USERS} WRITE`, 'owner-id READ_ACP', `${SIGNED_USERS} READ_ACP`],
    'allow\nwho *\naction s3:putobject\nresource arn:aws:s3:::bucket/*\n' +
      'allow\nwho *\naction s3:getbucketacl\nresource arn:aws:s3:::bucket\nif StringNotEquals aws:PrincipalType\nis Anonymous\n',
  ],
  [
    { 'x-amz-grant-write-acp': `uri="${ALL_USERS}",uri="${ALL_USERS}"` },
    [`${ALL_USERS} WRITE_ACP`],
    'allow\nwho *\naction s3:putbucketacl\nresource arn:aws:s3:::bucket\n',
  ],
] as const) {
  test(`the ACL ${JSON.stringify(asked)} of a bucket is shown, and stored in the words of the data plane`, async () => {
    const { send, bucket } = await oneBucket();
    const reply = await putAcl(send, { headers: asked });
    assert.equal(reply.status, 200, reply.body);
    assert.deepEqual(await grantsIn(send), grants);
    const text = bucket.settings.get('acl')?.text ?? '';
    assert.equal(text.replace(/^(ownership|grant) .*\n/gm, ''), statements);
  });
}

/** What a setting says to the data plane where everybody has these permissions. */
function statementsFor(...permissions: readonly Grant['permission'][]): string {
  const list = permissions.map((permission) => ({ grantee: 'AllUsers', permission }) as const);
  return accessText('bucket', { ownership: 'ObjectWriter', list })?.replace(/^grant .*\n/gm, '') ?? '';
}

test('FULL_CONTROL allows what the other four permissions do', () => {
  assert.equal(statementsFor('FULL_CONTROL'), statementsFor('READ', 'WRITE', 'READ_ACP', 'WRITE_ACP'));
  assert.equal(statementsFor('FULL_CONTROL').match(/^allow$/gm)?.length, 4);
});

function shownAndPut(list: AccessList): AccessList {
  const body = buildXml('AccessControlPolicy', accessControlPolicy(OWNER, list));
  return readRequestedAcl(controlRequest('PUT', '/bucket?acl', { body }), OWNER.id);
}

test('any list is the same after it was stored, shown and put again', async () => {
  const grants = ['owner' as const, ...GROUPS].flatMap((grantee) => PERMISSIONS.map((permission) => ({ grantee, permission })));
  const ownerships = fc.constantFrom(...OWNERSHIPS.slice(1), 'none' as const);
  const anyAccess = fc.tuple(ownerships, fc.shuffledSubarray(grants)).map(([ownership, list]): BucketAccess => ({ ownership, list }));
  await fc.assert(
    fc.property(anyAccess, (access) => {
      const stored = parseAccess(accessText('bucket', access));
      assert.deepEqual(stored, access);
      assert.deepEqual(shownAndPut(stored.list), access.list);
    }),
  );
});

const READ = grantOf('CanonicalUser', '<ID>owner-id</ID>', 'READ');
for (const [name, asked, code, argument] of [
  ['nothing', {}, 'MissingSecurityHeader'],
  ['an unknown name', { headers: { 'x-amz-acl': 'everybody' } }, 'InvalidArgument', 'x-amz-acl'],
  ['a name for services of AWS', { headers: { 'x-amz-acl': 'log-delivery-write' } }, 'NotImplemented'],
  ['a name and grants', { headers: { 'x-amz-acl': 'private', 'x-amz-grant-read': 'id=owner-id' } }, 'InvalidRequest'],
  ['a name and a list', { headers: { 'x-amz-acl': 'private' }, body: listOf(READ) }, 'UnexpectedContent'],
  ['grants and a list', { headers: { 'x-amz-grant-read': 'anybody' }, body: listOf(READ) }, 'UnexpectedContent'],
  ['a grant to another id', { headers: { 'x-amz-grant-read': 'id=other' } }, 'InvalidArgument', 'id'],
  ['a grant to an unknown group', { headers: { 'x-amz-grant-read': 'uri="http://example.com/"' } }, 'InvalidArgument', 'uri'],
  ['a grant to an address', { headers: { 'x-amz-grant-read': 'emailAddress="a@example.com"' } }, 'UnresolvableGrantByEmailAddress'],
  ['a grant without a kind', { headers: { 'x-amz-grant-read': 'owner-id' } }, 'InvalidArgument', 'x-amz-grant-read'],
  ['a grant that S3 does not have', { headers: { 'x-amz-grant-all': 'id=owner-id' } }, 'AccessControlListNotSupported'],
  ['a document that ends early', { body: '<AccessControlPolicy>' }, 'MalformedACLError'],
  ['an empty document', { body: '<AccessControlPolicy/>' }, 'MalformedACLError'],
  ['a document without an owner', { body: listOf(READ, '') }, 'MalformedACLError'],
  ['a document with an owner without an id', { body: listOf(READ, '<Owner/>') }, 'MalformedACLError'],
  ['another owner', { body: listOf(READ, '<Owner><ID>other</ID></Owner>') }, 'InvalidArgument', 'CanonicalUser/ID'],
  ['an unknown permission', { body: listOf(grantOf('CanonicalUser', '<ID>other</ID>', 'LIST')) }, 'MalformedACLError'],
  ['an unknown type', { body: listOf(grantOf('Role', '<ID>owner-id</ID>', 'READ')) }, 'MalformedACLError'],
  ['a grantee without an id', { body: listOf(grantOf('CanonicalUser', '', 'READ')) }, 'MalformedACLError'],
  ['another id', { body: listOf(grantOf('CanonicalUser', '<ID>other</ID>', 'READ')) }, 'InvalidArgument', 'CanonicalUser/ID'],
  ['an unknown group', { body: listOf(grantOf('Group', '<URI>http://example.com/</URI>', 'READ')) }, 'InvalidArgument', 'Group/URI'],
  [
    'an address',
    { body: listOf(grantOf('AmazonCustomerByEmail', '<EmailAddress>a@example.com</EmailAddress>', 'READ')) },
    'UnresolvableGrantByEmailAddress',
  ],
] as const) {
  test(`PutBucketAcl with ${name} is ${code} and changes nothing`, async () => {
    const { send, bucket } = await oneBucket();
    const before = bucket.settings.get('acl');
    const document = documentOf(await putAcl(send, asked));
    assert.deepEqual([document['Code'], document['ArgumentName']], [code, argument]);
    assert.equal(bucket.settings.get('acl'), before);
  });
}

test('where ownership is enforced, no ACL can be put', async () => {
  const { send, bucket } = await oneBucket('BucketOwnerEnforced');
  for (const asked of [{ headers: { 'x-amz-acl': 'private' } }, { body: (await send(controlRequest('GET', '/bucket?acl'))).body }]) {
    assert.equal(documentOf(await putAcl(send, asked))['Code'], 'AccessControlListNotSupported');
  }
  for (const asked of [{ headers: { 'x-amz-acl': 'public-read' } }, { body: listOf(READ) }, { body: listOf('') }]) {
    assert.equal(documentOf(await putAcl(send, asked))['Code'], 'AccessControlListNotSupported');
  }
  assert.equal(bucket.settings.size, 0);
});

test('ownership is put, shown and deleted, and enforced only where the list is private', async () => {
  const { send } = await oneBucket('ObjectWriter');
  const put = (body: string): Promise<ControlReply> => send(controlRequest('PUT', '/bucket?ownershipControls', { body }));
  const ownership = async (): Promise<unknown> => {
    const document = documentOf(await send(controlRequest('GET', '/bucket?ownershipControls')));
    return document['Code'] ?? document['Rule'];
  };
  assert.deepEqual(await ownership(), { ObjectOwnership: 'ObjectWriter' });
  await putAcl(send, { headers: { 'x-amz-acl': 'authenticated-read' } });
  assert.equal(documentOf(await put(controls('BucketOwnerEnforced')))['Code'], 'InvalidBucketAclWithObjectOwnership');
  assert.equal((await put(controls('BucketOwnerPreferred'))).status, 200);
  assert.deepEqual(await grantsIn(send), [OWNERS, `${SIGNED_USERS} READ`]);
  for (let time = 0; time < 2; time += 1) {
    assert.equal((await send(controlRequest('DELETE', '/bucket?ownershipControls'))).status, 204);
    assert.equal(await ownership(), 'OwnershipControlsNotFoundError');
  }
  await putAcl(send, { headers: { 'x-amz-acl': 'private' } });
  assert.equal((await put(controls('BucketOwnerEnforced'))).status, 200);
  assert.deepEqual(await ownership(), { ObjectOwnership: 'BucketOwnerEnforced' });
  for (const body of [controls('Everybody'), '<OwnershipControls/>', controls('ObjectWriter').replace(/<Rule>.*<\/Rule>/, '$&$&')]) {
    assert.equal(documentOf(await put(body))['Code'], 'MalformedXML', body);
  }
});

test('a new bucket gets the ownership and the list that its request names', async () => {
  const { send } = memoryRouter(new Map(), 'us-east-1');
  const create = async (name: string, headers: Headers): Promise<unknown> => {
    const reply = await send(controlRequest('PUT', `/${name}`, { headers }));
    return reply.status === 200 ? 200 : documentOf(reply)['Code'];
  };
  const allowed = { 'x-amz-object-ownership': 'BucketOwnerPreferred' };
  const enforced = { 'x-amz-object-ownership': 'BucketOwnerEnforced' };
  for (const headers of [{}, enforced]) {
    assert.equal(await create('refused', { ...headers, 'x-amz-acl': 'public-read' }), 'InvalidBucketAclWithObjectOwnership');
  }
  assert.equal(await create('refused', { 'x-amz-object-ownership': 'Everybody' }), 'InvalidArgument');
  assert.equal(await create('refused', { 'x-amz-acl': 'private', 'x-amz-grant-read': 'id=owner-id' }), 'InvalidRequest');
  assert.equal((await send(controlRequest('HEAD', '/refused'))).status, 404);
  assert.equal(await create('public', { ...allowed, 'x-amz-acl': 'public-read' }), 200);
  assert.deepEqual(await grantsIn(send, 'public'), [OWNERS, `${ALL_USERS} READ`]);
  // As on S3, this region lets the owner create it again, which resets the list.
  assert.equal(await create('public', { 'x-amz-acl': 'private' }), 200);
  assert.deepEqual(await grantsIn(send, 'public'), [OWNERS]);
  const { body } = await send(controlRequest('GET', '/public?ownershipControls'));
  assert.match(body, /<ObjectOwnership>BucketOwnerPreferred</);
});

test('settings of public access block a public list, or hide it', async () => {
  const { send, bucket } = await oneBucket();
  const publicRead = { headers: { 'x-amz-acl': 'public-read' } };
  await putAcl(send, publicRead);
  bucket.settings.set('public-access', { text: 'ignore-acls\n', etag: 'a'.repeat(32) });
  assert.equal((await putAcl(send, publicRead)).status, 200);
  assert.deepEqual(await grantsIn(send), [OWNERS]);
  bucket.settings.set('public-access', { text: 'block-acls\n', etag: 'b'.repeat(32) });
  assert.deepEqual(await grantsIn(send), [OWNERS, `${ALL_USERS} READ`]);
  assert.equal(documentOf(await putAcl(send, publicRead))['Code'], 'AccessDenied');
  assert.equal((await putAcl(send, { headers: { 'x-amz-acl': 'private' } })).status, 200);
});

test('a change is made again on top of one that came first, and given up only if others keep coming', async () => {
  const bucket = emptyBucket();
  const primitives = memoryPrimitives(new Map([['bucket', bucket]]));
  const allow = (): Promise<void> =>
    changeBucketAccess('bucket', primitives, ({ list }) => ({
      ownership: list.length === 1 ? 'ObjectWriter' : 'BucketOwnerPreferred',
      list,
    }));
  const publish = (): Promise<void> =>
    changeBucketAccess('bucket', primitives, ({ ownership }) => ({ ownership, list: [{ grantee: 'AllUsers', permission: 'READ' }] }));
  await allow();
  let attempts = 0;
  await changeBucketAccess('bucket', primitives, async ({ list }) => {
    attempts += 1;
    if (attempts === 1) await publish();
    return { ownership: 'BucketOwnerPreferred', list };
  });
  assert.equal(attempts, 2);
  assert.deepEqual(parseAccess(bucket.settings.get('acl')?.text), {
    ownership: 'BucketOwnerPreferred',
    list: [{ grantee: 'AllUsers', permission: 'READ' }],
  });
  const busy = changeBucketAccess('bucket', primitives, async ({ list }) => {
    const other = bucket.settings.get('acl')?.text ?? '';
    await primitives.writeBucketSettings('bucket', 'acl', other);
    return { ownership: 'ObjectWriter', list };
  });
  await assert.rejects(busy, { code: 'OperationAborted' });
});
