/** Roles on real nodes: the commands of docs/operating/users.md, and clients that exchange the token of an OpenID provider as AWS's do. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { issuerServer } from '../../node/identity/issuer-server.ts';
import { answersOf, awsSettings, awsShell, commandsOf, keysIn, type Request } from '../users-page.ts';

const get =
  (Bucket: string): Request =>
  (client) =>
    client.send(new GetObjectCommand({ Bucket, Key: 'k' }));

// Clients would take these keys in the place of a token.
for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN']) delete process.env[name];

test('trusted principals assume a role, and get its permissions on every node', async () => {
  using folder = temporaryFolder();
  await using issuer = await issuerServer(folder.path);
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const under = ['env', `NODE_EXTRA_CA_CERTS=${issuer.ca}`];
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config, { under })));
  await Promise.all(nodes.map((node) => node.ready()));
  const [config] = configs;
  const [root] = config?.credentials ?? [];
  assert.ok(config !== undefined && root !== undefined);
  const shell = awsShell(folder.path, config);
  for (const Bucket of ['models', 'other']) {
    assert.equal(await answersOf([config], root, (client) => client.send(new CreateBucketCommand({ Bucket }))), 'done');
    assert.equal(await answersOf([config], root, (client) => client.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x' }))), 'done');
  }
  const alice = keysIn(await shell(commandsOf('Create a user')));

  const [make = '', take = ''] = commandsOf('Roles and temporary credentials').split(/^(?=aws sts assume-role)/m);
  await shell(make);
  const session = keysIn(await shell(take, alice));
  assert.match(session.access_key, /^ASIA/);
  assert.equal(await answersOf(configs, session, get('models')), 'done');
  assert.equal(await answersOf(configs, session, get('other')), 'AccessDenied');
  const ownArn = await shell('aws sts get-caller-identity --query Arn --output text', session);
  assert.match(ownArn, /^arn:aws:sts::\d+:assumed-role\/trainer\/today$/m);
  await assert.rejects(shell(take, root), /Roles may not be assumed by root accounts/);

  await shell(commandsOf('OIDC federation for CI pipelines').replaceAll('https://gitlab.example.com', issuer.url));
  const account = (await shell('echo "$account"')).trim();
  const file = join(folder.path, 'token');
  const bearer = { AWS_ROLE_ARN: `arn:aws:iam::${account}:role/pipeline`, AWS_WEB_IDENTITY_TOKEN_FILE: file };
  const read = async (token: string, bucket = 'models'): Promise<string> => {
    writeFileSync(file, token);
    return await shell(`aws s3 cp s3://${bucket}/k -`, bearer);
  };
  const sub = 'project_path:ml/train:ref_type:branch:ref:main';
  const token = await issuer.token({ sub });
  assert.equal(await read(token), 'x');
  await assert.rejects(read(token, 'other'), /Forbidden|AccessDenied/);
  await assert.rejects(
    read(await issuer.token({ sub: 'project_path:ml/other' })),
    /Not authorized to perform sts:AssumeRoleWithWebIdentity/,
  );
  await assert.rejects(read(await issuer.token({ sub, exp: 1000 })), /ExpiredToken/);
  await assert.rejects(read(`${token.slice(0, -8)}AAAAAAAA`), /InvalidIdentityToken/);

  writeFileSync(file, token);
  Object.assign(process.env, { ...awsSettings(config), ...bearer, AWS_REGION: config.cluster.region });
  const client = new S3Client({ forcePathStyle: true });
  const { Body: body } = await client.send(new GetObjectCommand({ Bucket: 'models', Key: 'k' }));
  assert.equal(await body?.transformToString(), 'x');
  await assert.rejects(get('other')(client), { name: 'AccessDenied' });
  client.destroy();
});
