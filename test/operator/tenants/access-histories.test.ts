/** The properties of the access plan over random histories of specs, in which the operator crashes after any step. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isPublic } from '../../../node/policy/public.ts';
import type { Statement } from '../../../node/policy/statement.ts';
import type { Wanted, WantedUser } from '../../../operator/tenants/access/state.ts';
import { accessPolicy } from '../../../operator/tenants/user/access-policy.ts';
import { random, seed } from '../../support/random.ts';
import { AccessModel, arnOf, compile, isAllowed, policyOf, type Request, wantedBucket, wantedUser } from './access-model.ts';

const HISTORIES = 60;
const COMMITS = 10;
/** The second blocks public policies, which only the nodes know. */
const BUCKETS = ['open', 'blocked'] as const;
const USERS = ['home.a', 'home.b', 'team.c'];
const ACTIONS = ['s3:GetObject', 's3:PutObject', 's3:DeleteObject'];
const REQUESTS: readonly Request[] = ['', ...USERS].flatMap((user) =>
  BUCKETS.flatMap((bucket) => ACTIONS.flatMap((action) => ['final/x', 'other'].map((key) => ({ user, bucket, action, key })))),
);

type Json = Readonly<Record<string, unknown>>;
type Spec = { readonly policies: Readonly<Record<string, readonly Json[]>>; readonly users: readonly WantedUser[] };

/** Changes some of the resources. */
function nextSpec(previous: Spec | undefined, next: () => number): Spec {
  const pick = <One>(...choices: readonly One[]): One => choices[Math.floor(next() * choices.length)] as One;
  const some = <One>(most: number, make: () => One): One[] => Array.from({ length: Math.floor(next() * (most + 1)) }, make);
  const objects = (bucket: string): string => `arn:aws:s3:::${bucket}/${pick('*', '*', 'final/*')}`;
  const statement = (Resource: unknown): Json => ({
    Effect: pick('Allow', 'Allow', 'Deny'),
    Action: pick<unknown>(...ACTIONS, 's3:*', 's3:*Object', ACTIONS.slice(1)),
    Resource,
  });
  const ofBucket = (bucket: string): Json => {
    const valid = statement(objects(bucket));
    const named = { AWS: [...new Set([pick(...USERS), pick(...USERS)])].map(arnOf) };
    const who = pick<Json>(
      { Principal: '*' },
      { Principal: named },
      { Principal: named },
      { [valid['Effect'] === 'Deny' ? 'NotPrincipal' : 'Principal']: named },
    );
    return {
      ...valid,
      ...who,
      ...(next() < 0.1 && pick<Json>({ Action: 's3:GetObjekt' }, { Effect: 'Denny' }, { Resource: 'arn:aws:s3:::x/*' })),
    };
  };
  const ofUser = (): Json => statement(pick<unknown>('*', objects(pick(...BUCKETS)), objects(pick(...BUCKETS)), BUCKETS.map(objects)));
  const user = (name: string): WantedUser =>
    wantedUser(name, {
      standing: next() < 0.8 ? 'active' : pick('deleted', 'closed', 'orphan'),
      buckets: BUCKETS.filter(() => next() < 0.5).map((bucket) => ({ name: bucket, access: pick('ReadOnly', 'WriteOnly', 'ReadWrite') })),
      policies: name.startsWith('home.') ? some(2, () => policyOf(ofUser(), ...some(1, ofUser))) : [],
    });
  const keep = <One>(before: One | undefined): One | undefined => (next() < 0.4 ? before : undefined);
  return {
    policies: Object.fromEntries(BUCKETS.map((bucket) => [bucket, keep(previous?.policies[bucket]) ?? some(3, () => ofBucket(bucket))])),
    users: USERS.map((name, index) => keep(previous?.users[index]) ?? user(name)),
  };
}

function tryCompile(statements: readonly Json[], bucket: string): readonly Statement[] | undefined {
  try {
    return compile(policyOf(...statements), bucket);
  } catch {
    return undefined;
  }
}

