/** A grant for shards gives what its request would have given, and only while that would (docs/internals/direct.md, "Grants"). */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Agent } from 'node:http';
import { after, before, test } from 'node:test';
import { waitUntil } from '../../support/wait.ts';
import { type FourNodes, fourNodes } from '../four-nodes.ts';
import { exchange, type Reply } from '../signed-request.ts';
import { queryRequest } from './iam-cases.ts';
import { element } from './scenario.ts';
import { Client, type Credentials, type Request } from './signing.ts';

const BLOCK_BYTES = 128 * 1024;
const BODY = randomBytes(1024 * 1024).toString('hex');
const DIRECT = { 'x-openlake-direct': '1' };

type ShardMap = { readonly grant: string; readonly data: number; readonly holders: readonly string[] };

const stack = new AsyncDisposableStack();
const agent = stack.adopt(new Agent({ keepAlive: true, maxSockets: 1 }), (own) => own.destroy());
let cluster: FourNodes;
let client: Client;
let root: Credentials;

before(async () => {
  cluster = stack.use(await fourNodes({}, { cores: 2, drivesPerNode: 2 }));
  client = stack.use(new Client(cluster.config.listen.s3, cluster.config.cluster.region));
  root = { accessKey: cluster.root.access_key, secretKey: cluster.root.secret_key };
});
after(() => stack.disposeAsync());

async function must(request: Request): Promise<Reply> {
  const reply = await client.send(request, root);
  assert.ok(reply.status < 300, reply.body.toString());
  return reply;
}

function iam(action: string, parameters: Readonly<Record<string, string>>): Promise<Reply> {
  const { query, ...request } = queryRequest(action, parameters);
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  return must({ ...request, method: 'POST', headers, body: new URLSearchParams(query).toString() });
}

const policy = (...Statement: readonly object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });

