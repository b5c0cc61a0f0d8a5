/** Two erasure sets on nodes of their own, and one of them is down: access keys can still be revoked, and stay so when it returns. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';
import { runProgram } from '../cluster.ts';
import { type Parts, type Reply, rawClient } from '../signed-request.ts';

const ALL = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: 's3:*', Resource: '*' }] });

type Key = { readonly id: string; readonly secret: string; readonly user?: string; readonly token?: string };

const field = ({ body }: Reply, name: string): string => new RegExp(`<${name}>(.*?)</${name}>`).exec(body.toString())?.[1] ?? '';
const keyIn = (reply: Reply): Key => ({ id: field(reply, 'AccessKeyId'), secret: field(reply, 'SecretAccessKey') });

function query(service: 'iam' | 'sts', parameters: Readonly<Record<string, string>>): Parts {
  const body = new URLSearchParams({ Version: service === 'iam' ? '2010-05-08' : '2011-06-15', ...parameters }).toString();
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  return { body, headers, payload: createHash('sha256').update(body).digest('hex'), service };
}

test('a key is revoked while an erasure set is down, stays so through restarts and its return, and can be activated again', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 8, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = new Map<number, NodeProcess>();
  const start = async (ids: readonly number[]): Promise<void> => {
    for (const id of ids) nodes.set(id, stack.use(new NodeProcess(folder.path, configs[id]!)));
    await Promise.all(ids.map((id) => nodes.get(id)!.ready()));
  };
  const kill = (ids: readonly number[]): Promise<unknown> => Promise.all(ids.map((id) => nodes.get(id)!.end('SIGKILL')));
  const [kept = [], lost = []] = configs[0]?.sets.map((set) => set.slots.map((slot) => slot.node)) ?? [];
  const [first = 0, second = 0] = kept;
  const send = async (node: number, { id, secret, token }: Key, [method, path, parts]: [string, string, Parts?]): Promise<Reply> => {
    using client = rawClient({
      AWS_ENDPOINT_URL: `http://${configs[node]?.listen.s3}`,
      AWS_ACCESS_KEY_ID: id,
      AWS_SECRET_ACCESS_KEY: secret,
    });
    const headers = { ...parts?.headers, ...(token !== undefined && { 'x-amz-security-token': token }) };
    return await client.send(method, path, { ...parts, headers });
  };
  const root = { id: configs[0]?.credentials[0]?.access_key ?? '', secret: configs[0]?.credentials[0]?.secret_key ?? '' };
  const iam = (parameters: Readonly<Record<string, string>>, node = first): Promise<Reply> =>
    send(node, root, ['POST', '/', query('iam', parameters)]);
  const change = ({ id, user = '' }: Key, to: 'Active' | 'Inactive' | 'Deleted'): Promise<Reply> =>
    iam({
      UserName: user,
      AccessKeyId: id,
      ...(to === 'Deleted' ? { Action: 'DeleteAccessKey' } : { Action: 'UpdateAccessKey', Status: to }),
    });
  const revoke = async (key: Key, to: 'Inactive' | 'Deleted'): Promise<void> => {
    const reply = await change(key, to);
    assert.equal(reply.status, 200, reply.body.toString());
  };
  const statusOf = async ({ user = '' }: Key): Promise<string> =>
    field(await iam({ Action: 'ListAccessKeys', UserName: user }, second), 'Status');
  const createKey = async (user: string): Promise<Key> => {
    await iam({ Action: 'CreateUser', UserName: user });
    await iam({ Action: 'PutUserPolicy', UserName: user, PolicyName: 'all', PolicyDocument: ALL });
    return { ...keyIn(await iam({ Action: 'CreateAccessKey', UserName: user })), user };
  };
  /** The statuses of requests to both planes. An object of the set that is down may return 503 to a valid key. */
  const answers = async (ids: readonly number[], keys: readonly Key[]): Promise<number[]> => {
    const requests: [string, string, Parts?][] = [
      ['GET', '/data/a'],
      ['POST', '/', query('sts', { Action: 'GetCallerIdentity' })],
    ];
    const replies = ids.flatMap((node) => keys.flatMap((key) => requests.map((request) => send(node, key, request))));
    // S3 refuses the temporary credentials of any revoked key with 400.
    const statuses = (await Promise.all(replies)).map(({ status, code }) => (code === 'InvalidToken' ? 403 : status));
    return [...new Set(statuses)].toSorted((left, right) => left - right);
  };

  await start([...kept, ...lost]);
  await send(first, root, ['PUT', '/data']);
  await send(first, root, ['PUT', '/data/a', { body: 'x' }]);
  const [valid, inactive, deleted] = [await createKey('valid'), await createKey('inactive'), await createKey('deleted')];
  const [lateInactive, lateDeleted] = [await createKey('late-inactive'), await createKey('late-deleted')];
  const issued = await send(first, inactive, ['POST', '/', query('sts', { Action: 'GetSessionToken' })]);
  const session = { ...keyIn(issued), token: field(issued, 'SessionToken') };
  const [early, late] = [
    [inactive, session, deleted],
    [lateInactive, lateDeleted],
  ];
  assert.deepEqual(await answers([...kept, ...lost], [valid, ...early, ...late]), [200]);
  // A new cluster completes the copies of its records a few seconds after its start. Only its drives show that.
  for (const { drives } of configs) {
    const args = ['--recursive', '--quiet', '--text', 'copy/[0-9]*/complete', ...drives.flatMap(({ path }) => path ?? [])];
    await until(async () => (await runProgram('grep', { args, env: { LC_ALL: 'C' } })).code === 0, 'the copies of the records');
  }

  await kill(lost.slice(0, 2));
  await revoke(inactive, 'Inactive');
  await revoke(deleted, 'Deleted');
  assert.deepEqual(await answers([...kept, ...lost.slice(2)], early), [403]);
  assert.deepEqual(await answers([...kept, ...lost.slice(2)], [valid]), [200]);
  assert.deepEqual([await statusOf(inactive), await statusOf(deleted), await statusOf(valid)], ['Inactive', '', 'Active']);
  assert.equal((await change(inactive, 'Active')).status, 503);

  const paused = lost.slice(3);
  await kill(lost.slice(2, 3));
  for (const id of paused) nodes.get(id)?.signal('SIGSTOP');
  await revoke(lateInactive, 'Inactive');
  await revoke(lateDeleted, 'Deleted');
  assert.deepEqual(await answers(kept, late), [403]);
  for (const id of paused) nodes.get(id)?.signal('SIGCONT');
  await until(async () => (await answers(paused, late)).every((status) => status === 403), 'the paused node to be told');

  // No node remembers the announcements.
  await kill([...kept, ...paused]);
  await start(kept);
  assert.deepEqual(await answers(kept, [...early, ...late]), [403]);
  assert.equal((await answers(kept, [valid]))[0], 200);

  await start(lost);
  assert.deepEqual(await answers([...lost, ...kept], [...early, ...late]), [403]);
  // These depend on the stored identities, and not on the intents.
  const isGone = async ({ id }: Key): Promise<boolean> => (await iam({ Action: 'GetAccessKeyLastUsed', AccessKeyId: id })).status === 404;
  await until(async () => (await isGone(deleted)) && (await isGone(lateDeleted)), 'the deletions to be stored');
  await until(async () => (await change(inactive, 'Active')).status === 200, 'the activation');
  assert.deepEqual(await answers([...lost, ...kept], [valid, inactive, session]), [200]);
  assert.deepEqual(await answers([...lost, ...kept], [deleted, ...late]), [403]);
  assert.deepEqual([await statusOf(inactive), await statusOf(lateInactive)], ['Active', 'Inactive']);
});
