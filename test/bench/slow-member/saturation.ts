/** What the handling of slow members costs a sound cluster that is saturated: hedged reads, and members that are named wrongly. */
import { textTable } from '../../../node/text/table.ts';
import { openlake } from '../../cluster/cluster.ts';
import type { BenchReport } from '../../cluster/steady-load.ts';
import { BUCKET, NODE_IDS, type SlowCluster } from '../../faults/slow-cluster.ts';
import { cancellation } from '../processes.ts';
import { followStatus, titlesOf } from './status-history.ts';

/** Longer than the nodes need to name a member. */
const DURATION = '10s';
const SMALL = '--prefix small/ --size 4KiB --objects 512 --concurrency 64';
const LARGE = '--prefix large/ --size 12MiB --objects 32 --concurrency 32';

/** `hedgePercent` is the goal. */
const LOADS = [
  { name: 'GET 4 KiB', words: `get --prepared ${SMALL}`, hedgePercent: 5 },
  { name: 'range 4 KiB', words: 'range --prepared --prefix large/ --size 12MiB --objects 32 --concurrency 64', hedgePercent: 0.5 },
  { name: 'GET 12 MiB', words: `get --prepared ${LARGE}`, hedgePercent: 5 },
  { name: 'PUT 12 MiB', words: 'put --prefix written/ --size 12MiB --objects 32 --concurrency 16', hedgePercent: undefined },
];
const ROUTES = { 'all nodes': NODE_IDS, 'one node': [1] };

async function bench(cluster: SlowCluster, ids: readonly number[], words: string): Promise<BenchReport> {
  cancellation.signal.throwIfAborted();
  const endpoints = ids.flatMap((id) => ['--endpoint', cluster.member(id).endpoint]);
  const all = `bench ${words} --bucket ${BUCKET} --payload unsigned --seed 1 --keep --json`.split(' ');
  const { code, stdout, stderr } = await openlake([...all, ...endpoints], cluster.member(0).env);
  if (stdout === '') throw new Error(`openlake bench ${words} exited with ${code}: ${stderr}`);
  return JSON.parse(stdout) as BenchReport;
}

/** Prints the report, and returns whether all requests succeeded. */
export async function runSaturation(cluster: SlowCluster): Promise<boolean> {
  const failures: string[] = [];
  for (const objects of [SMALL, LARGE]) failures.push(...(await bench(cluster, NODE_IDS, `prepare ${objects}`)).failures);
  await using history = followStatus(cluster);
  const counters = (): Promise<[number, number]> =>
    Promise.all([cluster.metric('openlake_hedged_reads_total', NODE_IDS), cluster.metric('openlake_slot_calls_total', NODE_IDS, '"read"')]);
  const rows = [['load', 'through', 'requests', 'failed', 'hedges', 'per request', 'per drive read', 'goal', 'named']];
  for (const [route, ids] of Object.entries(ROUTES)) {
    for (const { name, words, hedgePercent } of LOADS) {
      const [before, firstChange] = [await counters(), Math.max(0, history.changes.length - 1)];
      const report = await bench(cluster, ids, `${words} --duration ${DURATION}`);
      const after = await counters();
      const [hedges, reads] = [after[0] - before[0], after[1] - before[1]];
      const requests = report.operations.reduce((sum, { count }) => sum + count, 0);
      const percent = (total: number): string => `${((100 * hedges) / total).toFixed(2)} %`;
      const shares =
        hedgePercent === undefined
          ? ['', '', '']
          : [percent(requests), percent(reads), `${hedgePercent} % ${100 * hedges <= hedgePercent * reads ? 'met' : 'MISSED'}`];
      const named = titlesOf(history.changes.slice(firstChange).flatMap((change) => change.named));
      rows.push([name, route, ...[requests, report.errors, hedges].map(String), ...shares, named || 'none']);
      failures.push(...report.failures);
    }
  }
  console.log([textTable(rows), ...failures.slice(0, 10)].join('\n'));
  return failures.length === 0;
}
