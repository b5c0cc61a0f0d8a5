/**
 * Nodes transfer blocks with RDMA over libfabric's TCP provider: data stays correct while one is killed, and RDMA resumes afterwards.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { startCluster, type TestCluster } from '../cluster/cluster.ts';
import { assertRight, startLoad } from '../cluster/steady-load.ts';
import { waitForValue } from '../support/wait.ts';

let folder: string;
let cluster: TestCluster;

before(async () => {
  folder = mkdtempSync(join(tmpdir(), 'openlake-links-'));
  const resource = join(folder, 'cluster.yaml');
  const minimal = readFileSync(join(import.meta.dirname, '../../crds/examples/minimal.yaml'), 'utf8');
  writeFileSync(resource, `${minimal.trimEnd()}\n  network:\n    rdmaLinks: Always\n`);
  cluster = await startCluster(resource);
  await cluster.waitHealthy();
});
after(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

/** Bytes that went by RDMA so far, in all questions to a node and in all its answers. */
async function moved(to: string): Promise<{ readonly sent: number; readonly received: number }> {
  const { nodes } = await cluster.status();
  const peer = nodes.find(({ name }) => name === to)?.id;
  const askers = nodes.filter(({ name, ready }) => name !== to && ready);
  const texts = await Promise.all(askers.map(async ({ endpoints }) => (await fetch(`${endpoints.admin}/metrics`)).text()));
  const sum = (direction: string): number => {
    const line = new RegExp(`^openlake_peer_rdma_bytes_total\\{peer="${peer}",direction="${direction}"\\} (\\S+)$`, 'gm');
    return [...texts.join('\n').matchAll(line)].reduce((total, [, value]) => total + Number(value), 0);
  };
  return { sent: sum('sent'), received: sum('received') };
}

test('uploads and downloads use RDMA, also after a node was killed and came back', async () => {
  const { nodes } = await cluster.status();
  // One that holds data, not parity: reads go there.
  const killed = nodes.find(({ drives }) => drives.some((drive) => drive.slot === 0))?.name ?? assert.fail(JSON.stringify(nodes));
  const endpoints = nodes.filter(({ name }) => name !== killed).map((node) => node.endpoints.s3);
  const words = ['mixed', '--size', '4MiB', '--concurrency', '4', '--objects', '24', '--count', '100', '--verify'];
  const load = startLoad(cluster, endpoints, words);
  try {
    await load.oneRun();
    // Blocks go over the TCP link until the RDMA endpoints are connected, which can take longer than a run.
    await waitForValue(
      'RDMA in both directions',
      () => moved(killed),
      ({ sent, received }) => sent > 1e6 && received > 1e6,
    );
    await cluster.stopNode(killed, 'KILL');
    await load.oneRun();
    await cluster.startNode(killed);
    await cluster.waitHealthy();
    const between = await moved(killed);
    await load.oneRun();
    await waitForValue(
      'RDMA to resume',
      () => moved(killed),
      ({ sent, received }) => sent > between.sent && received > between.received,
    );
  } finally {
    assertRight(await load.end(), 24);
  }
});
