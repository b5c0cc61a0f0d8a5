/** The load of users and buckets, from a node's samples to the status of the cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { withVisibleLoad } from '../../../node/cluster-api/visible-load.ts';
import type { RawLoad } from '../../../node/engine/addon.ts';
import { assess } from '../../../node/overview/assess.ts';
import { type Counts, MEASURES, NO_COUNTS } from '../../../node/overview/load/counts.ts';
import { MAX_SHOWN, mergeLoad } from '../../../node/overview/load/merge.ts';
import { NodeLoad } from '../../../node/overview/load/node-load.ts';
import { MAX_REPORTED } from '../../../node/overview/load/select.ts';
import type { LoadReport } from '../../../node/overview/report.ts';
import { sum } from '../../../node/overview/traffic.ts';
import { loadLines } from '../../../node/text/load-summary.ts';
import { healthyCluster, withNodeDown, withReport } from './observations.ts';

const FOUR = healthyCluster(4, 1, { data: 2, parity: 2 });

const user = (name: string, counts: Partial<RawLoad>): RawLoad => ({ kind: 'user', name: `user ${name}`, ...NO_COUNTS, ...counts });
const many = <Item>(length: number, make: (index: number) => Item): Item[] => Array.from({ length }, (_, index) => make(index));

/** The report of a node that had these loads in one second. */
function reportOf(loads: readonly RawLoad[], id = 0): LoadReport {
  const node = new NodeLoad(() => ({ node: { id } }));
  node.add([], 0);
  node.add(loads, 1000);
  return node.report();
}

test('a load shows after one sample, has its full rate after the period, and vanishes a period after its end', () => {
  const node = new NodeLoad(() => ({ node: { id: 0 } }));
  const rates = many(20, (step) => {
    // Timers are a little late or early.
    node.add(step >= 6 && step < 12 ? [user('alice', { requests: 200 })] : [], step * 2000 + (step % 2) * 3);
    return Math.round(mergeLoad([node.report()]).users[0]?.requestsPerSecond ?? 0);
  });
  assert.deepEqual(rates.slice(5, 18), [0, 20, 40, 60, 80, 100, 100, 80, 60, 40, 20, 0, 0]);
});

test('the latest rate limit is shown, and one that was removed is not', () => {
  const node = new NodeLoad(() => ({ node: { id: 0 } }));
  const limits = [undefined, 50, 5, undefined].map((requestsPerSecondLimit, step) => {
    node.add([user('alice', { requests: 10, requestsPerSecondLimit })], step * 2000);
    return mergeLoad([node.report()]).users[0]?.requestsPerSecondLimit;
  });
  assert.deepEqual(limits, [undefined, 50, 5, undefined]);
});

test('a lister, a checkpoint and a refused user lead the list among thousands', () => {
  const crowd = many(3000, (index) => user(`crowd-${index}`, { requests: 20, readBytes: 1e6 }));
  const loads = [
    user('lister', { requests: 25 }),
    user('saver', { requests: 1, writeBytes: 2e6 }),
    user('limited', { requests: 3, refusals: 2 }),
  ];
  const { users } = mergeLoad([reportOf([...crowd, ...loads])]);
  assert.deepEqual(
    users.slice(0, 3).map(({ name }) => name),
    ['lister', 'saver', 'limited'],
  );
  assert.deepEqual(
    new Set(users.slice(3).map(({ requestsPerSecond }) => requestsPerSecond)),
    new Set([20]),
    'sampled users look no busier',
  );
});

test('while the nodes report all users, the rates are exact and the first three by each measure are shown', async () => {
  const counts = fc.record<Counts>({
    requests: fc.integer({ min: 1, max: 999 }),
    readBytes: fc.nat(),
    writeBytes: fc.nat(),
    refusals: fc.nat(9),
  });
  const node = fc.uniqueArray(fc.tuple(fc.nat(40), counts), { selector: ([name]) => name, maxLength: MAX_REPORTED, size: 'max' });
  await fc.assert(
    fc.property(fc.array(node, { minLength: 1 }), (nodes) => {
      const loads = nodes.map((own) => own.map(([name, some]) => user(String(name), some)));
      const { users } = mergeLoad(loads.map((own, id) => reportOf(own, id)));
      const byName = Map.groupBy(loads.flat(), ({ name }) => name);
      const shown = users.map(({ name }) => byName.get(`user ${name}`) ?? []);
      assert.equal(users.length, Math.min(MAX_SHOWN, byName.size));
      assert.deepEqual(
        users.map((one) => [
          one.requestsPerSecond,
          one.readBytesPerSecond + one.writeBytesPerSecond,
          one.refusalsPerSecond,
          one.isEstimate,
        ]),
        shown.map((parts) => [...MEASURES.map((of) => sum(parts, of)), undefined]),
      );
      for (const of of MEASURES) {
        const firstThree = (all: readonly RawLoad[][]): number[] =>
          all
            .map((parts) => sum(parts, of))
            .toSorted((left, right) => right - left)
            .slice(0, 3);
        assert.deepEqual(firstThree(shown), firstThree([...byName.values()]));
      }
    }),
  );
});

