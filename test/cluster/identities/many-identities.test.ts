/** Identities under load on real nodes: concurrent changes through all of them, a job whose pods start at once, and a writer that is killed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Semaphore } from '../../../node/engine/semaphore.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, UNLESS_HUNG, until, withoutTimeouts } from '../../node/engine/node-process.ts';
import { issuerServer } from '../../node/identity/issuer-server.ts';
import { openlake } from '../cluster.ts';
import { addEmployee, iamCaller, policyOf, textIn } from '../iam-requests.ts';
import type { Keys } from '../users-page.ts';

const USERS = 200;
const PODS = 2000;

const staffPolicy = (Effect: string): Record<string, string> => ({
  GroupName: 'staff',
  PolicyName: 'all',
  PolicyDocument: policyOf({ Effect, Action: ['s3:*', 'sts:AssumeRole'], Resource: '*' }),
});

test('many identities', UNLESS_HUNG, async (context) => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const issuer = stack.use(await issuerServer(folder));
  // One core has the shortest queue in front of the control plane.
  const configs = (await clusterConfigs(folder, { nodes: 4, drivesPerNode: 1, cores: 1 })).map((config) => withoutTimeouts(config));
  const under = ['env', `NODE_EXTRA_CA_CERTS=${issuer.ca}`];
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder, config, { under })));
  await Promise.all(nodes.map((node) => node.ready()));
  const [first, , , last] = configs;
  const [root] = first?.credentials ?? [];
  assert.ok(first !== undefined && last !== undefined && root !== undefined);
  const admins = configs.map((config) => stack.use(iamCaller(config, root)));
  const admin = stack.use(iamCaller(first, root));
  assert.equal(await admin.statusOf('PUT', '/data'), 200);
  await admin.call('CreateGroup', { GroupName: 'staff' });
  await admin.call('PutGroupPolicy', staffPolicy('Allow'));
  let employees: readonly Keys[] = [];
  const statusOf = async (keys: Keys | undefined): Promise<number> => {
    using client = iamCaller(first, keys);
    return await client.statusOf('GET', '/data');
  };

  await context.test('concurrent changes through all nodes succeed without retries, and `openlake user` shows them', async () => {
    const turns = new Semaphore(32);
    const add = (number: number): Promise<Keys> => turns.run(() => addEmployee(admins[number % admins.length] ?? admin, `user-${number}`));
    employees = await Promise.all(Array.from({ length: USERS }, (_, number) => add(number)));
    const env = { AWS_ENDPOINT_URL: `http://${last.listen.s3}`, AWS_REGION: last.cluster.region };
    const { stdout } = await openlake(['user', '--json'], {
      ...env,
      AWS_ACCESS_KEY_ID: root.access_key,
      AWS_SECRET_ACCESS_KEY: root.secret_key,
    });
    const expected = employees.map((keys, number) => ({
      name: `user-${number}`,
      keys: [keys.access_key],
      groups: ['staff'],
      policies: [],
    }));
    assert.deepEqual(JSON.parse(stdout), { users: expected.toSorted((left, right) => (left.name < right.name ? -1 : 1)) });
  });

  await context.test(`${PODS} pods assume a role at once on one node, with keys or with tokens, and none is refused`, async () => {
    const provider = await admin.call('CreateOpenIDConnectProvider', { Url: issuer.url, 'ClientIDList.member.1': 'openlake' });
    const Federated = textIn(provider, 'OpenIDConnectProviderArn');
    const Condition = { StringEquals: { [`${issuer.url.replace('https://', '')}:sub`]: 'pod' } };
    const Statement = [
      { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: Federated.split(':')[4] } },
      { Effect: 'Allow', Action: 'sts:AssumeRoleWithWebIdentity', Principal: { Federated }, Condition },
    ];
    const trust = JSON.stringify({ Version: '2012-10-17', Statement });
    const RoleArn = textIn(await admin.call('CreateRole', { RoleName: 'job', AssumeRolePolicyDocument: trust }), 'Arn');
    const bursts = [
      { action: 'AssumeRole', keys: employees, words: {} },
      { action: 'AssumeRoleWithWebIdentity', keys: [undefined], words: { WebIdentityToken: await issuer.token({ sub: 'pod' }) } },
    ];
    for (const { action, keys, words } of bursts) {
      using clients = new DisposableStack();
      const callers = keys.map((own) => clients.use(iamCaller(last, own)));
      const assume = (pod: number): unknown =>
        callers[pod % callers.length]?.call(action, { RoleArn, RoleSessionName: `pod-${pod}`, ...words });
      const calls = Array.from({ length: PODS }, (_, pod) => assume(pod));
      const refusals = (await Promise.allSettled(calls)).flatMap((end) => (end.status === 'rejected' ? [String(end.reason)] : []));
      assert.equal(refusals.length, 0, `${refusals.length} were refused: ${[...new Set(refusals)].join('\n')}`);
    }
  });

  await context.test('a change of a group holds for all members when it returns, and is completed if its node is killed', async () => {
    const statuses = async (): Promise<string> => [...new Set(await Promise.all(employees.map(statusOf)))].join();
    assert.equal(await statuses(), '200');
    await admins[1]?.call('PutGroupPolicy', staffPolicy('Deny'));
    assert.equal(await statuses(), '403');

    // Records are written in the order of their access keys.
    const [earliest] = employees.toSorted((left, right) => (left.access_key < right.access_key ? -1 : 1));
    const change = admins[3]?.call('PutGroupPolicy', staffPolicy('Allow')).catch(() => undefined);
    await until(async () => (await statusOf(earliest)) === 200, 'the first member');
    await nodes[3]?.end('SIGKILL');
    await change;
    await until(async () => (await statuses()) === '200', 'all members');
  });
});
