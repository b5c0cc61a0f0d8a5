/**
 * `npm run bench:pacing [-- --speed 10gbit] [--buffer-kib 512] [--seconds 10] [--rounds 3] [--json]`: four storage nodes on this machine,
 * each behind a rate-limited, buffered port that Linux traffic control emulates. Measures read latency during checkpoint writes and a drive
 * backfill, with and without pacing (docs/internals/pacing.md). Requires Linux, root for a network namespace, and enough CPUs to saturate
 * the ports: with two cores no queue builds up, and the ratios are 1.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runProgram, startCluster, type TestCluster } from '../cluster/cluster.ts';
import { median } from './median.ts';

const { values } = parseArgs({
  options: {
    speed: { type: 'string', default: '10gbit' },
    'buffer-kib': { type: 'string', default: '512' },
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
    json: { type: 'boolean', default: false },
    inside: { type: 'boolean', default: false },
  },
});
const PEER_PORT = 9001;
const READ_MIB = 4;
const CHECKPOINT_MIB = 64;
const root = join(import.meta.dirname, '..', '..');

/** What the resource says of the network. A window that nothing fills is none. */
const PACING = { off: 'spec:\n  network:\n    receiveWindow: 1024Gi', on: 'spec:' } as const;
type Pacing = keyof typeof PACING;

/** Milliseconds of a read, MiB per second, and packets that the ports lost. */
type Figures = {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly read: number;
  readonly written: number;
  readonly lost: number;
};

function run(line: string): void {
  execFileSync('sh', ['-c', line], { stdio: ['ignore', 'ignore', 'inherit'] });
}

/** Gives each node a port: what other nodes send there is queued and lost as at a switch. Clients are not held up. */
function shapePorts(addresses: readonly string[]): void {
  // Packets as on a network, instead of 64 KiB at a time.
  run('ip link set lo mtu 9000 gso_max_segs 1');
  run('tc qdisc add dev lo root handle 1: htb default 0 r2q 1000');
  for (const [index, address] of addresses.entries()) {
    const port = `1:${index + 10}`;
    run(`tc class add dev lo parent 1: classid ${port} htb rate ${values.speed} burst 256k`);
    run(`tc qdisc add dev lo parent ${port} bfifo limit ${Number(values['buffer-kib']) * 1024}`);
    for (const side of ['sport', 'dport']) {
      const match = `match ip dst ${address}/32 match ip ${side} ${PEER_PORT} 0xffff`;
      run(`tc filter add dev lo parent 1: protocol ip prio 1 u32 ${match} flowid ${port}`);
    }
  }
}

function lostPackets(): number {
  const text = execFileSync('tc', ['-s', 'class', 'show', 'dev', 'lo'], { encoding: 'utf8' });
  return [...text.matchAll(/dropped (\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
}

type Operation = {
  readonly name: string;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  readonly perSecond: number;
};

async function bench(cluster: TestCluster, endpoints: readonly string[], words: readonly string[]): Promise<Operation> {
  const all = [...words, ...endpoints.flatMap((endpoint) => ['--endpoint', endpoint]), '--json', '--keep'];
  const { code, stdout, stderr } = await runProgram(process.execPath, {
    args: [join(root, 'node/cli/bench.ts'), ...all],
    env: cluster.env,
  });
  const operations = code === 0 ? (JSON.parse(stdout) as { readonly operations: readonly Operation[] }).operations : [];
  const operation = operations.find(({ name }) => name === words[0]);
  if (operation === undefined) throw new Error(`openlake bench ${words.join(' ')} ended with ${code}: ${stdout}${stderr}`);
  return operation;
}

async function measure(pacing: Pacing): Promise<Figures> {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-pacing-'));
  const resource = join(folder, 'cluster.yaml');
  writeFileSync(resource, readFileSync(join(import.meta.dirname, 'four-nodes.yaml'), 'utf8').replace(/^spec:$/m, PACING[pacing]));
  try {
    await using cluster = await startCluster(resource);
    const { nodes } = await cluster.waitHealthy();
    const endpoints = nodes.map((node) => node.endpoints.s3);
    const reads = ['--objects', '48', '--size', `${READ_MIB}MiB`, '--prefix', 'read/', '--concurrency', '24'];
    await bench(cluster, endpoints, ['prepare', ...reads]);
    const blank = nodes[1];
    if (blank === undefined) throw new Error(`the cluster has ${nodes.length} nodes`);
    await cluster.stopNode(blank.name);
    const drive = join(cluster.dataFolder, blank.name, 'drives/d0');
    rmSync(drive, { recursive: true });
    mkdirSync(drive);
    shapePorts(nodes.map((node) => new URL(node.endpoints.s3).hostname));
    await cluster.startNode(blank.name);
    await cluster.waitFor('the node with a blank drive', (status) => status.nodes.every((node) => node.ready));
    const before = lostPackets();
    const writes = ['--objects', '8', '--size', `${CHECKPOINT_MIB}MiB`, '--prefix', 'checkpoint/', '--concurrency', '4'];
    const duration = ['--duration', `${values.seconds}s`];
    const [read, written] = await Promise.all([
      bench(cluster, endpoints, ['get', '--prepared', ...reads, ...duration]),
      bench(cluster, endpoints, ['put', ...writes, ...duration]),
    ]);
    return {
      p50: read.p50Us / 1000,
      p99: read.p99Us / 1000,
      p999: read.p999Us / 1000,
      read: read.perSecond * READ_MIB,
      written: written.perSecond * CHECKPOINT_MIB,
      lost: lostPackets() - before,
    };
  } finally {
    run('tc qdisc del dev lo root 2> /dev/null || true');
    rmSync(folder, { recursive: true, force: true });
  }
}

async function compare(): Promise<void> {
  const rounds: Record<Pacing, Figures[]> = { off: [], on: [] };
  for (let round = 0; round < Number(values.rounds); round += 1) {
    for (const pacing of ['off', 'on'] as const) rounds[pacing].push(await measure(pacing));
  }
  if (values.json) return console.log(JSON.stringify(rounds, null, 2));
  const of = (pacing: Pacing, figure: keyof Figures): number => median(rounds[pacing].map((figures) => figures[figure]));
  const names = {
    p50: 'reads, p50, ms',
    p99: 'p99, ms',
    p999: 'p99.9, ms',
    read: 'read, MiB/s',
    written: 'written, MiB/s',
    lost: 'lost packets',
  };
  for (const [figure, name] of Object.entries(names)) {
    const [off, on] = [of('off', figure as keyof Figures), of('on', figure as keyof Figures)];
    console.log(`${name}: ${off.toFixed(1)} without pacing, ${on.toFixed(1)} with it (${(on / off).toFixed(2)} x)`);
  }
}

if (values.inside) await compare();
else {
  const itself = [process.execPath, import.meta.filename, '--inside', ...process.argv.slice(2)];
  const done = spawnSync('unshare', ['--net', 'sh', '-c', 'ip link set lo up && exec "$0" "$@"', ...itself], { stdio: 'inherit' });
  if (done.error !== undefined) console.error(`unshare did not start: ${done.error.message}`);
  process.exit(done.status ?? 1);
}
