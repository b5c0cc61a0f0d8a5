/**
 * Bounds the work of one request on four nodes (2 + 2) for each cell of the benchmark's main table. It counts events, never time.
 *
 * Pings, hedged reads and background tasks only add events, so the cheapest of many short rounds shows the cost of the requests themselves.
 * When a change lowers a count, lower its limit too. The test prints the counts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fourNodes } from './four-nodes.ts';
import { rawClient } from './signed-request.ts';
import { awsSettings } from './users-page.ts';

const SERIES = {
  allocations: /^openlake_allocations_total (\d+)$/gm,
  systemCalls: /^openlake_io_uring_enters_total (\d+)$/gm,
  submissions: /^openlake_io_submissions_total (\d+)$/gm,
  driveOperations: /^openlake_drive_operations_total\{.*kind="(?:reads|writes|flushes)".*\} (\d+)$/gm,
};
type Counts = Record<keyof typeof SERIES, number>;
const NAMES = Object.keys(SERIES) as (keyof Counts)[];
const countsOf = (count: (name: keyof Counts) => number) => Object.fromEntries(NAMES.map((name) => [name, count(name)])) as Counts;

const KIB = 1024;
const SCRAPES = 16;
const WRITES = { method: 'PUT', rounds: 5, repeats: 30 };
const READS = { method: 'GET', rounds: 5, repeats: 40 };
/** The number of receives of a large body depends on how its bytes arrive, so those limits have more room. */
const LARGE = { bytes: 16_384 * KIB, rounds: 4, repeats: 1 };
/** The limits are for one request, summed over all nodes. Those of system calls need Linux 6.1, which has write-behind. */
const CELLS = [
  { ...WRITES, bytes: 4 * KIB, limits: { allocations: 135, systemCalls: 18, submissions: 32, driveOperations: 5 } },
  { ...READS, bytes: 4 * KIB, limits: { allocations: 46, systemCalls: 5, submissions: 7, driveOperations: 0 } },
  { ...WRITES, bytes: 128 * KIB, limits: { allocations: 135, systemCalls: 26, submissions: 38, driveOperations: 6 } },
  { ...READS, bytes: 128 * KIB, limits: { allocations: 52, systemCalls: 10, submissions: 10, driveOperations: 0 } },
  { method: 'PUT', ...LARGE, limits: { allocations: 3600, systemCalls: 800, submissions: 900, driveOperations: 100 } },
  { method: 'GET', ...LARGE, limits: { allocations: 1700, systemCalls: 350, submissions: 380, driveOperations: 50 } },
];

test('requests stay within their budgets of allocations, system calls and submissions', async (context) => {
  await using cluster = await fourNodes();
  using stack = new DisposableStack();
  const clients = cluster.configs.map((config) => stack.use(rawClient({ ...cluster.envOf(cluster.root), ...awsSettings(config) })));
  assert.equal((await clients[0]?.send('PUT', '/costs'))?.status, 200);

  const scrape = async (): Promise<Counts> => {
    const texts = await Promise.all(cluster.configs.map(async ({ listen }) => (await fetch(`http://${listen.admin}/metrics`)).text()));
    return countsOf((name) => [...texts.join('\n').matchAll(SERIES[name])].reduce((sum, [, value]) => sum + Number(value), 0));
  };
  const cheapest = async (rounds: number, work: () => Promise<void>): Promise<Counts> => {
    let [least, before] = [countsOf(() => Number.POSITIVE_INFINITY), await scrape()];
    for (let round = 0; round < rounds; round++) {
      await work();
      const [was, best, after] = [before, least, await scrape()];
      [least, before] = [countsOf((name) => Math.min(best[name], after[name] - was[name])), after];
    }
    return least;
  };
  // Some allocations of a scrape appear only in the next one, depending on the order of the cores. The minimum would be far too low.
  const meanScrape = async (): Promise<Counts> => {
    const before = await scrape();
    for (let count = 1; count < SCRAPES; count++) await scrape();
    const after = await scrape();
    return countsOf((name) => (after[name] - before[name]) / SCRAPES);
  };

  for (const { method, bytes, rounds, repeats, limits } of CELLS) {
    await context.test(`${method} of ${bytes / KIB} KiB`, async (cell) => {
      const body = Buffer.alloc(bytes, 'cost');
      // Requests go through each node in turn, because the cost depends on which shard the node holds.
      const senders = Array.from({ length: repeats }, () => [...clients.entries()]).flat();
      const ofRound = await cheapest(rounds, async () => {
        for (const [index, client] of senders) {
          const reply = await client.send(method, `/costs/${bytes}-${index}`, method === 'PUT' ? { body } : {});
          assert.equal(reply.status, 200, reply.code);
          assert.ok(method === 'PUT' || reply.body.equals(body));
        }
      });
      const ofScraping = await meanScrape();
      const counts = countsOf((name) => Math.round((ofRound[name] - ofScraping[name]) / senders.length));
      cell.diagnostic(JSON.stringify(counts));
      assert.ok(counts.allocations > 0 && counts.submissions > 0, 'the metrics count');
      const exceeded = NAMES.filter((name) => counts[name] > limits[name]);
      assert.deepEqual(
        exceeded.map((name) => `${name}: ${counts[name]}, limit ${limits[name]}`),
        [],
      );
    });
  }
});
