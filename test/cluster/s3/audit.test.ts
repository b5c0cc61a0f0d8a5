/** User management through the admin API, and the audit log entries for changes on either port. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, ListObjectsV2Command, type S3Client } from '@aws-sdk/client-s3';
import { clientOf, until } from '../../node/engine/node-process.ts';
import { fourNodes } from '../four-nodes.ts';
import { rawClient } from '../signed-request.ts';
import { answersOf, awsShell, commandsOf, keysIn } from '../users-page.ts';

type Json = Readonly<Record<string, unknown>>;

async function readLog(client: S3Client): Promise<string> {
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket: 'logs' }));
  const objects = await Promise.all(Contents.map(({ Key }) => client.send(new GetObjectCommand({ Bucket: 'logs', Key }))));
  return (await Promise.all(objects.map(async ({ Body }) => (await Body?.transformToString()) ?? ''))).join('');
}

test('the admin API manages users, and the audit log records who changed what, without a secret', async () => {
  await using cluster = await fourNodes({ log: { level: 'info', access_log: 'changes', access_log_bucket: 'logs', delivery_seconds: 1 } });
  const { config, configs } = cluster;
  const call = async (operation: string, body: unknown, token = config.secrets.admin_token): Promise<readonly [number, Json]> => {
    const options = { method: 'POST', headers: { authorization: `Bearer ${token}` } };
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    const reply = await fetch(`http://${config.listen.admin}/v1/iam/${operation}`, { ...options, body: text });
    return [reply.status, (await reply.json()) as Json];
  };
  using stack = new DisposableStack();
  const owner = stack.adopt(clientOf(config), (client) => client.destroy());
  for (const Bucket of ['logs', 'models']) await owner.send(new CreateBucketCommand({ Bucket }));

  assert.equal((await call('CreateUser', { UserName: 'eve' }, 'wrong'))[0], 401);
  const shell = awsShell(cluster.folder, config);
  const variables = `ADMIN=http://${config.listen.admin} TOKEN=${config.secrets.admin_token}`;
  const output = await shell(`${variables}\n${commandsOf('Users', 'docs/reference/admin-api.md')}`);
  const alice = keysIn(output.replaceAll('":"', '": "').replaceAll(',', ',\n'));
  assert.equal(await answersOf(configs, alice, (client) => client.send(new ListObjectsV2Command({ Bucket: 'models' }))), 'done');
  const [, { Tags: tags }] = await call('ListUserTags', { UserName: 'alice', MaxItems: 5 });
  assert.deepEqual(tags, [{ Key: 'team', Value: 'vision' }]);
  const [, { PolicyDocument: policy }] = await call('GetUserPolicy', { UserName: 'alice', PolicyName: 'models' });
  assert.equal((policy as Json)['Version'], '2012-10-17');
  assert.deepEqual(await call('ListGroups', ''), [200, { Groups: [], IsTruncated: false }]);
  for (const [body, status, code] of [
    [{ UserName: 'alice' }, 409, 'EntityAlreadyExists'],
    [{ UserName: { a: 1 } }, 400, 'ValidationError'],
    [{ UserName: 'bob', Name: 'bob' }, 400, 'InvalidInput'],
    ['UserName=bob', 400, 'MalformedInput'],
    [[], 400, 'MalformedInput'],
  ] as const) {
    const [seen, error] = await call('CreateUser', body);
    assert.deepEqual([seen, error['code']], [status, code], JSON.stringify(error));
  }

  const session = keysIn(await shell('aws iam list-users && aws sts get-session-token', cluster.root));
  using asAlice = rawClient(cluster.envOf(alice));
  assert.equal((await asAlice.send('DELETE', '/models', { query: 'policy' })).code, 'AccessDenied');
  using asOwner = rawClient(cluster.envOf(cluster.root));
  const query = `Action=DeleteAccessKey&Version=2010-05-08&UserName=alice&AccessKeyId=${alice.access_key}`;
  const payload = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';
  assert.equal((await asOwner.send('GET', '/', { query, service: 'iam', payload })).status, 200);

  await until(async () => (await readLog(owner)).includes('DeleteAccessKey'), 'the last line was delivered');
  const text = await readLog(owner);
  const lines = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Json);
  const told = (wanted: Json): Json | undefined =>
    lines.find((line) => Object.entries(wanted).every(([name, value]) => line[name] === value));
  const key = { UserName: 'alice', AccessKeyId: alice.access_key };
  const made = told({ who: 'admin', client: '127.0.0.1', operation: 'CreateAccessKey', status: 200 });
  assert.deepEqual(made?.['about'], { ...key, Expiration: '2099-01-31T12:00:00Z' });
  assert.deepEqual(told({ who: 'root', method: 'GET', operation: 'DeleteAccessKey' })?.['about'], key);
  assert.deepEqual(told({ who: 'admin', error: 'EntityAlreadyExists' })?.['about'], { UserName: 'alice' });
  assert.ok(told({ who: 'user alice', bucket: 'models', denied: 's3:DeleteBucketPolicy', status: 403 }), text);
  assert.ok(text.includes(session.access_key), 'who got temporary credentials');
  assert.doesNotMatch(text, /"operation":"(List|GetUser)/);
  for (const secret of [alice.secret_key, session.secret_key, session.session_token ?? '', config.secrets.admin_token]) {
    assert.ok(!text.includes(secret));
  }
});
