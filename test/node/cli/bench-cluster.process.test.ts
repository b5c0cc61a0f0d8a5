/** `openlake bench cluster` on real nodes: with a slow node, interrupted, killed, with a node down, and with TLS. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { proofFor } from '../../../node/admin/proof.ts';
import type { Report } from '../../../node/benchmark/report/assess.ts';
import { CertificateAuthority } from '../../certificates.ts';
import { openlake, startCluster, type TestCluster } from '../../cluster/cluster.ts';
import { waitForDrives } from '../../cluster/four-nodes.ts';
import { rawClient } from '../../cluster/signed-request.ts';
import { eventually } from '../../support/wait.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../engine/node-process.ts';

const MAIN = join(import.meta.dirname, '../../../operator/cli/main.ts');
const LITTLE = ['--duration', '500ms', '--objects', '200', '--size', '24MiB', '--concurrency', '2'];
const MINIMAL = join(import.meta.dirname, '../../../crds/examples/minimal.yaml');
/**
 * The sweep of small reads uses at most half of a node's connections. With the default, it may go on to 1,024 in flight. A node that has
 * only a few percent of a CPU is then seconds behind, misses its peers' responses to pings, and responds with 503.
 */
const MAX_CONNECTIONS = 64;

const rowsOf = ({ rows }: Report): string[] => rows.map(({ workload, transport }) => `${workload} ${transport}`);

/** Lets a process run for a tenth of the time. */
function slowDown(pid: number): AsyncDisposable {
  const ended = new AbortController();
  const cycles = (async () => {
    while (!ended.signal.aborted) {
      process.kill(pid, 'SIGSTOP');
      await sleep(180);
      process.kill(pid, 'SIGCONT');
      await sleep(20);
    }
  })();
  return {
    [Symbol.asyncDispose]: () => {
      ended.abort();
      return cycles;
    },
  };
}