test('a user who is the least busy on every node, and the busiest of the cluster, is found', async () => {
  const scenario = fc.tuple(
    fc.constantFrom(16, 64, 256),
    fc.integer({ min: 40, max: 80 }),
    fc.nat(),
    fc.constantFrom('requests', 'readBytes'),
  );
  await fc.assert(
    fc.property(scenario, ([nodes, locals, salt, measure]) => {
      const loadsOf = (id: number): RawLoad[] => [
        ...many(locals, (index) => user(`local-${salt}-${id}-${index}`, { [measure]: 150 })),
        user(`spread-${salt}`, { [measure]: 100 }),
      ];
      const [first] = mergeLoad(many(nodes, (id) => reportOf(loadsOf(id), id))).users;
      assert.deepEqual([first?.name, first?.isEstimate], [`spread-${salt}`, true]);
      const ratio = ((first?.requestsPerSecond ?? 0) + (first?.readBytesPerSecond ?? 0)) / (100 * nodes);
      assert.ok(Math.abs(ratio - 1) < 4 / Math.sqrt(nodes), `the estimate is ${ratio} of the load`);
    }),
    { numRuns: 12 },
  );
});

test('a report has a few KiB however many users and buckets are active', () => {
  const counts = { requests: 123_456, readBytes: 123e9, writeBytes: 123e9 };
  const loads = many(5000, (index): RawLoad[] => [
    user(`team-${index}.trainer`, counts),
    { ...user('', counts), kind: 'bucket', name: `b-${index}` },
  ]);
  assert.ok(JSON.stringify(reportOf(loads.flat())).length < 9 * 1024);
});

test('nodes that are down or older count as missing, and their last report is ignored', () => {
  const load = reportOf([user('alice', { requests: 10 })]);
  const reporting = [0, 1, 2].reduce((cluster, id) => withReport(cluster, id, { load }), FOUR);
  const merged = assess(withNodeDown(reporting, 2)).load;
  assert.deepEqual([merged.missingNodes, merged.users[0]?.requestsPerSecond], [2, 20]);
  assert.match(loadLines(merged)[1] ?? '', /not counted: 2 nodes/);
});

test('refusals are no problem of the cluster', () => {
  const load = reportOf([user('alice', { requests: 1000, refusals: 999, requestsPerSecondLimit: 1 })]);
  assert.deepEqual({ ...assess(withReport(FOUR, 0, { load })), load: undefined }, { ...assess(FOUR), load: undefined });
});

test('an idle cluster prints nothing, even if a request arrives now and then', () => {
  assert.deepEqual(loadLines(mergeLoad([{ ...reportOf([user('operator', { requests: 3 })]), seconds: 10 }])), []);
});

test('the text has rates and limits, and no control characters', () => {
  const lister = { requests: 1500, refusals: 1400, requestsPerSecondLimit: 100 };
  const loads = [user('a\u001b[2J', lister), user('', { name: 'role ci', requests: 2, writeBytes: 2 ** 30 })];
  assert.deepEqual(loadLines(mergeLoad([reportOf([...loads, user('', { kind: 'bucket', name: 'crawl', requests: 100 })])])), [
    '',
    'Busiest users and buckets, last 10 seconds:',
    '  USER        REQUESTS/S  READ/S  WRITE/S  REFUSALS/S  RATE LIMIT',
    '  a\\u001b[2J  1,500       -       -        1,400       100 requests/s',
    '  role/ci     2           -       1.0 GiB  -           -',
    '  BUCKET      REQUESTS/S  READ/S  WRITE/S  REFUSALS/S  RATE LIMIT',
    '  crawl       100         -       -        -           -',
  ]);
});

test('users and roles are named only to those who may list them', () => {
  const load = reportOf(['user alice', 'role ci', 'root', 'anonymous'].map((name, index) => user('', { name, requests: 9 - index })));
  const status = assess(withReport(FOUR, 0, { load }));
  const seenWith = (...actions: readonly string[]): string => {
    const visible = withVisibleLoad(status, (action) => actions.includes(action)).load;
    return `${visible?.users.map(({ kind, name }) => name || kind).join(' ')}${visible?.hasHiddenUsers ? ' and more' : ''}`;
  };
  assert.equal(seenWith(), 'root anonymous and more');
  assert.equal(seenWith('iam:ListUsers'), 'alice root anonymous and more');
  assert.equal(seenWith('iam:ListRoles'), 'ci root anonymous and more');
  assert.equal(seenWith('iam:ListUsers', 'iam:ListRoles'), 'alice ci root anonymous');
});
