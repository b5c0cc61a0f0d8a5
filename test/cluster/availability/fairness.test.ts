/** An access key or a role that has taken all the connections or direct uploads that it can get leaves some to others. */
import assert from 'node:assert/strict';
import { request } from 'node:http';
import { test } from 'node:test';
import { clusterConfigs, NodeProcess, temporaryFolder, UNLESS_HUNG, withoutTimeouts } from '../../node/engine/node-process.ts';
import { waitUntil } from '../../support/wait.ts';
import { addEmployee, iamCaller, policyOf, textIn } from '../iam-requests.ts';
import { type Parts, rawClient, sign } from '../signed-request.ts';
import type { Keys } from '../users-page.ts';

type Signer = Keys & { readonly token?: string };
type Admission = 'direct' | 'relayed' | number | undefined;

const DIRECT_PART = {
  'transfer-encoding': 'chunked',
  'x-amz-checksum-crc64nvme': 'AAAAAAAAAAA=',
  'x-amz-decoded-content-length': String(5 * 1024 ** 2),
  'x-openlake-direct': '1',
  'x-openlake-etag': 'CRC64',
};

/** One node with one core, two users, and a role. */
async function startNode(stack: AsyncDisposableStack, max_connections: number) {
  const folder = stack.use(temporaryFolder()).path;
  const [config = assert.fail('no node')] = await clusterConfigs(folder, { nodes: 1, drivesPerNode: 4 });
  await stack.use(new NodeProcess(folder, withoutTimeouts(config, { max_connections }))).ready();
  const host = config.listen.s3;
  const envOf = (keys: Keys) => ({
    AWS_ENDPOINT_URL: `http://${host}`,
    AWS_ACCESS_KEY_ID: keys.access_key,
    AWS_SECRET_ACCESS_KEY: keys.secret_key,
  });
  using root = iamCaller(config, config.credentials[0]);
  const everything = { PolicyName: 'all', PolicyDocument: policyOf({ Effect: 'Allow', Action: '*', Resource: '*' }) };
  await root.call('CreateGroup', { GroupName: 'staff' });
  await root.call('PutGroupPolicy', { GroupName: 'staff', ...everything });
  const [busy, other] = [await addEmployee(root, 'busy'), await addEmployee(root, 'other')];
  const Principal = { AWS: textIn(await root.call('GetUser', { UserName: 'busy' }), 'Arn') };
  const AssumeRolePolicyDocument = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal });
  const RoleArn = textIn(await root.call('CreateRole', { RoleName: 'job', AssumeRolePolicyDocument }), 'Arn');
  await root.call('PutRolePolicy', { RoleName: 'job', ...everything });
  using caller = iamCaller(config, busy);
  const sessions: Signer[] = [];
  for (const RoleSessionName of ['rank-0', 'rank-1', 'rank-2', 'rank-3']) {
    const xml = await caller.call('AssumeRole', { RoleArn, RoleSessionName });
    sessions.push({
      access_key: textIn(xml, 'AccessKeyId'),
      secret_key: textIn(xml, 'SecretAccessKey'),
      token: textIn(xml, 'SessionToken'),
    });
  }
  using client = rawClient(envOf(other));
  await client.send('PUT', '/data');
  await waitUntil('direct transfers', async () => (await client.send('GET', '/', { query: 'openlake' })).body.includes('"direct"'));
  const created = await client.send('POST', '/data/key', { query: 'uploads', headers: { 'x-amz-checksum-algorithm': 'CRC64NVME' } });
  const query = `partNumber=1&uploadId=${encodeURIComponent(textIn(created.body.toString(), 'UploadId'))}`;

  /** Begins an UploadPart on a new connection, and never sends its body. A number is the status of a refusal. */
  const begin = ({ token, ...keys }: Signer, more: Parts['headers']): Promise<Admission> => {
    const parts = { query, headers: { ...more, expect: '100-continue', ...(token !== undefined && { 'x-amz-security-token': token }) } };
    const { headers } = sign('PUT', '/data/key', { parts, env: envOf(keys), host });
    const upload = stack.adopt(
      request(`http://${host}/data/key?${query}`, { method: 'PUT', headers, agent: false }),
      (own) => void own.destroy(),
    );
    return new Promise((resolve, reject) => {
      upload.on('information', (interim) => resolve('x-openlake-shard-map' in interim.headers ? 'direct' : 'relayed'));
      upload.on('response', ({ statusCode }) => resolve(statusCode)).on('error', reject);
    });
  };
  return { begin, other, signers: { 'an access key': [busy], 'the sessions of a role': sessions } };
}

const RESOURCES = [
  { name: 'connections', connections: 32, headers: { 'content-length': '100' }, admitted: 'relayed', beyond: 503 },
  { name: 'direct uploads', connections: 4096, headers: DIRECT_PART, admitted: 'direct', beyond: 'relayed' },
] as const;

for (const { name, connections, headers, admitted, beyond } of RESOURCES) {
  for (const who of ['an access key', 'the sessions of a role'] as const) {
    test(`${who} cannot take all ${name}`, UNLESS_HUNG, async (context) => {
      await using stack = new AsyncDisposableStack();
      const { begin, other, signers } = await startNode(stack, connections);
      let taken = 0;
      for (const signer of signers[who]) {
        let admission = await begin(signer, headers);
        for (; admission === admitted; admission = await begin(signer, headers)) taken += 1;
        assert.equal(admission, beyond);
      }
      context.diagnostic(`it took ${taken}`);
      assert.ok(taken > 8, `it got only ${taken}`);
      assert.equal(await begin(other, headers), admitted);
    });
  }
}