describe('a local cluster', () => {
  let cluster: TestCluster;
  let pids: readonly number[];
  const words = (output: string): string[] => ['bench', 'cluster', '--data', cluster.dataFolder, '-o', join(cluster.dataFolder, output)];
  const generators = (): string => pids.map((pid) => readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')).join('');
  const buckets = async (): Promise<string[]> => {
    using client = rawClient(cluster.env);
    return String((await client.send('GET', '/')).body).match(/(?<=<Name>)[^<]+/g) ?? [];
  };
  /** In a process group of its own, like a command in a shell. Resolves once `step` shows in its progress. */
  const start = async (step: string, ...more: readonly string[]): Promise<{ child: ChildProcess; log: () => string }> => {
    const child = spawn(process.execPath, [MAIN, ...words('stopped'), ...more], { detached: true, stdio: ['ignore', 'ignore', 'pipe'] });
    let log = '';
    child.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()));
    await eventually(() => log.includes(step) || child.exitCode !== null);
    assert.equal(child.exitCode, null, log);
    return { child, log: () => log };
  };

  before(async () => {
    using folder = temporaryFolder();
    const resource = join(folder.path, 'cluster.yaml');
    writeFileSync(resource, `${readFileSync(MINIMAL, 'utf8')}  service:\n    maxConnections: ${MAX_CONNECTIONS}\n`);
    cluster = await startCluster(resource);
    pids = (await cluster.waitRedundant()).nodes.map(({ pid }) => pid ?? Number.NaN);
    using client = rawClient(cluster.env);
    await client.send('PUT', '/mine');
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  test('names the node that is slowed down, writes all reports, and leaves nothing behind', async () => {
    await using stack = new AsyncDisposableStack();
    stack.use(slowDown(pids[2] ?? Number.NaN));
    const { code, stdout, stderr } = await openlake([
      ...words('slow'),
      ...LITTLE,
      '--duration',
      '1s',
      '--objects',
      '50',
      '--workloads',
      'small,batch',
    ]);
    assert.equal(code, 0, stdout + stderr);
    const report = JSON.parse(readFileSync(join(cluster.dataFolder, 'slow/report.json'), 'utf8')) as Report;
    assert.deepEqual([report.slowest.nodes[0]?.name, report.slowest.nodes[0]?.isOutlier], ['p0-2', true], stdout);
    assert.ok(Math.max(...report.sweep.map(({ concurrency }) => concurrency)) <= MAX_CONNECTIONS / 2, stderr);
    assert.match(stdout, /Slowest node: +p0-2 /);
    assert.match(stdout, /Slowest link: .*p0-2/);
    assert.match(readFileSync(join(cluster.dataFolder, 'slow/report.html'), 'utf8'), /<strong>p0-2</);
    assert.deepEqual([await buckets(), generators()], [['mine'], '']);
  });

  test('a step of the sweep does not inherit the memory of the step before', async () => {
    const { child, log } = await start('http, 1 in flight', ...LITTLE, '--workloads', 'small', '--duration', '2s');
    const first = generators().trim().split(' ');
    await eventually(() => log().includes('http, 4 in flight'));
    const second = generators().trim().split(' ');
    process.kill(-(child.pid ?? Number.NaN), 'SIGINT');
    await once(child, 'close');
    assert.equal(new Set(second).difference(new Set(first)).size, pids.length);
  });

  test('refuses to fill the drives', async () => {
    const { code, stderr } = await openlake([...words('full'), '--size', '1PiB']);
    assert.equal(code, 1);
    assert.match(stderr, /needs 12\.0 PiB, but only .* fit before drive 0 of p0-\d .*: lower --size/);
  });

  test('admits one run at a time, and cleans up after Ctrl-C during a checkpoint', async () => {
    const { child, log } = await start('checkpoint over http', '--workloads', 'checkpoint', '--size', '240MiB', '--concurrency', '2');
    // Its uploads stay incomplete while a second command runs.
    await eventually(async () => {
      using client = rawClient(cluster.env);
      return String((await client.send('GET', `/${(await buckets()).at(-1)}`, { query: 'uploads=' })).body).includes('<Upload>');
    });
    for (const pid of generators().trim().split(' ')) process.kill(Number(pid), 'SIGSTOP');
    const second = await openlake([...words('second'), ...LITTLE]);
    assert.match(`${second.code} ${second.stderr}`, /^1 .*p0-0: another benchmark is running/s);
    process.kill(-(child.pid ?? Number.NaN), 'SIGINT');
    assert.deepEqual(await once(child, 'close'), [130, null], log());
    assert.deepEqual([await buckets(), generators(), existsSync(join(cluster.dataFolder, 'stopped'))], [['mine'], '', false], log());
  });

  for (const [what, sign] of [
    ['all its processes are', -1],
    ['only its first process is', 1],
  ] as const) {
    test(`the nodes stop their load and remove the bucket if ${what} killed`, async () => {
      const { child } = await start('large reads over http', ...LITTLE, '--workloads', 'large', '--duration', '1h');
      // A stopped generator costs the other tests no CPU time, and still has to be ended.
      for (const pid of generators().trim().split(' ')) process.kill(Number(pid), 'SIGSTOP');
      assert.equal((await buckets()).length, 2);
      process.kill(sign * (child.pid ?? Number.NaN), 'SIGKILL');
      await eventually(async () => generators() === '' && (await buckets()).length === 1);
    });
  }

  test('measures without a node that is down, and says what that changes', async () => {
    await cluster.stopNode('p0-0');
    const { code, stdout, stderr } = await openlake([...words('down'), ...LITTLE, '--workloads', 'checkpoint', '--json']);
    assert.equal(code, 0, stdout + stderr);
    const report = JSON.parse(stdout) as Report;
    assert.deepEqual([report.nodes.length, rowsOf(report)], [3, ['checkpoint http']]);
    assert.match(report.warnings.join(), /node 0 at [\d.]+ takes no part/);
    assert.match(report.skipped.find(({ transport }) => transport === 'direct')?.reason ?? '', /fell back to http/);
  });
});

test('measures every workload with TLS, where each node has its own certificate for another name', async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const authority = new CertificateAuthority(folder, 'ca');
  const nodes = (await clusterConfigs(folder, { nodes: 2, drivesPerNode: 2 })).map((config) => {
    const issued = authority.issue({ names: `DNS:${config.node.name}.example.com` });
    const [certificate_file, key_file] = [join(folder, `${config.node.name}.crt`), join(folder, `${config.node.name}.key`)];
    writeFileSync(certificate_file, issued.certificate);
    writeFileSync(key_file, issued.key);
    const limits = { ...config.limits, max_connections: MAX_CONNECTIONS };
    return stack.use(new NodeProcess(folder, { ...config, limits, s3_tls: { mode: 'accept', certificate_file, key_file } }));
  });
  for (const node of nodes) await node.ready().then(() => waitForDrives(node));
  const [{ file, config }] = nodes as [NodeProcess];
  const { code, stdout, stderr } = await openlake([
    'bench',
    'cluster',
    '--config',
    file,
    '-o',
    join(folder, 'report'),
    '--json',
    ...LITTLE,
  ]);
  assert.equal(code, 0, stdout + stderr);
  const report = JSON.parse(stdout) as Report;
  assert.deepEqual(rowsOf(report), [
    'small http',
    'batch http',
    'large http',
    'large direct',
    'checkpoint http',
    'checkpoint direct',
    'shared http',
    'shared direct',
    'list http',
  ]);
  assert.ok(report.tls);
  for (const row of report.rows)
    assert.ok(row.objectsPerSecond > 0 && row.p99Us >= row.p50Us && row.nodeCpuSeconds > 0, JSON.stringify(row));
  assert.ok(report.rows.some(({ busiestCore }) => busiestCore !== null && busiestCore.busyShare > 0 && busiestCore.drives.length > 0));
  const [saved, shared] = ['checkpoint', 'shared'].map((name) => report.rows.findLast(({ workload }) => workload === name));
  assert.equal(shared?.dataBytes, 24 * 2 ** 20);
  assert.equal(Math.round((saved?.bytesPerSecond ?? 0) * (saved?.seconds ?? 0)), 48 * 2 ** 20);

  const post = async (route: string, body: string, proven = body): Promise<number> => {
    const proof = proofFor({ token: config.secrets.admin_token, route, body: proven, node: config.node.id, nowMs: Date.now() });
    return (await fetch(`http://${config.listen.admin}${route}`, { method: 'POST', body, headers: { authorization: `Bearer ${proof}` } }))
      .status;
  };
  const ended = JSON.stringify({ run: /openlake-bench-(\w+)/.exec(stderr)?.[1], createsBucket: true });
  const statuses = [
    await post('/bench/open', ended),
    await post('/bench/open', ended, '{}'),
    await post('/bench/close', '{"run":"../mine","removesBucket":true}'),
    await post('/v1/iam/ListUsers', '{}'),
  ];
  assert.deepEqual(statuses, [409, 401, 400, 401], 'an ended run, another body, another bucket, another route');
});
