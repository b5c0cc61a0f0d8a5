/** The rate limit options of `openlake bucket`, `user` and `role`, as processes, against a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type S3Access, sendS3 } from '../../../node/cli/s3-request.ts';
import { iamRequest } from '../../../node/client/aws-client.ts';
import { openlake } from '../../cluster/cluster.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../engine/node-process.ts';

describe('the commands for rate limits', () => {
  const started = new AsyncDisposableStack();
  let access: S3Access;
  before(async () => {
    const folder = started.use(temporaryFolder());
    const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
    const [root] = config?.credentials ?? [];
    assert.ok(config !== undefined && root !== undefined);
    await started.use(new NodeProcess(folder.path, config)).ready();
    const endpoint = new URL(`http://127.0.0.1:${config.listen.s3.split(':')[1]}`);
    access = { endpoint, accessKey: root.access_key, secretKey: root.secret_key, region: config.cluster.region };
  });
  after(() => started.disposeAsync());

  const attempt = (line: string) => {
    const { endpoint, accessKey, secretKey, region } = access;
    const env = { AWS_ENDPOINT_URL: endpoint.origin, AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey, AWS_REGION: region };
    return openlake(line.split(' '), env);
  };
  const run = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await attempt(line);
    assert.deepEqual([code, stderr], [0, ''], line);
    return stdout;
  };

  test("a bucket's rate that is not named keeps its value", async () => {
    await sendS3(access, { method: 'PUT', path: '/data' });
    await run('bucket data --requests-per-second 5_000');
    assert.match(await run('bucket data --bytes-per-second 100MiB/s'), /RATE LIMIT\n.* 5000 requests\/s, 100\.0 MiB\/s\n/);
    assert.match(await run('bucket data --requests-per-second none --json'), /"rateLimit":\{"bytesPerSecond":104857600\}/);
    assert.doesNotMatch(await run('bucket data --no-rate-limit'), /RATE LIMIT/);
  });

  test("a user is created with a limit, and its removal leaves a resource's", async () => {
    await run('user alice --create --requests-per-second 10');
    await sendS3(access, iamRequest('PutUserRateLimit', { UserName: 'alice', Source: 'OpenLakeUser', RequestsPerSecond: '50' }));
    await run('user alice --bytes-per-second 1Gi');
    assert.match(await run('user'), /10 requests\/s, 1\.0 GiB\/s \(Administrator\); 50 requests\/s \(OpenLakeUser\)/);
    const rates = /"rateLimit":\{"requestsPerSecond":50\},"rateLimitSources":\{"OpenLakeUser":\{"requestsPerSecond":50\}\}/;
    assert.match(await run('user alice --no-rate-limit --json'), rates);
  });

  test('a role is limited and listed', async () => {
    const trust = JSON.stringify({ Statement: { Effect: 'Deny', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' } });
    await sendS3(access, iamRequest('CreateRole', { RoleName: 'trainer', AssumeRolePolicyDocument: trust }));
    await run('role trainer --bytes-per-second 2GB');
    assert.match(await run('role'), /trainer +1\.9 GiB\/s \(Administrator\)/);
  });

  test('a mistake is named', async () => {
    for (const [line, status, message] of [
      ['bucket data --bytes-per-second 100', 2, /--bytes-per-second is '100': expected a size from 64KiB/],
      ['user alice --requests-per-second 0', 2, /--requests-per-second is '0': expected a whole number from 1, or none/],
      ['user alice --delete --no-rate-limit', 2, /--no-rate-limit cannot be combined with --delete/],
      ['bucket --no-rate-limit', 2, /requires a bucket name/],
      ['bucket absent --requests-per-second 5', 1, /NoSuchBucket/],
      ['role absent --requests-per-second 5', 1, /role with name absent cannot be found/],
    ] as const) {
      const { code, stderr } = await attempt(line);
      assert.equal(code, status, line);
      assert.match(stderr, message);
    }
  });
});
