/** The reports that the admin API and the console assess are not outdated. */
import assert from 'node:assert/strict';
import http from 'node:http';
import { test } from 'node:test';
import { Collector } from '../../../node/overview/collector.ts';
import type { Report } from '../../../node/overview/report.ts';
import { waitUntil } from '../../support/wait.ts';
import { listen } from '../listen.ts';
import { healthyReport } from './observations.ts';

/** A collector, and the admin port of its only peer, which closes connections while `report` returns nothing. */
async function collectorOf(report: () => Report | undefined, stack: AsyncDisposableStack) {
  const server = stack.use(http.createServer((_, response) => (report() ? response.end(JSON.stringify(report())) : response.destroy())));
  const peer = { id: 1, address: '127.0.0.1', peer_port: 0, s3_port: 0, admin_port: await listen(server) };
  const collector = new Collector(() => ({ nodes: [peer], node: { id: 0 }, secrets: { peer_secrets: [], admin_token: 'token' } }));
  stack.defer(() => collector.close());
  return async () => {
    await collector.collect();
    return collector.collected(peer);
  };
}

test('the report of a node is not current once the node has been silent', async () => {
  await using stack = new AsyncDisposableStack();
  let report: Report | undefined = healthyReport(1, 1);
  const collect = await collectorOf(() => report, stack);
  await waitUntil('the first report', async () => (await collect()).isCurrent);
  report = undefined;
  await waitUntil('the silence', async () => (await collect()).failure === 'silent');
  assert.equal((await collect()).isCurrent, false);
  report = { ...healthyReport(1, 1), run: 'second' };
  const back = await waitUntil('a current report', async () => [await collect()].find(({ isCurrent }) => isCurrent));
  assert.equal(back.report?.run, 'second');
});

test('a caller that joins a round waits for its reports too', async () => {
  await using stack = new AsyncDisposableStack();
  const collect = await collectorOf(() => healthyReport(1, 1), stack);
  const [first, second] = await Promise.all([collect(), collect()]);
  assert.equal(second.isCurrent, first.isCurrent);
});
