/**
 * `npm run bench:heal [-- --folder-mib 512] [--objects 20000] [--seconds 3] [--rounds 1] [--addon FILE] [--json]`: four storage nodes with
 * one drive each, 2 + 2.
 * Measures the cost of a GET with one node down and with all nodes up, and the backfill rate of a replacement drive: for large objects
 * relative to the disk's write throughput (fio), and for small ones in objects per second. With `--addon`, each round also runs
 * another build of native/openlake.node, and the medians of the rates are compared.
 */
import { execFileSync } from 'node:child_process';
import { accessSync, constants, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { HealView } from '../../node/admin/schemas.ts';
import { dataPlaneFile } from '../../node/runtime/installation.ts';
import { dataPaths } from '../../operator/local/directory/paths.ts';
import { readSecrets } from '../../operator/local/directory/secrets.ts';
import { startCluster, type TestCluster } from '../cluster/cluster.ts';
import type { Load } from './loads.ts';
import { type Figures, measure, prepare, type Store } from './measure.ts';

const { values } = parseArgs({
  options: {
    'folder-mib': { type: 'string', default: '512' },
    objects: { type: 'string', default: '20000' },
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '1' },
    addon: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});
const seconds = Number(values.seconds);
const rounds = Number(values.rounds);
if (!Number.isInteger(rounds) || rounds < 1) throw new Error(`--rounds is '${values.rounds}': expected a positive integer`);
try {
  if (values.addon !== undefined) accessSync(values.addon, constants.R_OK);
} catch (error) {
  throw new Error(`--addon is '${values.addon}': expected a readable file`, { cause: error });
}

/** A data plane to measure. */
type Build = { readonly name: string; readonly file: string };
const own: Build = { name: 'this build', file: dataPlaneFile() };
const other: Build | undefined = values.addon === undefined ? undefined : { name: 'other build', file: resolve(values.addon) };
const LARGE_MIB = 16;
/** Of 2 + 2 a drive holds half. */
const largeObjects = Math.ceil((Number(values['folder-mib']) * 2) / LARGE_MIB);
/** The only set has its slots in the order of the nodes: this one holds a data shard of every object, which a GET asks for first. */
const LOST = 1;
const LOOK_EVERY_MS = 50;
const START_TIMEOUT_MS = 120_000;

function loadOf(work: string, concurrency: number, objects: number, size: string, unitsEach: number): Load {
  const words = ['--prefix', `${size}/`, '--concurrency', String(concurrency), '--objects', String(objects), '--size', size];
  return { work, operation: 'get', words, prepared: true, unit: unitsEach === 1 ? 'request' : 'MiB', unitsEach };
}
const small = loadOf('4 KiB GET, c=64', 64, Number(values.objects), '4KiB', 1);
const large = loadOf(`${LARGE_MIB} MiB GET, c=4, per MiB`, 4, largeObjects, `${LARGE_MIB}MiB`, LARGE_MIB);

/** What one load showed. */
type Result = {
  readonly build: string;
  readonly work: string;
  readonly unit: string;
  readonly healthy: Figures;
  readonly oneLost: Figures;
  /** Of the drive that was filled. */
  readonly filled: { readonly objects: number; readonly bytes: number; readonly seconds: number };
};

function writtenMibPerSecond(): number {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-disk-'));
  try {
    const job = `--name=floor --directory=${folder} --size=1g --rw=write --bs=1m --ioengine=io_uring --iodepth=8 --direct=1`;
    const output = execFileSync('fio', [...job.split(' '), '--end_fsync=1', '--output-format=json'], { encoding: 'utf8' });
    const report = JSON.parse(output.slice(output.indexOf('{'))) as { jobs: { write: { bw_bytes: number } }[] };
    return (report.jobs[0]?.write.bw_bytes ?? Number.NaN) / 2 ** 20;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The nodes that run, as a store. */
async function storeOf(cluster: TestCluster, name: string): Promise<Store> {
  const running = (await cluster.status()).nodes.filter((node) => node.ready && node.pid !== null);
  return {
    name,
    endpoints: running.map((node) => node.endpoints.s3),
    env: cluster.env,
    pids: running.map((node) => node.pid as number),
  };
}

/**
 * Waits until the drive of a starting node is whole: what was written to it, and in which time. The time runs from the last poll that saw
 * nothing written to the first that saw everything.
 */
async function watchHealing(cluster: TestCluster, admin: string): Promise<Result['filled']> {
  const token = readSecrets(dataPaths(cluster.dataFolder))?.adminToken ?? '';
  const watchedMs = performance.now();
  let [startedMs, endedMs, objects, bytes] = [watchedMs, 0, 0, 0];
  for (;;) {
    const askedMs = performance.now();
    // The node does not listen at first.
    const reply = await fetch(`${admin}/v1/heal`, { headers: { authorization: `Bearer ${token}` } }).catch(() => undefined);
    const view = reply?.ok ? ((await reply.json()) as HealView) : undefined;
    const drive = view?.drives[0];
    if (drive !== undefined && drive.objectsTotal > objects) {
      [objects, bytes, endedMs] = [drive.objectsTotal, drive.bytesTotal, performance.now()];
    }
    if (objects === 0) startedMs = askedMs;
    if (objects === 0 && askedMs - watchedMs > START_TIMEOUT_MS) throw new Error(`the node at ${admin} has not started to heal`);
    if (view?.fullyRedundant && objects > 0) return { objects, bytes, seconds: (endedMs - startedMs) / 1000 };
    await new Promise((done) => setTimeout(done, LOOK_EVERY_MS));
  }
}

/** The nodes inherit their data plane from the supervisor. The load generator stays that of this build. */
async function startClusterOf(build: Build): Promise<TestCluster> {
  process.env['OPENLAKE_DATA_PLANE'] = build.file;
  try {
    return await startCluster(join(import.meta.dirname, 'four-nodes.yaml'));
  } finally {
    process.env['OPENLAKE_DATA_PLANE'] = own.file;
  }
}

async function measureLoad(load: Load, build: Build): Promise<Result> {
  await using cluster = await startClusterOf(build);
  const { nodes } = await cluster.waitHealthy();
  const lost = nodes[LOST];
  if (lost === undefined) throw new Error(`the cluster has ${nodes.length} nodes`);
  const all = await storeOf(cluster, 'all nodes');
  await prepare(all, load);
  const healthy = await measure(all, load, seconds);
  await cluster.stopNode(lost.name);
  const oneLost = await measure(await storeOf(cluster, 'one node lost'), load, seconds);
  const drive = join(cluster.dataFolder, lost.name, 'drives/d0');
  rmSync(drive, { recursive: true });
  mkdirSync(drive);
  const [filled] = await Promise.all([watchHealing(cluster, lost.endpoints.admin), cluster.startNode(lost.name)]);
  return { build: build.name, work: load.work, unit: load.unit, healthy, oneLost, filled };
}

/** In objects per second. */
function medianRate(results: readonly Result[], load: Load, build: Build): number {
  const matching = results.filter((result) => result.work === load.work && result.build === build.name);
  const rates = matching.map(({ filled }) => filled.objects / filled.seconds).toSorted((a, b) => a - b);
  return ((rates[Math.floor((rates.length - 1) / 2)] ?? Number.NaN) + (rates[Math.floor(rates.length / 2)] ?? Number.NaN)) / 2;
}

const diskMibPerSecond = writtenMibPerSecond();
const builds = other === undefined ? [own] : [own, other];
const results: Result[] = [];
for (const load of [small, large]) {
  for (let round = 0; round < rounds; round++) {
    // Alternating the order cancels a drift of the machine.
    for (const build of round % 2 === 0 ? builds : builds.toReversed()) results.push(await measureLoad(load, build));
  }
}
if (values.json) console.log(JSON.stringify({ diskMibPerSecond, results }, null, 2));
else {
  for (const { build, work, unit, healthy, oneLost, filled } of results) {
    const times = (oneLost.processorUs / healthy.processorUs).toFixed(2);
    console.log(
      `${build}, ${work}: ${healthy.processorUs.toFixed(1)} us of CPU/${unit}, ` +
        `${oneLost.processorUs.toFixed(1)} with a node down (${times} x); ` +
        `p50 ${(healthy.p50Us / 1000).toFixed(2)} and ${(oneLost.p50Us / 1000).toFixed(2)} ms, ` +
        `p99 ${(healthy.p99Us / 1000).toFixed(2)} and ${(oneLost.p99Us / 1000).toFixed(2)} ms`,
    );
    const mib = filled.bytes / 2 ** 20 / filled.seconds;
    console.log(
      `  filled ${filled.objects} objects in ${filled.seconds.toFixed(2)} s: ${(filled.objects / filled.seconds).toFixed(0)} objects/s, ` +
        `${mib.toFixed(1)} MiB/s, ${(mib / diskMibPerSecond).toFixed(2)} of disk write throughput (${diskMibPerSecond.toFixed(0)} MiB/s)`,
    );
  }
  for (const load of [small, large]) {
    console.log(`${load.work}: this build backfills ${medianRate(results, load, own).toFixed(1)} objects/s (median of ${rounds})`);
    if (other !== undefined) {
      const ratio = medianRate(results, load, own) / medianRate(results, load, other);
      console.log(`${load.work}: this build backfills at ${ratio.toFixed(2)} times the rate of the other`);
    }
  }
}
