/** Users log in to Dex, a real OpenID provider, and assume a role with their tokens, using the commands in docs/operating/users.md. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { CertificateAuthority } from '../../certificates.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { needsDex, startDex } from '../dex.ts';
import { answersOf, awsShell, commandsOf, keysIn } from '../users-page.ts';

test('a Dex user gets the credentials of a role', needsDex, async () => {
  using folder = temporaryFolder();
  const ca = new CertificateAuthority(folder.path, 'own');
  await using provider = await startDex(folder.path, ca);
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const [config] = configs;
  const [root] = config?.credentials ?? [];
  assert.ok(config !== undefined && root !== undefined);
  for (const command of [new CreateBucketCommand({ Bucket: 'models' }), new PutObjectCommand({ Bucket: 'models', Key: 'k', Body: 'x' })]) {
    assert.equal(await answersOf([config], root, (client) => client.send(command as PutObjectCommand)), 'done');
  }

  writeFileSync(join(folder.path, 'ca.pem'), ca.pem);
  const shell = awsShell(folder.path, config);
  const [make = '', take = ''] = commandsOf('Single sign-on with OIDC').split(/^(?=aws sts assume-role-with)/m);
  await shell(make.replace('https://dex.example.com', provider.url));
  const account = (await shell('echo "$account"')).trim();
  const logIn = async (email: string): Promise<string> => {
    writeFileSync(join(folder.path, 'token'), await provider.logIn(email));
    return await shell(`USER=me account=${account}\n${take}`, {});
  };
  const keys = keysIn(await logIn('alice@example.com'));
  assert.match(keys.access_key, /^ASIA/);
  const shown = await shell('aws s3 cp s3://models/k -; aws sts get-caller-identity --query Arn --output text', keys);
  assert.equal(shown.trim(), `xarn:aws:sts::${account}:assumed-role/analyst/me`);
  await assert.rejects(
    shell('echo y | aws s3 cp - s3://models/k', keys),
    /because no identity-based policy allows the s3:PutObject action/,
  );
  await assert.rejects(logIn('eve@example.org'), /Not authorized to perform sts:AssumeRoleWithWebIdentity/);
});
