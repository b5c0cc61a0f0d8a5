/** Random histories of single edits to a user's policies, some of them mistakes, in which the operator crashes after any step. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { random, seed } from '../../support/random.ts';
import { AccessModel, policyOf, wantedBucket, wantedUser } from './access-model.ts';

const HISTORIES = 40;
const EDITS = 12;
const BUCKETS = ['data', 'models'];
/** Those of one bucket overlap, so that writes wait for each other. */
const GRANTS = BUCKETS.flatMap((bucket) => ['s3:GetObject', 's3:PutObject'].map((action) => ({ bucket, action })));
const DENIAL = policyOf({ Effect: 'Deny', Action: 's3:DeleteObject', Resource: '*' });
const MISTAKES = [{ Action: 'GetObject' }, { Resource: 'arn:aws:s3::x' }, { Condtion: {} }];

/** Without a grant, it is the Deny. `hasApplied`: whether it has ever been valid. */
type Entry = { readonly grant?: (typeof GRANTS)[number] | undefined; readonly mistake?: object | undefined; readonly hasApplied: boolean };

function textOf({ grant, mistake }: Entry): string {
  if (grant === undefined) return DENIAL;
  const Sid = `${grant.bucket}${grant.action.slice(3)}`;
  return policyOf({ Sid, Effect: 'Allow', Action: grant.action, Resource: `arn:aws:s3:::${grant.bucket}/*`, ...mistake });
}

function edit(entries: readonly Entry[], next: () => number): readonly Entry[] {
  const pick = <One>(choices: readonly One[]): One | undefined => choices[Math.floor(next() * choices.length)];
  const [chosen, kind, position] = [pick(entries), next(), Math.floor(next() * entries.length)];
  const others = entries.filter((entry) => entry !== chosen);
  const unused = [undefined, ...GRANTS].filter((grant) => entries.every((entry) => entry.grant !== grant));
  if (chosen === undefined || (kind < 0.35 && unused.length > 0)) {
    const mistake = next() < 0.2 ? pick(MISTAKES) : undefined;
    return entries.toSpliced(position, 0, { grant: pick(unused), mistake, hasApplied: mistake === undefined });
  }
  if (kind < 0.5) return others;
  if (kind < 0.65) return others.toSpliced(position, 0, chosen);
  const mistake = kind < 0.9 ? pick(MISTAKES) : undefined;
  return entries.map((entry) => (entry === chosen ? { ...entry, mistake, hasApplied: entry.hasApplied || mistake === undefined } : entry));
}

const grants = (entries: readonly Entry[], grant: unknown): boolean => entries.some((entry) => entry.grant === grant && entry.hasApplied);

test('a user has exactly the Allows of the policies that are listed and have been valid, and loses none of them in between', () => {
  for (let history = 0; history < HISTORIES; history += 1) {
    const [next, model] = [random(seed * HISTORIES + history), new AccessModel()];
    for (const bucket of BUCKETS) model.addBucket(bucket);
    let entries: readonly Entry[] = [];
    for (let index = 0; index < EDITS; index += 1) {
      const [before, after] = [entries, edit(entries, next)];
      entries = after;
      const place = `seed ${seed}, history ${history}: ${JSON.stringify(before)} to ${JSON.stringify(after)}`;
      const check = (isDone: boolean): void => {
        const may = model.judge();
        for (const grant of GRANTS) {
          const isKnown = isDone || grants(before, grant) === grants(after, grant);
          if (isKnown)
            assert.equal(may({ user: 'home.job', key: 'k', ...grant }), grants(after, grant), `${JSON.stringify(grant)}, ${place}`);
        }
      };
      const users = [wantedUser('home.job', { policies: after.map(textOf) })];
      const wanted = { home: 'home', buckets: BUCKETS.map((bucket) => wantedBucket(bucket, '')), users };
      const survives = (): boolean => {
        check(false);
        return next() < 0.8;
      };
      while (model.run(wanted, survives) === undefined);
      check(true);
    }
  }
});
