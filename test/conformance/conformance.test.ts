/**
 * The S3 conformance suite of another store against four real nodes (suite.go). Tests that fail must be listed in expected-failures.txt,
 * and listed tests must fail. OPENLAKE_CONFORMANCE takes a regular expression, to run only some tests.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { accountIdOf } from '../../node/policy/account-id.ts';
import { generateSecrets } from '../../operator/observe/generate-secrets.ts';
import { runProgram, startClusterIn, type TestCluster } from '../cluster/cluster.ts';
import { ACCOUNT, CLUSTER_ID, conformanceSuite } from '../provision/conformance-suite.mjs';
import { compare, expectedFailures, type Result, readList } from './expected-failures.ts';

/** Not us-east-1, where creating a bucket twice is no error. */
const REGION = 'eu-central-1';

const WEBSITES = 'web.localhost';

/** A cluster as the suite takes it for granted: the owner's id is the access key. */
async function startCluster(folder: string): Promise<TestCluster> {
  const minimal = readFileSync(join(import.meta.dirname, '../../crds/examples/minimal.yaml'), 'utf8');
  const resource = join(folder, 'cluster.yaml');
  writeFileSync(resource, `${minimal.trimEnd()}\n  region: ${REGION}\n  service:\n    websiteDomains: [${WEBSITES}]\n`);
  const data = join(folder, 'data');
  mkdirSync(data);
  const secrets = { ...generateSecrets(), clusterId: CLUSTER_ID };
  assert.equal(accountIdOf(CLUSTER_ID), ACCOUNT);
  const credentials = secrets.credentials.map((pair) => ({ ...pair, accessKey: CLUSTER_ID }));
  writeFileSync(join(data, 'secrets.json'), JSON.stringify({ ...secrets, credentials }), { mode: 0o600 });
  return startClusterIn(data, resource);
}

test('S3 conformance tests fail only where the list says so', async () => {
  const wanted = process.env['OPENLAKE_CONFORMANCE'] ?? '';
  const folder = mkdtempSync(join(tmpdir(), 'openlake-conformance-'));
  try {
    await using cluster = await startCluster(folder);
    await cluster.waitHealthy();
    // The SDK in the suite needs no CA bundle, and fails if one is set.
    const finished = await runProgram('env', { args: ['-u', 'AWS_CA_BUNDLE', conformanceSuite, wanted, WEBSITES], env: cluster.env });
    assert.equal(finished.code, 0, finished.stderr.slice(-5000));
    const results = finished.stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as Result);
    const failed = results.filter((result) => result.error !== undefined).length;
    console.log(`${results.length} conformance tests: ${results.length - failed} pass, ${failed} fail`);
    const surprises = compare(results, expectedFailures, wanted === '');
    assert.equal(surprises.length, 0, `\n${surprises.join('\n')}`);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

test('a result that the list does not have is found, either way', () => {
  const list = readList('# reason\nLock_*\nGet_one\nGone\n');
  const results = [{ name: 'Lock_a', error: 'x' }, { name: 'Lock_b' }, { name: 'Get_one', error: 'x' }, { name: 'Put', error: 'no' }];
  const some = ['Lock_b passes: take it out of the list, Lock_* (line 2)', 'Put fails: no'];
  assert.deepEqual(compare(results, list, false), some);
  assert.deepEqual(compare(results, list, true), [...some, 'Gone (line 4) is no test of the suite']);
  assert.deepEqual(compare([{ name: 'A' }, { name: 'B', error: 'x' }], readList('?A\n?B'), true), []);
  assert.deepEqual(compare([{ name: 'Get_one', error: 'x' }], readList('Get_one\nGet*'), true), [
    'Get_one stands twice in the list: Get_one (line 1) and Get* (line 2)',
  ]);
});