/** A bucket with one object, and a user of the same name who may read it. */
async function scene(bucket: string, Condition = {}): Promise<Credentials> {
  await must({ method: 'PUT', bucket });
  await must({ method: 'PUT', bucket, key: 'object', body: BODY });
  const PolicyDocument = policy({ Effect: 'Allow', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/object`, Condition });
  await iam('CreateUser', { UserName: bucket });
  await iam('PutUserPolicy', { UserName: bucket, PolicyName: 'read', PolicyDocument });
  const key = await iam('CreateAccessKey', { UserName: bucket });
  return { accessKey: element('AccessKeyId', key), secretKey: element('SecretAccessKey', key) };
}

async function mapOf(bucket: string, credentials: Credentials, range = {}): Promise<ShardMap> {
  const { headers, body } = await waitUntil('a shard map', async () => {
    const reply = await client.send({ method: 'GET', bucket, key: 'object', headers: { ...DIRECT, ...range } }, credentials);
    assert.ok(reply.status < 300, reply.body.toString());
    // A node offers them once it has seen that all others support them. For a moment it leaves out a holder that was down at its start.
    return 'x-openlake-direct-length' in reply.headers && !/ -(\s|$)/.test(reply.body.toString()) && reply;
  });
  assert.equal(headers['cache-control'], 'no-store');
  const [grant = '', data, , , , , , ...holders] = body.toString().trim().split(' ');
  return { grant, data: Number(data), holders };
}

type Ask = { readonly shard?: number; readonly stripe?: number; readonly at?: number; readonly via?: Agent };

function ask({ grant, holders }: ShardMap, { shard = 0, stripe = 0, at = shard, via = agent }: Ask = {}): Promise<Reply> {
  const holder = cluster.configs.find(({ node }) => holders[at]?.startsWith(`${node.id}:`));
  const headers = { 'x-openlake-grant': grant, 'x-openlake-blocks': `${shard} ${stripe} 1` };
  const endpoint = new URL(`http://${holder?.listen.s3}`);
  return exchange({ method: 'GET', target: '/-/shard', headers, body: Buffer.alloc(0), endpoint, agent: via });
}

const statuses = (map: ShardMap): Promise<readonly number[]> =>
  Promise.all(map.holders.map(async (_, shard) => (await ask(map, { shard })).status));

test('a grant returns its range at the holders, and nothing else', async () => {
  const map = await mapOf('range', await scene('range'), { range: 'bytes=100-1100000' });
  assert.equal((await ask(map)).body.toString(), BODY.slice(100, BLOCK_BYTES));
  const last = Math.floor(1_100_000 / (map.data * BLOCK_BYTES));
  const altered = { ...map, grant: map.grant.replace(/(?<=.{40})./, (character) => (character === 'a' ? 'b' : 'a')) };
  for (const reply of [await ask(map, { shard: map.data }), await ask(map, { stripe: last + 1 }), await ask(altered)]) {
    assert.deepEqual([reply.status, reply.code], [403, 'AccessDenied']);
  }
  const otherNode = map.holders.findIndex((holder) => holder.split(':')[0] !== map.holders[0]?.split(':')[0]);
  assert.equal((await ask(map, { at: otherNode })).status, 503);
});

test('a presigned URL and an anonymous request never get one', async () => {
  const user = await scene('unsigned');
  await mapOf('unsigned', user);
  const statement = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::unsigned/*' };
  await must({ method: 'PUT', bucket: 'unsigned', query: { policy: '' }, body: policy(statement) });
  const request = { method: 'GET', bucket: 'unsigned', key: 'object', headers: DIRECT };
  for (const reply of [await client.send(request, undefined), await client.send(request, user, { signing: 'presigned V4' })]) {
    assert.ok(reply.body.toString() === BODY);
  }
});

const denyAll = (bucket: string): string =>
  policy({ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/*` });
const REVOCATIONS: Readonly<Record<string, (name: string, user: Credentials) => Promise<unknown>>> = {
  'key-deleted': (UserName, user) => iam('DeleteAccessKey', { UserName, AccessKeyId: user.accessKey }),
  'policy-removed': (UserName) => iam('DeleteUserPolicy', { UserName, PolicyName: 'read' }),
  'bucket-denies': (bucket) => must({ method: 'PUT', bucket, query: { policy: '' }, body: denyAll(bucket) }),
  'bucket-deleted': (bucket) => must({ method: 'DELETE', bucket, key: 'object' }).then(() => must({ method: 'DELETE', bucket })),
};

for (const [name, revoke] of Object.entries(REVOCATIONS)) {
  test(`every holder refuses a grant after a revocation, before it expires: ${name}`, async () => {
    const user = await scene(name);
    const map = await mapOf(name, user);
    assert.deepEqual(new Set(await statuses(map)), new Set([200]));
    await revoke(name, user);
    // The call returns once a write quorum knows.
    for (const shard of map.holders.keys()) {
      const refusal = await waitUntil('a refusal', () => ask(map, { shard }).then((reply) => reply.status !== 200 && reply));
      assert.match(refusal.body.toString(), /AccessDenied.*have changed/s);
    }
  });
}

test('a grant is bound to the address that a policy has checked', async () => {
  const map = await mapOf('address', await scene('address', { IpAddress: { 'aws:SourceIp': '127.0.0.1/32' } }));
  const via = stack.adopt(new Agent({ localAddress: '127.0.0.2' }), (own) => own.destroy());
  assert.deepEqual([(await ask(map)).status, (await ask(map, { via })).status], [200, 403]);
  assert.equal((await ask(await mapOf('address', root), { via })).status, 200);
});

async function handovers(): Promise<number> {
  const pages = await Promise.all(cluster.configs.map(async ({ listen }) => (await fetch(`http://${listen.admin}/metrics`)).text()));
  return pages.reduce((sum, page) => sum + Number(/^openlake_direct_handovers_total\S* (\d+)/m.exec(page)?.[1]), 0);
}

test('a connection moves to a core with fewer at most once', async () => {
  await scene('cores');
  const map = await mapOf('cores', root);
  const [earlier, connections] = [await handovers(), 32];
  for (let number = 0; number < connections; number += 1) {
    const via = stack.adopt(new Agent({ keepAlive: true, maxSockets: 1 }), (own) => own.destroy());
    for (let repeat = 0; repeat < 4; repeat += 1) assert.equal((await ask(map, { shard: number % map.holders.length, via })).status, 200);
  }
  const moved = (await waitUntil('a handover', async () => handovers().then((now) => now > earlier && now))) - earlier;
  assert.ok(moved <= connections, `${moved} handovers`);
});