/** The statements that the spec asks for. Those of an invalid policy are the previous ones, and each Deny that is valid. */
function meaningOf(
  spec: Spec,
  bucket: string,
  model: AccessModel,
): { readonly statements: readonly Statement[]; readonly isValid: boolean } {
  const written = spec.policies[bucket] ?? [];
  const whole = tryCompile(written, bucket);
  if (whole !== undefined && !(bucket === 'blocked' && isPublic(whole))) return { statements: whole, isValid: true };
  const denials = written.flatMap((one) => tryCompile([one], bucket) ?? []).filter(({ effect }) => effect === 'deny');
  return { statements: [...compile(model.policy(bucket), bucket), ...denials], isValid: false };
}

function grants({ users }: Spec, ofBucket: readonly Statement[], request: Request): boolean {
  const user = users.find(({ name }) => name === request.user);
  if (user === undefined) return isAllowed(ofBucket, request);
  const documents = user.namespace === 'home' ? [accessPolicy(user.buckets), ...user.policies] : [];
  return user.standing === 'active' && isAllowed([...ofBucket, ...documents.flatMap((document) => compile(document))], request);
}

/** "Old" is the access when the commit arrives, which after a crash is a mix that the same properties have bounded. */
function commit(model: AccessModel, spec: Spec, stepsUntilCrash: number, place: string): void {
  const meanings = new Map(BUCKETS.map((bucket) => [bucket as string, meaningOf(spec, bucket, model)]));
  const before = model.judge();
  const cases = REQUESTS.map((request) => {
    const { statements = [], isValid = true } = meanings.get(request.bucket) ?? {};
    const user = model.users.get(request.user);
    // A user who gets keys has what the previous policy, and their own earlier grants, give them.
    const hadKeys = request.user === '' || (user?.isActive === true && !user.policies.has('openlake.closed'));
    return { request, was: before(request), is: grants(spec, statements, request), mayGrow: isValid || !hadKeys };
  });
  const wanted: Wanted = {
    home: 'home',
    buckets: BUCKETS.map((bucket) => ({
      ...wantedBucket(bucket, policyOf(...(spec.policies[bucket] ?? []))),
      deniedUsers: USERS.map(arnOf),
    })),
    users: spec.users,
  };
  const fail = (what: string, request: Request, step?: object): never =>
    assert.fail(`${place}: ${what} ${JSON.stringify(request)}\nstep: ${JSON.stringify(step)}\nspec: ${JSON.stringify(spec)}`);
  let steps = 0;
  const plan = model.run(wanted, (step) => {
    const may = model.judge();
    for (const { request, was, is, mayGrow } of cases) {
      const has = may(request);
      if (has && !was && !is) fail('grants what neither grants:', request, step);
      if (has && !was && !mayGrow) fail('a grant grows under an invalid policy:', request, step);
      if (!has && was && is) fail('takes away what both grant:', request, step);
    }
    steps += 1;
    return steps < stepsUntilCrash;
  });
  if (plan === undefined) return;
  const may = model.judge();
  const isValid = [...meanings.values()].every((meaning) => meaning.isValid);
  for (const { request, is } of cases) {
    if (may(request) && !is) fail('a revocation or a Deny is not in effect:', request);
    if (!may(request) && is && isValid) fail('a grant is not in effect:', request);
  }
  for (const [bucket, meaning] of meanings) assert.equal(plan.buckets.get(bucket)?.problem === undefined, meaning.isValid, place);
  model.run(
    wanted,
    (step) => step === undefined || !isValid || assert.fail(`${place}: a second pass has the step ${JSON.stringify(step)}`),
  );
}

test('no step grants what neither spec grants, or takes away what both grant', () => {
  for (let history = 0; history < HISTORIES; history += 1) {
    const next = random(seed * HISTORIES + history);
    const model = new AccessModel();
    for (const bucket of BUCKETS) model.addBucket(bucket, 'home', bucket === 'blocked');
    let spec: Spec | undefined;
    for (let index = 0; index < COMMITS; index += 1) {
      // After a crash, the operator may also find the same spec.
      spec = spec !== undefined && next() < 0.15 ? spec : nextSpec(spec, next);
      const stepsUntilCrash = next() < 0.5 ? Math.ceil(next() * 10) : Number.POSITIVE_INFINITY;
      commit(model, spec, stepsUntilCrash, `seed ${seed}, history ${history}, commit ${index}`);
    }
  }
});
