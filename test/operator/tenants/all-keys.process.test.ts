/** An absent restriction does not mean everything: the filters of lifecycle rules, and the selector of namespaces. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { parseResponse } from '../../../node/client/aws-client.ts';
import { readSetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { eventually } from '../../support/wait.ts';
import { asOfPreviousRelease } from './previous-release.ts';
import { bucket, type RunningTenants, runTenants } from './running-tenants.ts';

const expiration = { days: 7 };
const ALL = { filter: { allKeys: true }, expiration };
const LOGS = { filter: { prefix: 'logs/' }, expiration };
const withFilter = (filter: object): object => ({ lifecycle: [{ filter: { ...filter, objectSizeGreaterThan: 9 }, expiration }] });

describe('absent restrictions', () => {
  let tenants: RunningTenants;
  const rulesOf = async (name: string): Promise<readonly string[]> =>
    parseResponse(await readSetting(tenants.storage, name, 'lifecycle')).texts('ID');

  before(async () => {
    tenants = await runTenants(['team']);
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  test('a rule that expires current objects without a filter is left out', async () => {
    const place = bucket('team', 'unfiltered');
    const filters: object[] = [
      {},
      { prefix: '' },
      { tags: {} },
      { objectSizeGreaterThan: 0 },
      { allKeys: false },
      { allKeys: true, prefix: 'tmp/' },
    ];
    filters.push({ prefix: '', objectSizeGreaterThan: 9 });
    for (const rule of [...filters.map((filter) => ({ filter, expiration })), { expiration: { date: '2030-01-01T00:00:00Z' } }]) {
      const { conditions } = await tenants.apply(place, { lifecycle: [rule, LOGS] }, 'SettingRefused');
      assert.match(conditions?.[1]?.message ?? '', /spec\.lifecycle\[0\]\.filter\.prefix.*allKeys/);
      assert.deepEqual(await rulesOf(place.name), ['rule-2'], JSON.stringify(rule));
    }
  });

  test('any filter or allKeys suffices, and other rules need none', async () => {
    const lifecycle = [
      ALL,
      ...[{ tags: { a: 'b' } }, { objectSizeLessThan: 9 }, { objectSizeGreaterThan: 9 }].map((filter) => ({ filter, expiration })),
      { status: 'Disabled', expiration },
      { noncurrentVersionExpiration: { noncurrentDays: 1 }, expiration: { expiredObjectDeleteMarker: true } },
      { abortIncompleteMultipartUpload: { daysAfterInitiation: 1 } },
    ];
    await tenants.apply(bucket('team', 'filtered'), { lifecycle });
    assert.equal((await rulesOf('filtered')).length, lifecycle.length);
  });

  test('a rule that loses its prefix stays as it was, until it says allKeys', async () => {
    const place = bucket('team', 'widened');
    const prefixes = async (): Promise<unknown> =>
      parseResponse(await readSetting(tenants.storage, place.name, 'lifecycle')).texts('Prefix');
    await tenants.apply(place, withFilter({ prefix: 'tmp/' }));
    const { conditions } = await tenants.apply(place, withFilter({}), 'SettingRefused');
    assert.match(conditions?.[1]?.message ?? '', /rule-1 has lost its prefix "tmp\/"/);
    assert.deepEqual(await prefixes(), ['tmp/']);
    await tenants.apply(place, withFilter({ allKeys: true }));
    assert.deepEqual(await prefixes(), []);
  });

  test('a public statement that loses its condition stays as it was, until it gets a new Sid', async () => {
    const place = bucket('team', 'opened');
    const statement = { Effect: 'Allow', Principal: '*', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::opened' };
    const withFields = (fields: object): object => ({ policy: { Version: '2012-10-17', Statement: [{ ...statement, ...fields }] } });
    const listAnonymously = async (): Promise<number> => (await fetch(`http://127.0.0.1:${tenants.port}/opened`)).status;
    await tenants.apply(place, withFields({ Condition: { IpAddress: { 'aws:SourceIp': '192.0.2.0/24' } } }));
    for (const fields of [{}, { Condition: {} }]) {
      await tenants.apply(place, withFields(fields), 'SettingRefused');
      assert.equal(await listAnonymously(), 403);
    }
    await tenants.apply(place, withFields({ Sid: 'Everyone' }));
    assert.equal(await listAnonymously(), 200);
  });

  for (const [name, other] of Object.entries({ valid: LOGS, invalid: { ...LOGS, expiration: { date: 'tomorrow' } } }))
    test(`such a rule that release 0.6.0 has applied stops, and the other one goes on, if its new form is ${name}`, async () => {
      const place = bucket('team', name);
      await tenants.apply(place, { lifecycle: [ALL, LOGS] });
      await tenants.restart(() => asOfPreviousRelease(tenants, place, { lifecycle: [{ filter: {}, expiration }, other] }));
      await tenants.waitFor(place, 'SettingRefused');
      assert.deepEqual(await rulesOf(name), ['rule-2']);
      await tenants.apply(place, {});
      assert.deepEqual(await rulesOf(name), []);
    });

  test('an empty selector admits no further namespace, and those that it had go on', async () => {
    await tenants.apply(bucket('team', 'admitted'), {});
    for (const selector of [{}, { matchLabels: {} }, { matchExpressions: [{ key: 'team', operator: 'NotIn', values: [] }] }]) {
      for (const name of ['team', 'stranger']) tenants.kube.store.put({ collection: '/api/v1/namespaces', name }, { metadata: { name } });
      await tenants.restart(() => tenants.allow('Selector', { selector }));
      const tags = { selector: Object.keys(selector).join() };
      const { conditions } = await tenants.apply(bucket('stranger', 'excluded'), { tags }, 'NamespaceNotEnabled');
      assert.match(conditions?.[0]?.message ?? '', /selector .* lacks its labels or values/);
      await tenants.apply(bucket('team', 'admitted'), { tags });
    }
  });

  test('such a rule stops also in a namespace that is not enabled', async () => {
    const place = bucket('team', 'suspended');
    await tenants.apply(place, { lifecycle: [ALL, LOGS] });
    await tenants.restart(() => {
      asOfPreviousRelease(tenants, place, { lifecycle: [{ filter: {}, expiration }, LOGS] });
      tenants.allow('Same');
    });
    await eventually(async () => (await rulesOf(place.name)).join() === 'rule-2');
  });
});
