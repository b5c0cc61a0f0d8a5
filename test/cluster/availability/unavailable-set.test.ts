/** Two erasure sets on nodes of their own, and one of them is lost: policies and identities stay readable, and nodes start. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';
import { runProgram } from '../cluster.ts';
import { type RawClient, rawClient } from '../signed-request.ts';

const BUCKETS = Array.from({ length: 8 }, (_, number) => `bucket-${number}`);
const READ = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: 's3:*', Resource: '*' }] });

function policyOf(bucket: string, Sid: string): string {
  const statement = { Sid, Effect: 'Deny', Principal: '*', Action: 's3:PutObject', Resource: `arn:aws:s3:::${bucket}/frozen/*` };
  return JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
}

test('with one erasure set down, records are readable, nodes start, and changes are refused before they are stored', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 8, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const start = async (ids: readonly number[]): Promise<NodeProcess[]> => {
    const started = configs.filter(({ node }) => ids.includes(node.id)).map((config) => stack.use(new NodeProcess(folder.path, config)));
    await Promise.all(started.map((node) => node.ready()));
    return started;
  };
  const [kept = [], lost = []] = configs[0]?.sets.map((set) => set.slots.map((slot) => slot.node)) ?? [];
  const config = configs[kept[0] ?? 0];
  const connect = (keys = config?.credentials[0]): RawClient => {
    const [AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = ''] = [keys?.access_key, keys?.secret_key];
    return stack.use(rawClient({ AWS_ENDPOINT_URL: `http://${config?.listen.s3}`, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY }));
  };
  const nodes = await start([...kept, ...lost]);
  let root = connect();
  const iam = async (Action: string, parameters: Readonly<Record<string, string>> = {}, status = 200): Promise<string> => {
    const body = new URLSearchParams({ Action, Version: '2010-05-08', UserName: 'alice', ...parameters }).toString();
    const payload = createHash('sha256').update(body).digest('hex');
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const reply = await root.send('POST', '/', { body, headers, payload, service: 'iam' });
    assert.equal(reply.status, status, `${Action}: ${reply.body.toString()}`);
    return reply.body.toString();
  };
  const createKey = async (): Promise<{ access_key: string; secret_key: string }> => {
    const created = await iam('CreateAccessKey');
    const field = (name: string): string => new RegExp(`<${name}>(.*)</${name}>`).exec(created)?.[1] ?? '';
    return { access_key: field('AccessKeyId'), secret_key: field('SecretAccessKey') };
  };
  const expectPolicies = async (): Promise<void> => {
    for (const bucket of BUCKETS)
      assert.match((await root.send('GET', `/${bucket}`, { query: 'policy=' })).body.toString(), /"Sid":\s*"stored"/);
  };
  for (const bucket of BUCKETS) {
    assert.equal((await root.send('PUT', `/${bucket}`)).status, 200);
    assert.equal((await root.send('PUT', `/${bucket}`, { query: 'policy=', body: policyOf(bucket, 'stored') })).status, 204);
  }
  await iam('CreateUser');
  await iam('PutUserPolicy', { PolicyName: 'all', PolicyDocument: READ });
  const [valid, revoked] = [await createKey(), await createKey()];
  await iam('DeleteAccessKey', { AccessKeyId: revoked.access_key });
  // A new cluster marks its copies as complete a few seconds after its start. Only its drives show that.
  for (const { drives } of configs) {
    const args = ['--recursive', '--quiet', '--text', 'copy/[0-9]*/complete', ...drives.flatMap(({ path }) => path ?? [])];
    await until(async () => (await runProgram('grep', { args, env: { LC_ALL: 'C' } })).code === 0, 'the copies to be complete');
  }

  await Promise.all(nodes.map((node) => node.end('SIGKILL')));
  await start(kept);
  root = connect();
  await expectPolicies();
  assert.equal((await root.send('GET', '/')).body.toString().match(/<Name>/g)?.length, BUCKETS.length);
  assert.match(await iam('ListAccessKeys'), new RegExp(valid.access_key));
  const statusesOf = async (client: RawClient): Promise<number[]> => {
    const replies = BUCKETS.flatMap((bucket) => ['a', 'b', 'c'].map((key) => client.send('PUT', `/${bucket}/${key}`, { body: 'x' })));
    return [...new Set((await Promise.all(replies)).map(({ status }) => status))].toSorted((left, right) => left - right);
  };
  assert.deepEqual(await statusesOf(connect(valid)), [200, 503]);
  assert.deepEqual(await statusesOf(connect(revoked)), [403]);
  for (const bucket of BUCKETS) {
    const refused = await root.send('PUT', `/${bucket}`, { query: 'policy=', body: policyOf(bucket, 'refused') });
    assert.equal(refused.status, 503);
    assert.match(refused.body.toString(), /the change was not stored/);
  }
  await iam('DeleteUserPolicy', { PolicyName: 'all' }, 503);
  assert.match(await iam('ListUserPolicies'), /<member>all</);

  await start(lost);
  await until(async () => (await root.send('GET', '/bucket-0', { query: 'list-type=2' })).status === 200, 'both sets to answer');
  await expectPolicies();
  await until(async () => (await root.send('PUT', '/another')).status === 200, 'both sets to accept writes');
  await iam('DeleteAccessKey', { AccessKeyId: valid.access_key });
  assert.deepEqual(await statusesOf(connect(valid)), [403]);
});
