/** A Deny holds through changes, reverts and prunes of a user. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import type { BucketStatus } from '../../../operator/api/bucket.ts';
import { eventually } from '../../support/wait.ts';
import { bucket, HOME, mayList, type Resource, type RunningTenants, runTenants, user } from './running-tenants.ts';

const policyOf = (statement: object): object => ({ Version: '2012-10-17', Statement: [statement] });
const DENIAL = { Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::secret' };
const ALLOW = policyOf({ Effect: 'Allow', Action: 's3:*', Resource: '*' });
const DENY = policyOf(DENIAL);
const sharing = (...AWS: readonly string[]): object => ({
  policy: policyOf({ Effect: 'Allow', Principal: { AWS }, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::by-hand' }),
});

async function answersDuring<Answer>(change: () => Promise<void>, ask: () => Promise<Answer>): Promise<readonly Answer[]> {
  const answers = new Set<Answer>();
  const changed = new AbortController();
  const poll = async (): Promise<void> => {
    while (!changed.signal.aborted) answers.add(await ask());
  };
  await Promise.all([poll(), change().finally(() => changed.abort())]);
  return [...answers];
}

describe('denials', { concurrency: true }, () => {
  let tenants: RunningTenants;
  before(async () => {
    tenants = await runTenants(['team']);
    for (const name of ['secret', 'open']) await tenants.apply(bucket(HOME, name), {});
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  test('a mistake in a Deny does not lift it', async () => {
    const job = user(HOME, 'mistaken');
    await tenants.apply(job, { policies: [ALLOW, DENY] });
    const client = tenants.clientOf(job);
    for (const mistake of [{ Conditon: {} }, { Effect: 'Denny' }]) {
      await tenants.apply(job, { policies: [ALLOW, policyOf({ ...DENIAL, ...mistake })] }, 'PolicyRefused');
      assert.equal(await mayList(client, 'secret'), false);
    }
    await tenants.apply(job, { policies: [ALLOW, DENY] });
    assert.deepEqual([await mayList(client, 'secret'), await mayList(client, 'open')], [false, true]);
    await tenants.apply(job, { policies: [ALLOW] });
    assert.ok(await mayList(client, 'secret'));
  });

  test("a Deny in a tenant's policies is rejected, but applies", async () => {
    const [job, buckets] = [user('team', 'limited'), [{ name: 'limited', access: 'ReadWrite' }]];
    await tenants.apply(bucket('team', 'limited'), {});
    const policies = [policyOf({ ...DENIAL, Resource: 'arn:aws:s3:::limited' })];
    const { conditions } = await tenants.apply(job, { buckets, policies }, 'PolicyRefused');
    assert.equal(await mayList(tenants.clientOf(job), 'limited'), false);
    assert.match(conditions?.[0]?.message ?? '', /allowed only in the namespace of the cluster/);
    await tenants.apply(job, { buckets, policies: [ALLOW] }, 'PolicyRefused');
    assert.deepEqual([await mayList(tenants.clientOf(job), 'limited'), await mayList(tenants.clientOf(job), 'open')], [true, false]);
  });

  test('a Deny holds while it moves in the list', async () => {
    const job = user(HOME, 'moved');
    await tenants.apply(job, { policies: [ALLOW, DENY] });
    const client = tenants.clientOf(job);
    const change = async (): Promise<void> => {
      await tenants.apply(job, { policies: [ALLOW, ALLOW, DENY] });
      await tenants.apply(job, { policies: [ALLOW, DENY] });
    };
    const ask = async (): Promise<string> => `${await mayList(client, 'secret')} ${await mayList(client, 'open')}`;
    assert.deepEqual(await answersDuring(change, ask), ['false true']);
  });

  test('a bucket policy covers a user who was pruned and restored', async () => {
    const job = user('team', 'restored');
    const spec = { secretName: 'first', buckets: [{ name: 'data', access: 'ReadWrite' }] };
    await tenants.apply(bucket('team', 'data'), {});
    const { arn = '' } = await tenants.apply(job, spec);
    const policy = policyOf({ ...DENIAL, Principal: { AWS: arn }, Resource: 'arn:aws:s3:::data' });
    await tenants.apply(bucket('team', 'data'), { policy });
    tenants.kube.store.remove(job);
    await eventually(() => tenants.kube.store.get(job) === undefined);
    await tenants.apply(job, { buckets: spec.buckets });
    assert.equal(await mayList(tenants.clientOf(job), 'data'), false);
  });

  test('a restored user is denied while the policy names a user who is still missing', async () => {
    const [denied, other, shared] = [user('team', 'denied'), user('team', 'other'), bucket('team', 'shared')];
    const buckets = [{ name: 'shared', access: 'ReadWrite' }];
    await tenants.apply(shared, {});
    const AWS: (string | undefined)[] = [];
    for (const job of [denied, other]) AWS.push((await tenants.apply(job, { secretName: `first-${job.name}`, buckets })).arn);
    await tenants.apply(shared, { policy: policyOf({ ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::shared' }) });
    for (const job of [denied, other]) tenants.kube.store.remove(job);
    await eventually(() => [denied, other].every((job) => tenants.kube.store.get(job) === undefined));
    await tenants.apply(denied, { buckets });
    assert.equal(await mayList(tenants.clientOf(denied), 'shared'), false);
    await tenants.apply(other, { buckets });
    assert.equal(await mayList(tenants.clientOf(other), 'shared'), false);
  });

  test('the Deny of a retained bucket covers a user who is restored without it', async () => {
    const [job, retained] = [user(HOME, 'alone'), bucket(HOME, 'retained')];
    const { arn: AWS } = await tenants.apply(job, { secretName: 'first-alone' });
    await tenants.apply(retained, { policy: policyOf({ ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::retained' }) });
    for (const one of [retained, job]) tenants.kube.store.remove(one);
    await eventually(() => [retained, job].every((one) => tenants.kube.store.get(one) === undefined));
    await tenants.apply(job, { policies: [ALLOW] });
    const client = tenants.clientOf(job);
    assert.deepEqual([await mayList(client, 'retained'), await mayList(client, 'open')], [false, true]);
  });

  test('a pruned user does not keep a reverted Allow in effect, and is denied when restored', async () => {
    const [pruned, reader, reverted] = [user('team', 'pruned'), user('team', 'reader'), bucket('team', 'reverted')];
    const { arn = '' } = await tenants.apply(pruned, { secretName: 'first-pruned' });
    const Resource = 'arn:aws:s3:::reverted';
    const allow = { Effect: 'Allow', Principal: { AWS: (await tenants.apply(reader, {})).arn }, Action: 's3:ListBucket', Resource };
    const deny = (AWS: string): object => ({ ...DENIAL, Principal: { AWS }, Resource });
    await tenants.apply(reverted, { policy: { Version: '2012-10-17', Statement: [deny(arn), allow] } });
    tenants.kube.store.remove(pruned);
    await eventually(() => tenants.kube.store.get(pruned) === undefined);
    assert.ok(await mayList(tenants.clientOf(reader), 'reverted'));
    await tenants.apply(reverted, { policy: policyOf(deny(arn)) });
    assert.equal(await mayList(tenants.clientOf(reader), 'reverted'), false);
    await tenants.apply(pruned, { buckets: [{ name: 'reverted', access: 'ReadWrite' }] });
    assert.equal(await mayList(tenants.clientOf(pruned), 'reverted'), false);
  });

  const REJECTED: Readonly<Record<string, (arn: string, deny: object) => object | string>> = {
    everyone: (_arn, deny) => ({ ...deny, Principal: '*' }),
    account: (arn, deny) => ({ ...deny, Principal: { AWS: arn.replace(/user\/.*/, 'root') } }),
    others: (arn, deny) => ({ ...deny, NotPrincipal: { AWS: `${arn}-missing` } }),
    second: (arn, deny) => ({ ...deny, Principal: { AWS: arn } }),
    misspelled: (arn, deny) => ({ ...deny, Principle: { AWS: arn } }),
    promoted: (arn, deny) => ({ ...deny, Principal: { AWS: arn.replace(/\d{12}/, '111111111111') } }),
    unqualified: (_arn, deny) => ({ ...deny, Principal: { AWS: 'team.unqualified' } }),
    plural: (AWS, deny) => JSON.stringify({ Statements: [{ ...deny, Principal: { AWS } }] }),
    yaml: (arn) => `Statement:\n  - Effect: Deny\n    Principal:\n      AWS: ${arn}\n`,
    truncated: (_arn, deny) => JSON.stringify(policyOf({ ...deny, Principal: '*' })).slice(0, -1),
  };
  for (const [name, denialOf] of Object.entries(REJECTED))
    test(`a grant waits for a rejected Deny, however that covers the user: ${name}`, async () => {
      const [job, limited] = [user('team', name), bucket('team', name)];
      const { arn = '' } = await tenants.apply(job, {});
      const Resource = `arn:aws:s3:::${name}`;
      const first = { Effect: 'Deny', Principal: { AWS: arn }, Action: 's3:DeleteObject', Resource: `${Resource}/*` };
      await tenants.apply(limited, { policy: policyOf(first) });
      const denial = denialOf(arn, { Effect: 'Deny', Action: 's3:ListBucket', Resource });
      const Statement = [first, denial, { ...first, Action: 's3:DeleteObjekt' }];
      await tenants.apply(limited, { policy: typeof denial === 'string' ? denial : { Statement } }, 'SettingRefused');
      const { conditions } = await tenants.apply(job, { buckets: [{ name, access: 'ReadWrite' }] }, 'NotStalled');
      assert.deepEqual([await mayList(tenants.clientOf(job), name), conditions?.[0]?.reason], [false, 'BucketsMissing']);
    });

  test('a rejected policy takes nothing from users for whom it has no new Deny', async () => {
    const [reader, bystander, spared] = [user('team', 'spared'), user('team', 'bystander'), bucket('team', 'spared')];
    const { arn = '' } = await tenants.apply(reader, {});
    const kept = { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject', Resource: 'arn:aws:s3:::spared/*' };
    await tenants.apply(spared, { policy: policyOf(kept) });
    await tenants.apply(reader, { buckets: [{ name: 'spared', access: 'ReadWrite' }] });
    const Statement = [
      { ...kept, Sid: 'Renamed' },
      { ...kept, Effect: 'Alow', Action: 's3:GetObject' },
      { ...DENIAL, NotPrincipal: { AWS: arn }, Resource: kept.Resource },
      { ...DENIAL, Principal: { AWS: [`${arn}-2`, arn.replace('user/', 'role/')] }, Resource: kept.Resource },
    ];
    await tenants.apply(spared, { policy: { Statement } }, 'SettingRefused');
    await tenants.apply(bystander, {});
    await tenants.apply(reader, { buckets: [{ name: 'spared', access: 'ReadOnly' }] });
    assert.ok(await mayList(tenants.clientOf(reader), 'spared'));
  });

  test('under an invalid policy users keep what they have, less a new Deny, and lose what is revoked', async () => {
    const [kept, revoked, denied, next] = ['keeps', 'loses', 'is-denied', 'gains'].map((name) => user('team', name)) as [
      Resource,
      Resource,
      Resource,
      Resource,
    ];
    const [guarded, buckets] = [bucket('team', 'mistyped'), [{ name: 'mistyped', access: 'ReadWrite' }]];
    await tenants.apply(guarded, {});
    for (const job of [kept, revoked]) await tenants.apply(job, { buckets });
    const { arn: AWS } = await tenants.apply(denied, { buckets });
    const denial = { ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::mistyped' };
    const { conditions } = await tenants.apply(
      guarded,
      { policy: { Statement: [denial, { ...denial, Action: 's3:Lisst' }] } },
      'SettingRefused',
    );
    assert.equal(conditions?.[1]?.status, 'True');
    await tenants.apply(next, { buckets }, 'BucketsMissing');
    await tenants.apply(revoked, {});
    const access = (): Promise<boolean[]> =>
      Promise.all([kept, revoked, denied, next].map((job) => mayList(tenants.clientOf(job), 'mistyped')));
    assert.deepEqual(await access(), [true, false, false, false]);
    await tenants.apply(guarded, { policy: {} });
    await tenants.waitFor(next, 'InForce');
    assert.deepEqual(await access(), [true, false, true, true]);
  });

  test('a policy may name users who do not exist yet, and only their resources get its Allow', async () => {
    const [shared, Resource] = [bucket('team', 'awaiting'), 'arn:aws:s3:::awaiting'];
    const { arn = '' } = await tenants.apply(user('team', 'sample'), {});
    const [reader, barred, impostor] = ['guest', 'barred', 'impostor'].map((name) => arn.replace('sample', name));
    const Statement = [
      { Effect: 'Allow', Principal: { AWS: [reader, impostor] }, Action: 's3:ListBucket', Resource },
      { ...DENIAL, Principal: { AWS: barred }, Resource },
    ];
    const pending = (): unknown => (tenants.kube.store.get(shared)?.status as BucketStatus | undefined)?.pendingPrincipals;
    await tenants.apply(shared, { policy: { Statement } }, 'DeniedUserNotFound');
    assert.deepEqual(pending(), [reader, impostor, barred]);
    tenants.kube.store.put(user('team', 'impostor'), {
      metadata: { namespace: 'team', name: 'impostor' },
      spec: { clusterRef: { name: 'lake', namespace: HOME }, buckets: 1 },
    });
    await tenants.waitFor(user('team', 'impostor'), 'ResourceInvalid');
    await tenants.storage.iam('CreateUser', { UserName: 'team.impostor' });
    await tenants.apply(user('team', 'guest'), {});
    await tenants.apply(user('team', 'barred'), { buckets: [{ name: 'awaiting', access: 'ReadOnly' }] });
    const access = await Promise.all(['guest', 'barred'].map((name) => mayList(tenants.clientOf(user('team', name)), 'awaiting')));
    assert.deepEqual(access, [true, false]);
    await eventually(() => String(pending()) === impostor);
    const warnings = tenants.events.filter((event) => event.startsWith('PrincipalNotFound') && event.includes('team.impostor'));
    assert.equal(warnings.length, 1, warnings.join('\n'));
  });

  test('a user whom the root user deleted gets the Allow of a bucket again when they are recreated', async () => {
    const job = user('team', 'recreated');
    const { arn, accessKeyId = '' } = await tenants.apply(job, {});
    const statement = { Effect: 'Allow', Principal: { AWS: arn }, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::naming' };
    await tenants.apply(bucket('other', 'naming'), { policy: policyOf(statement) });
    await tenants.storage.iam('DeleteAccessKey', { UserName: 'team.recreated', AccessKeyId: accessKeyId });
    await tenants.storage.iam('DeleteUser', { UserName: 'team.recreated' });
    await tenants.apply(job, { keys: { rotation: 'next' } });
    assert.equal(await mayList(tenants.clientOf(job), 'naming'), true);
  });

  test('a policy that names a deleted user without a resource still changes, and one that names an unknown user does not', async () => {
    const [guest, member, shared] = [user('team', 'later-guest'), user('team', 'later-member'), bucket('team', 'by-hand')];
    const { arn = '' } = await tenants.apply(guest, {});
    const [alice = '', unknown = ''] = ['alice', 'unknown'].map((name) => arn.replace('team.later-guest', name));
    const mayGuestList = (): Promise<boolean> => mayList(tenants.clientOf(guest), 'by-hand');
    await tenants.storage.iam('CreateUser', { UserName: 'alice' });
    await tenants.apply(shared, sharing(alice));
    await tenants.storage.iam('DeleteUser', { UserName: 'alice' });
    await tenants.apply(member, { buckets: [{ name: 'by-hand', access: 'ReadOnly' }] });
    assert.ok(await mayList(tenants.clientOf(member), 'by-hand'));

    const refused = await tenants.apply(shared, sharing(alice, arn, unknown), 'SettingRefused');
    assert.match(refused.conditions?.[0]?.message ?? '', /user\/unknown/);
    assert.equal(await mayGuestList(), false);
    const { pendingPrincipals }: BucketStatus = await tenants.apply(shared, sharing(alice, arn));
    assert.deepEqual([pendingPrincipals, await mayGuestList()], [[alice], true]);
    await tenants.apply(shared, sharing(alice));
    assert.equal(await mayGuestList(), false);

    await tenants.storage.iam('CreateUser', { UserName: 'alice' });
    await tenants.apply(user('team', 'after-alice'), {});
    await eventually(async () => (await tenants.storage.s3({ method: 'GET', path: '/by-hand', query: 'policy' })).includes(alice));
  });

  test('the lockout of release 0.4.0 for a rejected policy ends once every Deny of that policy applies', async () => {
    const [job, guarded] = [user('team', 'upgraded'), bucket('team', 'upgraded')];
    await tenants.apply(guarded, {});
    await tenants.apply(job, { buckets: [{ name: 'upgraded', access: 'ReadWrite' }] });
    const denial = { Effect: 'Deny', Principal: '*', Action: 's3:PutObject', Resource: 'arn:aws:s3:::upgraded/*' };
    const PolicyDocument = JSON.stringify(policyOf({ ...DENIAL, Resource: ['arn:aws:s3:::upgraded', denial.Resource] }));
    const mistyped = { ...denial, Action: 's3:PutObjekt' };
    await tenants.apply(guarded, { policy: { Statement: [denial, mistyped] } }, 'SettingRefused');
    await tenants.storage.iam('PutUserPolicy', { UserName: 'team.upgraded', PolicyName: 'openlake.withheld-buckets', PolicyDocument });
    await tenants.apply(job, { buckets: [{ name: 'upgraded', access: 'ReadWrite' }], keys: { gracePeriodSeconds: 7 } }, 'BucketsMissing');
    const client = tenants.clientOf(job);
    assert.equal(await mayList(client, 'upgraded'), false);
    await tenants.apply(guarded, { policy: { Statement: [denial, { ...mistyped, Effect: 'Allow' }] } }, 'SettingRefused');
    await eventually(() => mayList(client, 'upgraded'));
    await assert.rejects(client.send(new PutObjectCommand({ Bucket: 'upgraded', Key: 'k', Body: 'x' })), { name: 'AccessDenied' });
  });

  test('nobody raises their access to a bucket whose policy is invalid', async () => {
    const [job, guarded] = [user('team', 'raised'), bucket('team', 'raised')];
    await tenants.apply(guarded, {});
    const { arn } = await tenants.apply(job, { buckets: [{ name: 'raised', access: 'WriteOnly' }] });
    const policy = policyOf({ ...DENIAL, Principal: { AWS: `${arn}/` }, Resource: 'arn:aws:s3:::raised' });
    await tenants.apply(guarded, { policy }, 'SettingRefused');
    await tenants.apply(job, { buckets: [{ name: 'raised', access: 'ReadWrite' }] }, 'NotStalled');
    assert.equal(await mayList(tenants.clientOf(job), 'raised'), false);
  });

  test('a policy that took effect despite a pruned user is reverted', async () => {
    const [job, restored] = [user('team', 'gone'), bucket('team', 'unmarked')];
    const { arn: AWS } = await tenants.apply(job, {});
    const policy = policyOf({ ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::unmarked' });
    await tenants.apply(restored, { policy });
    for (const one of [restored, job]) tenants.kube.store.remove(one);
    await eventually(() => [restored, job].every((one) => tenants.kube.store.get(one) === undefined));
    await tenants.apply(restored, { policy }, 'DeniedUserNotFound');
    await tenants.apply(restored, {});
    assert.equal(await tenants.storage.s3({ method: 'GET', path: '/unmarked', query: 'policy' }).catch(() => ''), '');
  });
});

describe('a commit that waits for the cluster', () => {
  let tenants: RunningTenants;
  before(async () => {
    tenants = await runTenants(['team']);
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  test('a policy does not stall for users who do not exist yet, and names those who are still missing', async () => {
    const { arn = '' } = await tenants.apply(user('team', 'known'), {});
    const naming = (name: string, users: readonly string[]): object => {
      const AWS = users.map((one) => arn.replace('known', one));
      return { policy: policyOf({ ...DENIAL, Principal: { AWS }, Resource: `arn:aws:s3:::${name}` }) };
    };
    const [complete, mistaken] = [bucket('team', 'complete'), bucket('team', 'mistaken')];
    tenants.allow('All', { notReady: 'starting' });
    await tenants.waitFor(user('team', 'known'), 'ClusterNotReady');
    for (const name of ['first', 'second']) await tenants.apply(user('team', name), {}, 'ClusterNotReady');
    await tenants.apply(complete, naming('complete', ['first', 'second']), 'ClusterNotReady');
    await tenants.apply(mistaken, naming('mistaken', ['misspelled', 'first']), 'ClusterNotReady');
    tenants.allow('All');
    await tenants.waitFor(complete, 'InForce');
    const { conditions } = await tenants.waitFor(mistaken, 'DeniedUserNotFound');
    assert.match(conditions?.[0]?.message ?? '', /do not exist yet: \S+team.misspelled$/);
    assert.deepEqual(
      tenants.events.filter((event) => event.startsWith('SettingRefused')),
      [],
    );
  });

  for (const name of ['revoked', 'deleted'])
    test(`a Deny outlasts the grant that goes with it: ${name}`, async () => {
      const [job, limited] = [user('team', name), bucket('team', name)];
      const { arn: AWS } = await tenants.apply(job, {});
      const denial = { Effect: 'Deny', Principal: { AWS }, Action: 's3:ListBucket', Resource: `arn:aws:s3:::${name}` };
      await tenants.apply(limited, { policy: policyOf(denial) });
      await tenants.apply(job, { buckets: [{ name, access: 'ReadOnly' }] });
      const client = tenants.clientOf(job);
      // Both changes wait, so that neither is ahead by chance.
      tenants.allow('All', { notReady: 'restarting' });
      await tenants.waitFor(job, 'ClusterNotReady');
      await tenants.apply(limited, { policy: {} }, 'ClusterNotReady');
      if (name === 'revoked') await tenants.apply(job, {}, 'ClusterNotReady');
      else tenants.kube.store.remove(job);
      // Each status that was written brings one more pass.
      for (const turn of [1, 2]) await tenants.apply(bucket(HOME, `${name}-${turn}`), {}, 'ClusterNotReady');
      const revert = async (): Promise<void> => {
        tenants.allow('All');
        await tenants.waitFor(limited, 'InForce');
        await (name === 'revoked' ? tenants.waitFor(job, 'InForce') : eventually(() => tenants.kube.store.get(job) === undefined));
      };
      assert.deepEqual(await answersDuring(revert, () => mayList(client, name).catch(() => false)), [false]);
    });
});
