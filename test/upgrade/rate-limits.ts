/** Rate limits during an upgrade: nodes of both releases enforce them, whichever release has stored them. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import type { NodeConfig } from '../../node/config/schema.ts';
import type { FourNodes } from '../cluster/four-nodes.ts';
import { iamCaller, policyOf, textIn } from '../cluster/iam-requests.ts';
import { type Parts, type Reply, rawClient } from '../cluster/signed-request.ts';
import { awsSettings, type Keys } from '../cluster/users-page.ts';
import { waitUntil } from '../support/wait.ts';

const LIMITED_USER = 'limited';
const LIMITED_BUCKET = '/limited';
const FREE_BUCKET = '/unlimited';
const LIMIT_HEADER = 'x-openlake-rate-limit';
const BUCKET_LIMIT = setting('rate-limit', '<RateLimitConfiguration><RequestsPerSecond>1</RequestsPerSecond></RateLimitConfiguration>');
/** Several times what a node would admit at once under these limits. */
const BURST_REQUESTS = 10;

/** The limited user, and one who shows the bucket's limit alone. */
export type LimitSubjects = { readonly cluster: FourNodes; readonly limitedUser: Keys; readonly freeUser: Keys };

type Caller = { readonly cluster: FourNodes; readonly node: NodeConfig; readonly keys: Keys };

function setting(query: string, body: string): Parts {
  return { query, body, headers: { 'content-md5': createHash('md5').update(body).digest('base64') } };
}

async function send({ cluster, node, keys }: Caller, method: string, path: string, parts: Parts = {}): Promise<Reply> {
  using client = rawClient({ ...cluster.envOf(keys), ...awsSettings(node) });
  return await client.send(method, path, parts);
}

/** The distinct outcomes of a burst of reads: a status, and the limit that it names. */
async function burst(caller: Caller, bucket: string): Promise<string[]> {
  const replies = await Promise.all(Array.from({ length: BURST_REQUESTS }, () => send(caller, 'GET', `${bucket}/object`)));
  return [...new Set(replies.map(({ status, headers }) => `${status} ${headers[LIMIT_HEADER] ?? ''}`.trim()))];
}

async function createUser(cluster: FourNodes, UserName: string): Promise<Keys> {
  using root = iamCaller(cluster.config, cluster.root);
  // mixed_releases.py expects only its own users under the default path.
  await root.call('CreateUser', { UserName, Path: '/limits/' });
  const PolicyDocument = policyOf({ Effect: 'Allow', Action: 's3:*', Resource: '*' });
  await root.call('PutUserPolicy', { UserName, PolicyName: 'all', PolicyDocument });
  const key = await root.call('CreateAccessKey', { UserName });
  return { access_key: textIn(key, 'AccessKeyId'), secret_key: textIn(key, 'SecretAccessKey') };
}

async function setLimits(cluster: FourNodes, node: NodeConfig): Promise<void> {
  assert.equal((await send({ cluster, node, keys: cluster.root }, 'PUT', LIMITED_BUCKET, BUCKET_LIMIT)).status, 200);
  using root = iamCaller(node, cluster.root);
  await root.call('PutUserRateLimit', { UserName: LIMITED_USER, RequestsPerSecond: '1' });
}

export async function createLimits(cluster: FourNodes): Promise<LimitSubjects> {
  const root = { cluster, node: cluster.config, keys: cluster.root };
  for (const bucket of [LIMITED_BUCKET, FREE_BUCKET]) {
    assert.equal((await send(root, 'PUT', bucket)).status, 200);
    assert.equal((await send(root, 'PUT', `${bucket}/object`, { body: 'content' })).status, 200);
  }
  const subjects = { cluster, limitedUser: await createUser(cluster, LIMITED_USER), freeUser: await createUser(cluster, 'unlimited') };
  await setLimits(cluster, cluster.config);
  return subjects;
}

export async function assertLimitsHold({ cluster, limitedUser, freeUser }: LimitSubjects): Promise<void> {
  for (const node of cluster.configs) {
    const isRefused = async (keys: Keys, bucket: string, limit: string): Promise<boolean> =>
      (await burst({ cluster, node, keys }, bucket)).includes(`503 ${limit}`);
    await waitUntil(`the user's limit on ${node.node.name}`, () => isRefused(limitedUser, FREE_BUCKET, 'user-requests'));
    await waitUntil(`the bucket's limit on ${node.node.name}`, () => isRefused(freeUser, LIMITED_BUCKET, 'bucket-requests'));
    assert.deepEqual(await burst({ cluster, node, keys: freeUser }, FREE_BUCKET), ['200'], node.node.name);
  }
}

/** Removes both limits through one node and sets them again through another. Every node follows each change. */
export async function renewLimits(subjects: LimitSubjects, { removeAt, setAt }: Record<'removeAt' | 'setAt', NodeConfig>): Promise<void> {
  const { cluster, limitedUser } = subjects;
  assert.equal(
    (await send({ cluster, node: removeAt, keys: cluster.root }, 'DELETE', LIMITED_BUCKET, { query: 'rate-limit' })).status,
    204,
  );
  using root = iamCaller(removeAt, cluster.root);
  await root.call('DeleteUserRateLimit', { UserName: LIMITED_USER });
  for (const node of cluster.configs) {
    const isFree = async (): Promise<boolean> => (await burst({ cluster, node, keys: limitedUser }, LIMITED_BUCKET)).join() === '200';
    await waitUntil(`the limits to end on ${node.node.name}`, isFree);
  }
  await setLimits(cluster, setAt);
  await assertLimitsHold(subjects);
}
