/** A pod's ServiceAccount assumes a role, with the commands in docs/operating/users.md, a real API server's token, and the AWS CLI. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { awsShell, commandsOf } from '../cluster/users-page.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { allMembersServe } from './kube-cluster.ts';

const KEYS = { access_key: 'AKIAFIRSTFIRSTFIRST1', secret_key: 'first-secret-first-secret-first-secret-1' };

// Clients would take these keys in the place of a token.
for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN']) delete process.env[name];

test('a pod reads by the token of its ServiceAccount', async () => {
  using folder = temporaryFolder();
  await using cluster = await startFourNodes();
  const { plane, namespace } = cluster;
  await plane.apply(
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'root-keys', namespace },
      stringData: { accessKey: KEYS.access_key, secretKey: KEYS.secret_key },
    },
    ...['trainer', 'other'].map((name) => ({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name, namespace } })),
  );
  await cluster.startOperator();
  const credentials = { root: [{ secretRef: { name: 'root-keys' } }] };
  await cluster.apply({ version: '0.6.0', tls: PLAINTEXT, pools: FOUR_NODE_POOLS, io: { memory: '128Mi', cores: 1 }, credentials });
  await cluster.waitFor('all members to serve', allMembersServe);

  const node = { listen: { s3: `${cluster.nodes[0]?.address}:9000` }, cluster: { region: 'us-east-1' }, credentials: [KEYS] };
  const shell = awsShell(folder.path, node);
  Object.assign(process.env, { KUBECONFIG: plane.adminKubeconfig, PATH: `${join(toolPath('kubectl'), '..')}:${process.env['PATH']}` });
  await shell('aws s3 mb s3://models; echo x | aws s3 cp - s3://models/k');
  await shell(commandsOf('Create a user'));
  await shell(commandsOf('Workload identity with ServiceAccount tokens').replaceAll('serviceaccount:ml:', `serviceaccount:${namespace}:`));

  const AWS_WEB_IDENTITY_TOKEN_FILE = join(folder.path, 'token');
  const account = (await shell('echo "$account"')).trim();
  const read = async (name: string, audience: string): Promise<string> => {
    const token = await plane.kubectlMust('create', 'token', name, '-n', namespace, '--audience', audience);
    writeFileSync(AWS_WEB_IDENTITY_TOKEN_FILE, token.trim());
    const bearer = { AWS_ROLE_ARN: `arn:aws:iam::${account}:role/ml-trainer`, AWS_WEB_IDENTITY_TOKEN_FILE };
    return await shell('aws s3 cp s3://models/k -', bearer);
  };
  assert.equal(await read('trainer', 'openlake'), 'x\n');
  await assert.rejects(read('other', 'openlake'), /Not authorized to perform sts:AssumeRoleWithWebIdentity/);
  await assert.rejects(read('trainer', 'vault'), /Incorrect token audience/);
});
