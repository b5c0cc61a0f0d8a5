/** Under the reference load, eight real nodes keep their bytes on the fast paths. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { waitForValue } from '../support/wait.ts';
import { type EightNodes, eightNodes } from './eight-nodes.ts';
import { type Reader, tokenOf } from './reference-load.ts';
import { shareOf, transfersDuring } from './transfers.ts';

const GOAL = 0.99;

/**
 * Resumes the slow node ten times a second. A round ends each pause from this process's event loop, which also signs and compares the bodies.
 * On a busy machine, pauses of 30 ms then last for seconds, and the node's own requests time out.
 */
function limitPauses({ nodes }: EightNodes): Disposable {
  const slowNode = nodes.at(-1) ?? assert.fail('no node');
  const watchdog = spawn('sh', ['-c', 'while sleep 0.1; do kill -CONT "$0" || exit; done', String(slowNode.pid)], { stdio: 'ignore' });
  return { [Symbol.dispose]: () => void watchdog.kill('SIGKILL') };
}

/**
 * The first round opens the connections, and uses up whatever a load can use up. Further rounds are needed only if the machine stalls for
 * longer than the timeouts of RDMA.
 */
async function assertFastPaths(context: TestContext, cluster: EightNodes, path: string): Promise<void> {
  const { configs, round } = cluster;
  using _ = limitPauses(cluster);
  await round();
  const transfers = await waitForValue(
    'a round on the fast paths',
    () => transfersDuring(configs, round),
    (counted) => shareOf(counted, 'peer', path) >= GOAL && shareOf(counted, 'delivery', 'holder') >= GOAL,
  );
  context.diagnostic(JSON.stringify(transfers));
}

/** The process at the other end of each connection to a reader's endpoint. */
async function connectedTo(reader: Reader): Promise<readonly number[]> {
  // The endpoint's name is a sockaddr_in.
  const port = Buffer.from((await tokenOf(reader)).split(':')[4] ?? '', 'hex').readUInt16BE(2);
  const sockets = execFileSync('ss', ['-Htnp', 'state', 'established', 'dport', '=', `:${port}`], { encoding: 'utf8' });
  return Array.from(sockets.matchAll(/pid=(\d+)/g), ([, pid]) => Number(pid));
}

test('without TLS', async (context) => {
  await using cluster = await eightNodes({ cores: [4, 2] });
  await context.test('99 % of the bytes go by RDMA between nodes, and from their holders to clients', (own) =>
    assertFastPaths(own, cluster, 'rdma'),
  );
  await context.test('a client has one connection from each node, with one, two or four cores', async () => {
    const reader = cluster.readers[0] ?? assert.fail('no reader');
    // Each HTTP connection may get another core.
    for (const config of cluster.configs) {
      for (let count = 0; count < 2 * Number(config.io.cores); count++) await cluster.readHot(reader, config);
    }
    const pids = await connectedTo(reader);
    const connections = cluster.nodes.map((node) => pids.filter((pid) => pid === node.pid).length);
    // A node that stores only parity writes to a client only in place of another.
    assert.ok(connections.every((count) => count <= 1) && pids.length >= 6, connections.join());
  });
});

test('with mTLS, 99 % of the bytes go by encrypted RDMA between nodes, and from their holders to clients', async (context) => {
  await using cluster = await eightNodes({ mtls: true });
  await assertFastPaths(context, cluster, 'rdma_encrypted');
});
