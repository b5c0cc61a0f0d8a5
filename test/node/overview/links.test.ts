/** The problems of linked buckets in the cluster's status. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { viewLinks } from '../../../node/admin/links.ts';
import type { Problem } from '../../../node/cluster-api/contract.ts';
import type { LinkStatus, NodeLink } from '../../../node/engine/addon.ts';
import { assess } from '../../../node/overview/assess.ts';
import { linkStatus } from '../s3/memory-primitives.ts';
import { healthyCluster, withNodeDown, withReport } from './observations.ts';

const FOUR = healthyCluster(4, 1, { data: 2, parity: 2 });
const counters = {} as NodeLink['counters'];

function led(bucket: string, state: LinkStatus['state'], lagSeconds: number, more: Partial<LinkStatus> = {}): NodeLink {
  const stuck = { reason: 'private-key was rejected', stuckCount: 1, stuckKeys: [{ key: 'private-key', reason: 'rejected' }] };
  return { bucket, counters, status: linkStatus({ state, lagSeconds, linkedMs: FOUR.nowMs, ...stuck, ...more }) };
}

/** One argument for each node. */
function problemsOf(...nodes: readonly (readonly NodeLink[])[]): readonly Problem[] {
  const observed = nodes.reduce((cluster, linkedBuckets, id) => withReport(cluster, id, { links: viewLinks({ linkedBuckets }) }), FOUR);
  return assess(observed).problems;
}

test('links that keep up, and nodes that do not lead, report no problem', () => {
  assert.deepEqual(
    problemsOf([led('a', 'Synced', 0), led('b', 'Syncing', 900)], [{ bucket: 'a', counters }, led('c', 'Importing', 0)]),
    [],
  );
});

test('each link has one problem, which names no key', () => {
  const states = ['Syncing', 'Unavailable', 'Stuck', 'Suspended', 'Denied'] as const;
  const problems = problemsOf(states.map((state) => led(state.toLowerCase(), state, 3700)));
  assert.deepEqual(
    problems.map(({ title }) => title),
    [
      'Bucket denied is denied access to its remote',
      'Bucket suspended has a suspended link',
      'Bucket stuck has keys that cannot be uploaded',
      'Bucket unavailable cannot reach its remote',
      'Bucket syncing lags behind its remote',
    ],
  );
  assert.match(problems[4]?.cause ?? '', /of the last 1h1m may be only in this cluster/);
  assert.doesNotMatch(JSON.stringify(problems), /private-key/);
});

test('differences, a held import, unreadable keys and an overdue verification are problems in any state', () => {
  const twoDaysAgo = FOUR.nowMs - 2 * 86_400_000;
  const problems = problemsOf([
    led('held', 'Diverged', 0),
    led('lost', 'Syncing', 0, { differenceCount: 2, differentKeys: [{ key: 'private-key', reason: '' }] }),
    led('archived', 'Degraded', 0, { unreadableCount: 1 }),
    led('old', 'Synced', 0, { linkedMs: twoDaysAgo }),
    led('verified', 'Synced', 0, { linkedMs: twoDaysAgo, verifiedMs: FOUR.nowMs }),
    led('view', 'Synced', 0, { linkedMs: twoDaysAgo, uploads: false }),
  ]);
  assert.deepEqual(
    problems.map(({ title, command }) => [title, command]),
    [
      ['2 buckets differ from their remotes', 'openlake remote verify held'],
      ['Bucket archived has keys that cannot be read from its remote', 'openlake remote status archived'],
      ['Bucket old has not been verified for over a day', 'openlake remote verify old'],
    ],
  );
  assert.doesNotMatch(JSON.stringify(problems), /private-key/);
});

test('a link that two leaders report counts once, and the command names the largest lag', () => {
  const [problem, ...others] = problemsOf([led('a', 'Syncing', 1000), led('b', 'Syncing', 2000)], [led('a', 'Syncing', 1010)]);
  assert.deepEqual([problem?.title, problem?.command, others], ['2 buckets lag behind their remotes', 'openlake remote status b', []]);
});

test('the last report of a leader that is down is not used', () => {
  const cluster = withNodeDown(withReport(FOUR, 3, { links: viewLinks({ linkedBuckets: [led('a', 'Denied', 0)] }) }), 3);
  assert.ok(assess(cluster).problems.every(({ title }) => !title.startsWith('Bucket')));
});
