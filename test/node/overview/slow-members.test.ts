/** How the console and `openlake status` on hosts show a slow member. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { pause } from '../../../node/engine/clock.ts';
import { assess, type Observed } from '../../../node/overview/assess.ts';
import { observeHosts } from '../../../node/overview/observe-hosts.ts';
import type { Report } from '../../../node/overview/report.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { sampleSlowMember } from '../sample-slow-member.ts';
import { healthyCluster, healthyReport, withMember, withNodeDown, withReport } from './observations.ts';

const eight = healthyCluster(8, 2, { data: 12, parity: 4 });
const listing = (...slowMembers: NonNullable<Report['slowMembers']>): Observed => withReport(eight, 0, { slowMembers });
const titles = (cluster: Observed): string[] => assess(cluster).problems.map(({ title }) => title);

test('one report of a slow node degrades its set, and names it with the evidence', () => {
  const { state, summary, tolerance, problems, nodes } = assess(listing(sampleSlowMember(3, 'Node')));
  assert.deepEqual([state, summary], ['Degraded', 'Reads and writes work, and avoid 2 slow drives.']);
  assert.deepEqual(tolerance, { writes: { nodes: 1, drives: 2 }, reads: { nodes: 1, drives: 2 } });
  assert.deepEqual(
    problems.map(({ severity, title, nodes: ids }) => [severity, title, ids]),
    [['warning', 'gpu-004 is slow', [3]]],
  );
  assert.match(
    problems[0]?.cause ?? '',
    /^Slow for 1m15s: a probe took 640 ms where other drives took 2 ms, measured by gpu-002 and gpu-003\./,
  );
  assert.deepEqual([nodes[3]?.state, nodes[3]?.reason], ['Degraded', 'the node is slow']);
});

test('writes are not said to avoid more slow drives than the write quorum can spare', () => {
  const { summary } = assess(listing(sampleSlowMember(3, 'Node'), sampleSlowMember(4, 'Node')));
  assert.match(summary, /^Reads and writes work, but writes wait for 4 slow drives\./);
});

test('each cause has its own title and next step, and a slow drive leaves the others of its node healthy', () => {
  const { problems, nodes } = assess(
    listing(sampleSlowMember(3, 'Node'), sampleSlowMember(4, 'Link'), sampleSlowMember(5, 'Drive', { drive: 1 })),
  );
  assert.deepEqual(
    problems.map(({ title, nextStep }) => [title, /CPUs|switch port|SMART/.exec(nextStep)?.[0]]),
    [
      ['gpu-004 is slow', 'CPUs'],
      ['gpu-005 has a slow network link', 'switch port'],
      ['Drive 1 of gpu-006 is slow', 'SMART'],
    ],
  );
  assert.deepEqual(
    nodes[5]?.drives.map(({ state }) => state),
    ['Healthy', 'Suspect'],
  );
  assert.deepEqual(titles(listing(sampleSlowMember(5, 'Drive'), sampleSlowMember(5, 'Drive', { drive: 1 }))), ['2 drives are slow']);
});

test('a slow node whose admin port times out has no second problem, unless only a drive is slow', () => {
  const silent = { failure: 'silent', isCurrent: false } as const;
  assert.deepEqual(titles(withMember(listing(sampleSlowMember(3, 'Link')), 3, silent)), ['gpu-004 has a slow network link']);
  assert.ok(titles(withMember(listing(sampleSlowMember(3, 'Drive')), 3, silent)).includes('gpu-004 reports no details'));
});

test('a node that is down is not slow, and an outdated report names nobody', () => {
  assert.deepEqual(titles(withNodeDown(listing(sampleSlowMember(3, 'Node')), 3)), ['gpu-004 is unreachable']);
  assert.deepEqual(titles(withNodeDown(listing(sampleSlowMember(3, 'Node')), 0)), ['gpu-001 is unreachable']);
});

test('a slow link stays named while its pings are lost', () => {
  assert.ok(titles(withNodeDown(listing(sampleSlowMember(3, 'Link')), 3)).includes('gpu-004 has a slow network link'));
});

test('the command for hosts does not wait out a slow host, and does not take it for one that is down', async () => {
  const observing = observeHosts(
    sampleConfig().nodes,
    async ({ id }, signal) => {
      if (id === 3) await once(signal, 'abort');
      if (id >= 2) return { status: 0, text: 'no response' };
      return { status: 200, text: JSON.stringify({ ...healthyReport(id, 1), slowMembers: [sampleSlowMember(3, 'Node')] }) };
    },
    3_600_000,
  );
  // In place of the socket, which keeps the process alive until the request is given up.
  const [observed] = await Promise.all([observing, pause(1_100)]);
  assert.deepEqual(
    observed.map(({ linkFailure }) => linkFailure),
    [undefined, undefined, 'no response', undefined],
  );
});
