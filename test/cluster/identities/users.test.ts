/** Users on real nodes: the commands of docs/operating/users.md, word for word, and what they change on every node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutBucketPolicyCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { answersOf, awsShell, commandsOf, type Keys, keysIn, type Request } from '../users-page.ts';

const put = (Bucket: string) => (client: S3Client) => client.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x' }));
const get = (Bucket: string) => (client: S3Client) => client.send(new GetObjectCommand({ Bucket, Key: 'k' }));

test('the users page describes the actual behavior of every node', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const [config] = configs;
  const [root] = config?.credentials ?? [];
  assert.ok(config !== undefined && root !== undefined);

  const shell = awsShell(folder.path, config);
  const answer = async (keys: Keys, request: Request): Promise<string> => await answersOf(configs, keys, request);
  for (const Bucket of ['models', 'other']) {
    await answer(root, (client) => client.send(new CreateBucketCommand({ Bucket })));
    assert.equal(await answer(root, put(Bucket)), 'done');
  }

  const first = keysIn(await shell(commandsOf('Create a user')));
  assert.equal(await answer(first, put('models')), 'done');
  assert.equal(await answer(first, get('other')), 'AccessDenied');

  const alice = keysIn(await shell(commandsOf('Rotate an access key')));
  assert.equal(await answer(first, get('models')), 'InvalidAccessKeyId');
  assert.equal(await answer(alice, get('models')), 'done');

  await shell(commandsOf('Groups'));
  assert.equal(await answer(alice, get('other')), 'done');
  assert.equal(await answer(alice, put('other')), 'AccessDenied');

  await shell(commandsOf('Customer managed policies'));
  await shell(commandsOf('Delegate key management'));
  const own = 'aws iam list-access-keys --query "AccessKeyMetadata[].AccessKeyId" --output text';
  assert.equal((await shell(own, alice)).trim(), alice.access_key);
  await assert.rejects(shell('aws iam list-users', alice), /AccessDenied.*user\/alice is not authorized to perform: iam:ListUsers/);

  const identity = JSON.parse(await shell('aws sts get-caller-identity', alice)) as Readonly<Record<string, string>>;
  const arn = identity['Arn'] ?? '';
  assert.equal(arn, `arn:aws:iam::${identity['Account']}:user/alice`);
  const statement = { Effect: 'Allow', Principal: { AWS: arn }, Action: 's3:PutObject', Resource: 'arn:aws:s3:::other/*' };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
  assert.equal(await answer(root, (client) => client.send(new PutBucketPolicyCommand({ Bucket: 'other', Policy }))), 'done');
  assert.equal(await answer(alice, put('other')), 'done');

  await shell(commandsOf('Delete a user'));
  assert.equal(await answer(alice, get('models')), 'InvalidAccessKeyId');
  assert.equal((await shell('aws iam list-users --query "length(Users)"')).trim(), '0');
});
