/**
 * The effect of a suspended node on reads: its connections stay open but unresponsive. GETs are measured with all nodes healthy, and again
 * from the moment when the node with the first data shard of every object is suspended.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OperationFigures } from '../cluster/steady-load.ts';
import { waitUntil } from '../support/wait.ts';
import { bench, figuresOf, totalsOf } from './bench-load.ts';
import { startFaultCluster } from './fault-cluster.ts';

const duration = `${process.env['OPENLAKE_STOP_SECONDS'] ?? 6}s`;

const milliseconds = ({ count, p50Us, p99Us, maxUs }: OperationFigures): string =>
  `${count} GETs, p50 ${(p50Us / 1000).toFixed(1)} ms, p99 ${(p99Us / 1000).toFixed(1)} ms, slowest ${(maxUs / 1000).toFixed(0)} ms`;

test('a stopped node costs a GET a hedge, not a timeout', async (context) => {
  await using on = await startFaultCluster({ data: 2, parity: 2 });
  // Slot 0 of the only set, so one of the two data shards of everything.
  const [stopped, ...others] = on.names.keys();
  const total = async (name: string): Promise<number> => {
    const { nodes } = await on.status();
    const pages = await Promise.all(others.map(async (node) => (await fetch(`${nodes[node]?.endpoints.admin}/metrics`)).text()));
    const series = pages.join('\n').matchAll(new RegExp(`^openlake_${name}_total\\S* (\\d+)$`, 'gm'));
    return [...series].reduce((sum, [, value]) => sum + Number(value), 0);
  };
  for (const size of ['4096', '1MiB']) {
    const same = ['--size', size, '--concurrency', '4', '--objects', '48', '--prefix', `${size}/`, '--seed', '1', '--keep'];
    await bench(on, { words: ['prepare', ...same] });
    const measure = (): ReturnType<typeof bench> =>
      bench(on, { words: ['get', '--prepared', '--verify', ...same, '--duration', duration], nodes: others });
    await measure();
    const healthy = await measure();
    const [hedgedBefore, requestsBefore] = [await total('hedged_reads'), await total('s3_requests')];
    const load = measure();
    // Reads that start after the link to the stopped node is down are not hedged.
    await waitUntil('the load to start', async () => (await total('s3_requests')) > requestsBefore + 100);
    on.signal(stopped as number, 'SIGSTOP');
    const without = await load.finally(() => on.signal(stopped as number, 'SIGCONT'));
    await on.waitHealthy();
    for (const report of [healthy, without]) assert.equal(report.violations + totalsOf(report).errors, 0, report.failures.join('\n'));
    const [well, degraded] = [figuresOf(healthy, 'get'), figuresOf(without, 'get')];
    context.diagnostic(`${size}, all nodes: ${milliseconds(well)}`);
    context.diagnostic(`${size}, one stopped: ${milliseconds(degraded)}`);
    assert.ok((await total('hedged_reads')) > hedgedBefore, 'no read was hedged');
  }
});
