/** The access plan when a policy has room for its old statements and for its new ones, but not for a mix of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Holder, Wanted } from '../../../operator/tenants/access/state.ts';
import { AccessModel, arnOf, policyOf, wantedBucket, wantedUser } from './access-model.ts';

const USER = 'home.job';
const KEYS = ['old/k', 'new/k', 'new/secret/k', 'other/k'];

const reading = (Effect: string, prefix: string) => ({ Effect, Action: 's3:GetObject', Resource: [`arn:aws:s3:::a/${prefix}*`] });
const ofBucket = (statement: object): object => ({ ...statement, Principal: { AWS: arnOf(USER) } });
/** A document has room for only one large statement. */
function large(statement: ReturnType<typeof reading>): object {
  const padding = Array.from({ length: 20 }, (_, index) => `${statement.Resource[0]}${index}${'x'.repeat(600)}`);
  return { ...statement, Resource: [...statement.Resource, ...padding] };
}

function wanted(bucketPolicy: readonly object[], ...userPolicies: readonly (readonly object[])[]): Wanted {
  const policies = userPolicies.map((statements) => policyOf(...statements));
  return { home: 'home', buckets: [wantedBucket('a', policyOf(...bucketPolicy.map(ofBucket)))], users: [wantedUser(USER, { policies })] };
}

function clusterWith(first: Wanted) {
  const model = new AccessModel();
  model.addBucket('a');
  model.run(first);
  const readable = (): readonly string[] => KEYS.filter((key) => model.judge()({ user: USER, bucket: 'a', action: 's3:GetObject', key }));
  /** One pass, in which the user never gets the secret. */
  const run = (next: Wanted, failing: readonly Holder[] = []): void => {
    model.run(next, (step) => !readable().includes('new/secret/k') || assert.fail(`too early: ${JSON.stringify(step)}`), failing);
  };
  return { model, readable, run };
}

test("a bucket's new Allow waits for a user's Deny that has failed, while its own new Deny applies", () => {
  const { readable, run } = clusterWith(wanted([large(reading('Allow', 'old/'))], [reading('Allow', 'other/')]));
  assert.deepEqual(readable(), ['old/k', 'other/k']);
  const next = wanted(
    [reading('Allow', 'new/'), large(reading('Deny', 'other/'))],
    [reading('Allow', 'other/'), reading('Deny', 'new/secret/')],
  );
  run(next, [`user/${USER}`]);
  assert.deepEqual(readable(), []);
  run(next);
  assert.deepEqual(readable(), ['new/k']);
});

test("a user's new Allow waits for a bucket's Deny that has failed, also if no other write is possible", () => {
  const { readable, run } = clusterWith(wanted([], [large(reading('Deny', 'new/'))]));
  const next = wanted([reading('Deny', 'new/secret/')], [reading('Allow', 'new/'), large(reading('Deny', 'other/'))]);
  run(next, ['bucket/a']);
  assert.deepEqual(readable(), []);
  run(next);
  assert.deepEqual(readable(), ['new/k']);
});

test("a bucket's Deny outlasts the user's Allow that it has limited, although the Allow that replaces it has no room beside it", () => {
  const { readable, run } = clusterWith(wanted([large(reading('Deny', 'new/secret/'))], [reading('Allow', 'new/')]));
  run(wanted([large(reading('Allow', 'new/k'))]));
  assert.deepEqual(readable(), ['new/k']);
});

const [OF_OLD, OF_SECRET] = [[large(reading('Deny', 'old/'))], [large(reading('Deny', 'new/secret/'))]];
const ALL = [reading('Allow', '')];

for (const [what, before, after] of [
  ['two large policies swap their positions', wanted(ALL, OF_SECRET, OF_OLD), wanted(ALL, OF_OLD, OF_SECRET)],
  ['they swap back', wanted(ALL, OF_OLD, OF_SECRET), wanted(ALL, OF_SECRET, OF_OLD)],
  ["a bucket's and a user's large Deny swap", wanted([...ALL, ...OF_SECRET], OF_OLD), wanted([...ALL, ...OF_OLD], OF_SECRET)],
  ['these swap back', wanted([...ALL, ...OF_OLD], OF_SECRET), wanted([...ALL, ...OF_SECRET], OF_OLD)],
] as const)
  test(`no Deny is missing while ${what}, whenever the operator is killed`, () => {
    for (let stepsUntilCrash = 1; stepsUntilCrash < 14; stepsUntilCrash += 1) {
      const { model, readable, run } = clusterWith(before);
      let steps = 0;
      model.run(after, () => {
        assert.ok(!readable().includes('new/secret/k'), `after ${steps + 1} steps`);
        steps += 1;
        return steps < stepsUntilCrash;
      });
      run(after);
      assert.deepEqual(readable(), ['new/k', 'other/k']);
    }
  });
