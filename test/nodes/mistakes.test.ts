/** Administrator errors: the cluster keeps serving, its status reports the problem, and correcting the resource is enough. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { ClusterStatus } from '../../operator/api/status.ts';
import { version } from '../architecture/version-files.ts';
import { type Client, isWhole, type Lake, sharedLake } from './lake.ts';

/** Whether a condition or a member has this message. */
const says =
  (text: RegExp) =>
  ({ members = [], conditions = [] }: ClusterStatus): boolean =>
    [...members, ...conditions].some(({ message = '' }) => text.test(message));

describe('mistakes', () => {
  let lake: Lake;
  let client: Client;

  before(async () => {
    lake = await sharedLake();
    const [first] = lake.nodes;
    assert.ok(first !== undefined);
    await lake.change({ update: { minReadySeconds: 0 } });
    client = await lake.startClient(first);
  });
  after(async () => {
    await client?.[Symbol.asyncDispose]();
  });

  const mistakes = [
    { name: 'a version that has no image', wrong: { version: '9.9.9' }, right: { version }, message: /node:9\.9\.9.*not found/ },
    {
      name: 'a user who may not read the drives',
      wrong: { pod: { runAsUser: 1000 } },
      right: { pod: { runAsUser: null } },
      message: /EACCES|permission denied/i,
    },
  ];
  for (const { name, wrong, right, message } of mistakes) {
    test(name, async (context) => {
      await lake.change(wrong);
      const reportedS = await lake.waitFor('the cause', says(message));
      await client.goOn(200);
      await lake.change(right);
      const wholeS = await lake.waitFor('the cluster to be whole', isWhole);
      context.diagnostic(`reported after ${reportedS} s, whole ${wholeS} s after it was taken back`);
      assert.deepEqual([...client.said('failed'), ...client.said('wrong')], []);
    });
  }

  test('a namespace whose security level forbids storage pods', async (context) => {
    const level = (value: string): Promise<string> =>
      lake.kubectl('label', '--overwrite', 'namespace', 'openlake', `pod-security.kubernetes.io/enforce=${value}`);
    await level('baseline');
    const [pod = ''] = (await lake.kubectl('get', 'pods', '-l', 'app.kubernetes.io/name=openlake', '-o', 'name')).split('\n');
    await lake.kubectl('delete', '--wait=false', pod);
    const reportedS = await lake.waitFor('the cause', says(/violates PodSecurity/));
    await client.goOn(200);
    await level('privileged');
    const wholeS = await lake.waitFor('the cluster to be whole', isWhole);
    context.diagnostic(`reported after ${reportedS} s, whole ${wholeS} s after the level was set`);
    assert.deepEqual([...client.said('failed'), ...client.said('wrong')], []);
  });
});
