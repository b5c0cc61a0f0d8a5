/**
 * The reference load on two nodes with four cores, little memory and four Soft-RoCE rails, each in a subnet of its own, and a client on
 * every rail. Eight emulated cores on two processors would miss their pings, so the machine's clock runs slowly.
 *
 * Every address of the machine is local, and a node reaches a local address through that address's device. So all use the same four devices.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { scratchFolder } from '../../drive/torture.ts';
import { waitForValue } from '../../support/wait.ts';
import { prepareLoad, type Reader, type ReferenceLoad, STRIPE_BYTES, tokenOf } from '../reference-load.ts';
import { metricsOf, shareOf, sumOf, transfersDuring } from '../transfers.ts';
import { bootRdmaMachine, CLIENT_SETTINGS, type RdmaMachine, railEnd, SHELL } from './machine.ts';
import { twoNodes } from './two-nodes.ts';

const RAILS = [0, 1, 2, 3];
const CORES = 4;
/** A quarter of what the default settings give four cores. */
const MEMORY_BYTES = 512 * 2 ** 20;
const FILE_BYTES = 2 * STRIPE_BYTES;
/** A slow machine causes none of these. */
const BY_CONFIGURATION = /no_device|no_endpoint|client_credit/;
/** A peer without an endpoint declines in every round. One that is slow to open it declines only until it has. */
const PEER_DECLINED = 'peer tcp peer_declined';

const scratch = scratchFolder();
let machine: RdmaMachine;
let load: ReferenceLoad;
const readers: Reader[] = [];

/** The output of a command. */
async function shell(command: string): Promise<string> {
  const [, output = ''] = await machine.run(`${command}; echo end`, /^(.*)^end\n/ms);
  return output;
}

async function startReader(rail: number): Promise<Reader> {
  const program = `${CLIENT_SETTINGS} /bin/window-program 'verbs;ofi_rxm' ${railEnd(rail, 'a').address} rxm.1 ${FILE_BYTES}`;
  machine.send(`${program} 2>&1 | while read -r line; do echo "reader ${rail}: $line"; done &`);
  const lines = new RegExp(`(?<=^reader ${rail}: ).*\\n`, 'gm');
  const reader = { output: () => machine.output().match(lines)?.join('') ?? '' };
  await tokenOf(reader);
  return reader;
}

before(async () => {
  const nodes = await twoNodes(scratch.folder, [railEnd(0, 'a').address, railEnd(0, 'a').address], {
    shape: { drivesPerNode: 8, cores: CORES, coding: { data: 12, parity: 4 } },
    more: ({ io, limits }) => ({
      io: { ...io, memory_bytes: MEMORY_BYTES },
      limits: { ...limits, peer_timeout_ms: 60_000 },
      network: { rdma_devices: RAILS.map((rail) => railEnd(rail, 'a').device) },
    }),
  });
  const program = { source: '../window-program.c', libraries: ['fabric', 'pthread'], start: `${SHELL} &` };
  machine = await bootRdmaMachine(scratch.folder, [program], { ...nodes, rails: RAILS.length, hasSlowClock: true });
  for (const rail of RAILS) readers.push(await startReader(rail));
  load = await prepareLoad({ nodes: [machine.config], fileBytes: FILE_BYTES, checkpointParts: 2 });
});
after(async () => {
  load?.[Symbol.dispose]();
  await machine?.[Symbol.asyncDispose]();
  scratch.remove();
});

async function pauseSecond(durationMs: number): Promise<void> {
  await shell(`read pid < /second.pid; kill -STOP $pid; /bin/busybox usleep ${durationMs * 1000}; kill -CONT $pid`);
}

async function readAll(): Promise<void> {
  for (const reader of readers) await load.readHot(reader, machine.config);
}

/** The numbers of the clients' connected queue pairs, for each rail. */
async function queuePairs(): Promise<readonly (readonly string[])[]> {
  const lines = (await shell('/bin/rdma resource show qp'))
    .split('\n')
    .filter((line) => /type RC state RTS .*comm window-program/.test(line));
  return RAILS.map((rail) =>
    lines.flatMap((line) => new RegExp(`^link ${railEnd(rail, 'a').device}/1 lqpn (\\d+)`).exec(line)?.[1] ?? []).toSorted(),
  );
}

test('no request fails, no client is declined, and nothing falls back for want of an endpoint', async (context) => {
  const { config } = machine;
  const round = (): Promise<void> =>
    load.round(readers, pauseSecond).catch((cause: unknown) => {
      throw new Error(`a request failed:\n${machine.said()}`, { cause });
    });
  // Opens the connections.
  context.diagnostic(JSON.stringify(await transfersDuring([config], round)));
  const transfers = await waitForValue(
    'RDMA between the nodes, and from the holders',
    () => transfersDuring([config], round),
    (counted) => shareOf(counted, 'peer', 'rdma') > 0.5 && shareOf(counted, 'delivery', 'holder') > 0.5 && !(PEER_DECLINED in counted),
  );
  context.diagnostic(JSON.stringify(transfers));
  assert.doesNotMatch(Object.keys(transfers).join(), BY_CONFIGURATION, machine.said());
  assert.equal(sumOf(await metricsOf(config), 'openlake_rdma_requests_total', 'declined'), 0, machine.said());
});

test('a node has one endpoint that sends and one that receives on each rail', async (context) => {
  const metrics = await metricsOf(machine.config);
  const endpoints = RAILS.map((rail) => sumOf(metrics, 'openlake_rdma_endpoints', `device="${railEnd(rail, 'a').device}"`));
  assert.deepEqual(endpoints, [2, 2, 2, 2]);
  context.diagnostic(`pinned bytes: ${(await machine.pinnedBytes()).join(', ')}`);
});

test('a client has one queue pair for each node, and uses it again', async (context) => {
  // Each HTTP connection may get another core.
  for (let count = 0; count < CORES; count++) await readAll();
  const connected = await queuePairs();
  context.diagnostic(await shell('/bin/rdma resource show'));
  assert.deepEqual(
    connected.map(({ length }) => length),
    [2, 2, 2, 2],
  );
  await readAll();
  assert.deepEqual(await queuePairs(), connected);
});

test('a device whose name begins with that of another one is probed with its own address', async () => {
  const probe = `require("/openlake/native/openlake.node").probeRdma(["${railEnd(3, 'a').device}"])`;
  const output = await shell(`${CLIENT_SETTINGS} /bin/node -e '${probe}.then(([one]) => console.log(one.error ?? String(one.bytes)))'`);
  assert.match(output, /^[1-9]\d*\n$/);
});
