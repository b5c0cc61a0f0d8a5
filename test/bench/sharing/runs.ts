/** The measurements of `npm run bench:sharing`. Each prints its figures beside those without the busy user. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { NODE_IDS, type SlowCluster } from '../../faults/slow-cluster.ts';
import { throttleDrives } from '../../faults/slowness.ts';
import { median } from '../median.ts';
import { type Call, fill, MIB, startLoad, type Team } from './teams.ts';

export type Scene = { readonly cluster: SlowCluster; readonly busy: Team; readonly other: Team };

const WARM_UP_MS = 4_000;
const MEASURE_MS = 10_000;
const DRIVE_BYTES_PER_SECOND = 4 * MIB;
/** Together they exceed the caches of the drives. */
const LARGE_OBJECTS = 64;
const SMALL = randomBytes(4096);
const LARGE = randomBytes(MIB);
const UPLOAD = randomBytes(8 * MIB);

const page = (keys: number): Call => ({ method: 'GET', key: '', query: `list-type=2&max-keys=${keys}` });
const getLarge = (number: number): Call => ({ method: 'GET', key: `large/${number % LARGE_OBJECTS}` });
const putOf =
  (body: Buffer, more: Partial<Call> = {}) =>
  (number: number): Call => ({ method: 'PUT', key: `written/${number % 256}`, body, ...more });

type Timing = { readonly medianMs: number; readonly longestMs: number; readonly failed: number };

async function timeCalls(
  team: Team,
  call: Call,
  { count, pauseMs }: { readonly count: number; readonly pauseMs: number },
): Promise<Timing> {
  const durationsMs: number[] = [];
  let failed = 0;
  for (let number = 0; number < count; number += 1) {
    await sleep(pauseMs);
    const beganMs = performance.now();
    if ((await team.send(call)) !== 200) failed += 1;
    durationsMs.push(performance.now() - beganMs);
  }
  return { medianMs: median(durationsMs), longestMs: Math.max(...durationsMs), failed };
}

async function listings({ busy, other }: Scene): Promise<void> {
  await fill(busy, 'key/', { count: 2_000, body: SMALL });
  await fill(other, 'key/', { count: 10, body: SMALL });
  const pageMs = (await timeCalls(busy, page(1_000), { count: 200, pauseMs: 0 })).medianMs;
  console.log(`An idle page of 1,000 keys takes ${pageMs.toFixed(1)} ms`);
  const load = startLoad(busy, 64, () => page(1_000));
  await sleep(WARM_UP_MS);
  const calls = { 'A listing of one key': page(1), CreateMultipartUpload: { method: 'POST', key: 'upload', query: 'uploads' } };
  for (const [name, call] of Object.entries(calls)) {
    const { medianMs, longestMs, failed } = await timeCalls(other, call, { count: 40, pauseMs: 100 });
    const pages = (milliseconds: number): string => (milliseconds / pageMs).toFixed(1);
    console.log(`${name} beside 64 listings: median ${pages(medianMs)} idle pages, longest ${pages(longestMs)}, ${failed} failed`);
  }
  await load.stop();
}

async function slowUploads({ busy, other }: Scene): Promise<void> {
  await fill(other, 'large/', { count: 1, body: LARGE });
  const load = startLoad(busy, 40, putOf(UPLOAD, { bytesPerSecond: 512 * 1024 }));
  for (const [name, call] of Object.entries({ GETs: getLarge(0), PUTs: putOf(LARGE)(0) })) {
    const { medianMs, longestMs, failed } = await timeCalls(other, call, { count: 20, pauseMs: 500 });
    const times = `median ${medianMs.toFixed(0)} ms, longest ${longestMs.toFixed(0)} ms`;
    console.log(`${name} of 1 MiB beside 40 slow uploads: ${times}, ${failed} of 20 failed`);
  }
  await load.stop();
}

/** The requests per second of each team, and how many failed in all. */
async function ratesOf(teams: readonly (readonly [Team, number])[], callOf: (number: number) => Call) {
  const loads = teams.map(([team, connections]) => startLoad(team, connections, callOf));
  await sleep(WARM_UP_MS);
  const before = loads.map((load) => load.succeeded());
  await sleep(MEASURE_MS);
  const rates = loads.map((load, index) => (1000 * (load.succeeded() - (before[index] ?? 0))) / MEASURE_MS);
  await Promise.all(loads.map((load) => load.stop()));
  return { rates, failed: loads.reduce((sum, load) => sum + load.failed(), 0) };
}

/** Prints how 4 and 64 connections share a node, and what sharing costs. */
async function split(name: string, { busy, other }: Scene, callOf: (number: number) => Call): Promise<void> {
  const [alone = 0] = (await ratesOf([[busy, 68]], callOf)).rates;
  const { rates, failed } = await ratesOf(
    [
      [other, 4],
      [busy, 64],
    ],
    callOf,
  );
  const [few = 0, many = 0] = rates;
  const share = `4 connections get ${((100 * few) / (few + many)).toFixed(0)} %`;
  const total = `together ${((few + many) / alone).toFixed(2)} of the ${alone.toFixed(0)} requests/s of one user`;
  console.log(`${name}: ${share}; ${total}; ${failed} failed`);
}

async function controlPlane(scene: Scene): Promise<void> {
  for (const team of [scene.busy, scene.other]) await fill(team, 'key/', { count: 1_000, body: SMALL });
  await split('Pages of 1,000 keys', scene, () => page(1_000));
  await split('Pages of 100 keys', scene, () => page(100));
  await split('Pages of one key', scene, () => page(1));
}

async function memory(scene: Scene): Promise<void> {
  await split('PUT 8 MiB', scene, putOf(UPLOAD));
}

async function drives(scene: Scene): Promise<void> {
  for (const team of [scene.busy, scene.other]) await fill(team, 'large/', { count: LARGE_OBJECTS, body: LARGE });
  using stack = new DisposableStack();
  for (const member of NODE_IDS.map(scene.cluster.member)) stack.use(throttleDrives(member, member.config.drives, DRIVE_BYTES_PER_SECOND));
  await split('GET 1 MiB', scene, getLarge);
  await split('PUT 1 MiB', scene, putOf(LARGE));
  await split('PUT 512 KiB', scene, putOf(LARGE.subarray(0, MIB / 2)));
}

async function cpu(scene: Scene): Promise<void> {
  for (const team of [scene.busy, scene.other]) {
    await fill(team, 'large/', { count: LARGE_OBJECTS, body: LARGE });
    await fill(team, 'small/', { count: 100, body: SMALL });
  }
  await split('GET 4 KiB', scene, (number) => ({ method: 'GET', key: `small/${number % 100}` }));
  await split('PUT 4 KiB', scene, putOf(SMALL));
  await split('GET 1 MiB', scene, getLarge);
}

export const RUNS: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  listings,
  'slow-uploads': slowUploads,
  'control-plane': controlPlane,
  memory,
  drives,
  cpu,
};
