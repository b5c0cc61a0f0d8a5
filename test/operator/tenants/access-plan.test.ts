/** The access plan with invalid user policies, failing resources and many resources. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import { converge, Observations } from '../../../operator/tenants/access/converge.ts';
import { planAccess } from '../../../operator/tenants/access/plan.ts';
import type { Step, Wanted, WantedUser } from '../../../operator/tenants/access/state.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { accessPolicy } from '../../../operator/tenants/user/access-policy.ts';
import { AccessModel, arnOf, policyOf, wantedBucket, wantedUser } from './access-model.ts';

const NAMES = ['a', 'b', 'c'];
const reading = (bucket: string, more: object = {}): object => ({
  Effect: 'Allow',
  Action: 's3:GetObject',
  Resource: `arn:aws:s3:::${bucket}/*`,
  ...more,
});
const readOnly = (...names: readonly string[]): WantedUser['buckets'] => names.map((name) => ({ name, access: 'ReadOnly' }));

const wanted = (users: readonly WantedUser[], policies: Readonly<Record<string, string>> = {}): Wanted => ({
  home: 'home',
  buckets: NAMES.map((name) => wantedBucket(name, policies[name] ?? '')),
  users,
});

function cluster() {
  const model = new AccessModel();
  for (const name of NAMES) model.addBucket(name);
  const readable = (user = 'home.job'): string =>
    NAMES.filter((bucket) => model.judge()({ user, bucket, action: 's3:GetObject', key: 'k' })).join('');
  const apply = (spec: Partial<WantedUser>): string => {
    model.run(wanted([wantedUser('home.job', spec)]));
    return readable();
  };
  return { model, readable, apply };
}

test("a mistake in a user's Allow leaves the previous one, also in another position, and holds up nothing else", () => {
  const { apply } = cluster();
  const mistyped = policyOf(reading('a', { Action: 'GetObject' }));
  assert.equal(apply({ buckets: readOnly('b'), policies: [policyOf(reading('a'))] }), 'ab');
  assert.equal(apply({ policies: [mistyped] }), 'a');
  assert.equal(apply({ policies: [policyOf(reading('c')), mistyped] }), 'ac');
  assert.equal(apply({ policies: [policyOf(reading('b')), '{"Statement'] }), 'a');
  assert.equal(apply({}), '');
});

const valid = (bucket: string): string => policyOf(reading(bucket));
const MISTAKES: readonly ((bucket: string) => string)[] = [
  (bucket) => policyOf(reading(bucket, { Action: 'GetObject' })),
  (bucket) => policyOf(reading(bucket, { Resource: `arn:aws:s3::${bucket}/*` })),
  (bucket) => policyOf(reading(bucket, { Condition: { StringEqualz: { 'aws:username': 'job' } } })),
  (bucket) => policyOf(reading(bucket, { Condtion: {} })),
  (bucket) => policyOf(reading(bucket)).slice(0, -1),
];

test('a policy that is removed is revoked, whichever other policy has a mistake, and whenever that was made', () => {
  for (const mistyped of MISTAKES) {
    for (const [wrong, removed] of ['ab', 'ac', 'ba', 'bc', 'ca', 'cb']) {
      for (const order of ['together', 'mistake first', 'never valid']) {
        const { apply } = cluster();
        const policies = (names: readonly string[]) => ({ policies: names.map((name) => (name === wrong ? mistyped : valid)(name)) });
        const granted = NAMES.filter((name) => order !== 'never valid' || name !== wrong);
        const place = `${mistyped(wrong ?? '')} without ${removed}, ${order}`;
        apply({ policies: granted.map(valid) });
        if (order !== 'together') assert.equal(apply(policies(NAMES)), granted.join(''), place);
        const left = granted.filter((name) => name !== removed).join('');
        assert.equal(apply(policies(NAMES.filter((name) => name !== removed))), left, place);
      }
    }
  }
});

test('a mistake in a split, in a merge or beside a new policy takes nothing away, and a narrowed policy beside it applies', () => {
  const [a, b, c] = NAMES.map((name) => reading(name)) as [object, object, object];
  const wrong = { Condition: { IpAdress: { 'aws:SourceIp': '10.0.0.0/8' } } };
  const edits: readonly (readonly [object[][], object[][], string])[] = [
    [[[a, b]], [[a], [{ ...b, ...wrong }]], 'ab'],
    [[[a], [b]], [[a, { ...b, ...wrong }]], 'ab'],
    [[[a]], [[c], [{ ...a, ...wrong }]], 'ac'],
    [[[a]], [[c], [{ ...a, Action: ['s3:Get*', 's3:List*'], ...wrong }]], 'ac'],
    [[[a, c], [b]], [[a], [b, reading('d', wrong)]], 'ab'],
    [[[a]], [[reading('a/public')], [{ ...b, ...wrong }]], ''],
    [[[a], [b]], [[b], [{ ...c, ...wrong, Effect: 'Deny' }]], 'b'],
  ];
  for (const [before, after, expected] of edits) {
    const { apply } = cluster();
    apply({ policies: before.map((statements) => policyOf(...statements)) });
    assert.equal(apply({ policies: after.map((statements) => policyOf(...statements)) }), expected, JSON.stringify(after));
  }
});

test('the verdict names each Allow that a rejected policy holds, in any position, and no other', () => {
  const { model } = cluster();
  const keptBy = (...policies: readonly string[]) => model.run(wanted([wantedUser('home.job', { policies })]))?.users.get('home.job')?.kept;
  const writing = reading('b', { Action: 's3:PutObject' });
  const mistyped = policyOf(reading('a', { Action: 'GetObject' }));
  const heldBy = (policy: string) =>
    [reading('a', { Resource: ['arn:aws:s3:::a/*'] }), { ...writing, Resource: ['arn:aws:s3:::b/*'] }].map((one) => ({
      policy,
      statement: JSON.stringify(one),
    }));
  keptBy(policyOf(reading('a'), writing), valid('c'));
  assert.deepEqual(keptBy(mistyped, valid('c')), heldBy('spec.policies[0]'));
  assert.deepEqual(keptBy(valid('c'), mistyped), heldBy('spec.policies[1]'));
  assert.equal(keptBy(valid('c'), valid('a')), undefined);
});

test('a statement that an invalid policy shared with another outlasts that one', () => {
  const { apply } = cluster();
  const [first, second] = [policyOf(reading('a'), reading('b')), policyOf(reading('a'), reading('c'))];
  apply({ policies: [first, second] });
  apply({ policies: [first, `${second},`] });
  assert.equal(apply({ policies: [`${second},`] }), 'ac');
  // After a split, it belongs to the valid part alone.
  apply({ policies: [first] });
  apply({ policies: [valid('a'), `${valid('b')},`] });
  assert.equal(apply({ policies: [`${valid('b')},`] }), 'b');
});

test('while nothing may grow, a condition can be narrowed but not widened', () => {
  const mistyped = policyOf(reading('c', { Effect: 'Denny' }));
  const [both, own, other] = [['home.job', 'other'], ['home.job'], ['other']].map((names) => ({ 'aws:PrincipalArn': names.map(arnOf) }));
  const edits = [
    [{ ArnEquals: both }, { ArnEquals: own }, 'a'],
    [{ ArnEquals: both }, { ArnEquals: other }, ''],
    [{ ArnEquals: other }, { ArnEquals: both }, ''],
    [{ ArnEquals: both }, { ArnEquals: both, ArnLike: other }, ''],
    [{ ArnNotEquals: other }, { ArnNotEquals: other }, 'a'],
    [{ ArnNotEquals: other }, { ArnNotEquals: own }, ''],
    [{ ArnNotEquals: both }, { ArnNotEquals: other }, ''],
  ] as const;
  for (const [before, after, expected] of edits) {
    const { apply } = cluster();
    apply({ policies: [policyOf(reading('a', { Condition: before }))] });
    assert.equal(apply({ policies: [policyOf(reading('a', { Condition: after })), mistyped] }), expected, JSON.stringify(after));
  }
});

test("under a mistake in a user's Deny, valid ones apply and revocations proceed, but nothing grows", () => {
  const { apply } = cluster();
  const [denial, mistyped] = [reading('a', { Effect: 'Deny' }), reading('c', { Effect: 'Denny' })];
  assert.equal(apply({ buckets: readOnly('a', 'b') }), 'ab');
  assert.equal(apply({ buckets: readOnly('a', 'b', 'c'), policies: [policyOf(denial, mistyped)] }), 'b');
  assert.equal(apply({ buckets: readOnly('a', 'c'), policies: [policyOf(mistyped)] }), '');
  assert.equal(apply({ buckets: readOnly('a', 'c') }), 'ac');
});

test('a bucket whose policy cannot be written holds up only new access to it', () => {
  const { model, readable } = cluster();
  const [job, leaving] = [wantedUser('home.job'), wantedUser('home.leaving')];
  model.run(wanted([job, { ...leaving, buckets: readOnly('a') }]));
  const Principal = { AWS: [arnOf(leaving.name)] };
  const policies = { a: policyOf(reading('a', { Principal }), reading('a/secret', { Principal, Effect: 'Deny' })) };
  const plan = model.run(wanted([{ ...job, buckets: readOnly('a', 'b') }, leaving], policies), undefined, ['bucket/a']);
  assert.deepEqual([readable(), readable(leaving.name), plan?.users.get(job.name)?.isWaiting], ['b', '', true]);
});

test('steps come in the order revoke, deny, allow', () => {
  const { model } = cluster();
  const [gaining, losing] = [wantedUser('home.gaining'), wantedUser('home.losing')];
  model.run(wanted([gaining, { ...losing, buckets: readOnly('a') }]));
  const steps: (Step | undefined)[] = [];
  const policies = { b: policyOf(reading('b', { Principal: '*', Effect: 'Deny' })) };
  model.run(wanted([{ ...gaining, buckets: readOnly('c') }, losing], policies), (step) => steps.push(step) > 0);
  assert.deepEqual(
    steps.flatMap((step) => step?.name ?? []),
    ['home.losing', 'b', 'home.gaining'],
  );
});

test('users who keep failing do not block the lockout of others', () => {
  const { model, readable } = cluster();
  const users = Array.from({ length: 253 }, (_, index) => wantedUser(`home.job-${index}`, { buckets: readOnly('a') }));
  model.run(wanted(users));
  const failing = users.slice(0, 250).map(({ name }) => `user/${name}` as const);
  model.run(wanted(users.map((user) => ({ ...user, standing: 'orphan' }))), undefined, failing);
  assert.deepEqual(
    users.slice(249).map(({ name }) => readable(name)),
    ['a', '', '', ''],
  );
});

test('if the cluster has no room for more buckets, a user keeps the existing grants that are still allowed', () => {
  const policies = new Map([['openlake.buckets', accessPolicy(readOnly('a', 'b'))]]);
  const refusal = new AwsError({ status: 409, code: 'LimitExceeded', message: 'too large' });
  const { steps, users } = planAccess(wanted([wantedUser('home.job', { buckets: readOnly('b', 'c') })]), {
    account: '',
    principals: new Set(),
    failures: new Map(),
    users: new Map([['home.job', { arn: '', namespace: 'home', keys: [], policies }]]),
    buckets: new Map(NAMES.map((name) => [name, { namespace: 'home', policy: '' }])),
    refusals: new Map([['user/home.job', new Map([[accessPolicy(readOnly('b', 'c')), refusal]])]]),
  });
  assert.deepEqual(
    steps.map((step) => 'document' in step && step.document),
    [accessPolicy(readOnly('b'))],
  );
  assert.deepEqual(users.get('home.job')?.problems, ['spec.buckets: too large']);
});

const policy = (name: string): string => policyOf(reading(`${name}/final`, { Effect: 'Deny', Principal: { AWS: arnOf(`${name}.job`) } }));

test('1,000 users and buckets take one write for each policy, and a pass without changes takes no request', async (context) => {
  const names = Array.from({ length: 1000 }, (_, index) => `team-${index}`);
  const model = new AccessModel();
  for (const name of names) model.addBucket(name, name);
  const all: Wanted = {
    home: 'home',
    buckets: names.map((name) => wantedBucket(name, policy(name), name)),
    users: names.map((name) => wantedUser(`${name}.job`, { buckets: readOnly(name) })),
  };
  let steps = 0;
  const startedMs = performance.now();
  model.run(all, (step) => (steps += Number(step !== undefined)) > 0);
  assert.equal(steps, 3000);

  const { buckets, ...identities } = model.observe();
  const seen = Object.assign(new Observations(), { identities, buckets });
  const storage: StorageClient = { s3: () => assert.fail('a request'), iam: () => assert.fail('a request') };
  const createdMs = performance.now();
  const { plan } = await converge({
    storage,
    accessKey: '',
    seen,
    nowMs: () => 0,
    want: async () => all,
    clientOf: () => storage,
    failures: new Map(),
    done: [],
  });
  assert.deepEqual([plan.steps, plan.users.size], [[], 1000]);
  context.diagnostic(`creation: ${Math.round(createdMs - startedMs)} ms, idle pass: ${Math.round(performance.now() - createdMs)} ms`);
});
