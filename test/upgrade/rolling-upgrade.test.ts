/**
 * Nodes of the previous release are replaced one at a time under load. No request fails, and all nodes agree on objects, links, users,
 * policies and rate limits.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { makeMasterKey } from '../../node/config/master-keys.ts';
import { runProgram } from '../cluster/cluster.ts';
import { fourNodes, waitForDrives } from '../cluster/four-nodes.ts';
import { NodeProcess } from '../node/engine/node-process.ts';
import { PREVIOUS_RELEASE } from '../provision/previous-release.mjs';
import { pythonFolder } from '../provision/python-clients.mjs';
import { createLoadBucket, loadNode, type NodeLoad } from './balanced-load.ts';
import { startLinkedLoad } from './linked-load.ts';
import { PREVIOUS_NODE } from './previous-node.ts';
import { assertLimitsHold, createLimits, renewLimits } from './rate-limits.ts';

test(`nodes of ${PREVIOUS_RELEASE} serve alongside upgraded nodes, also linked buckets and rate limits`, async () => {
  await using links = await startLinkedLoad();
  await using cluster = await fourNodes({ encryption: { keys: [makeMasterKey('first')] }, remotes: links.remotes }, PREVIOUS_NODE);
  await using upgraded = new AsyncDisposableStack();
  const endpoints = cluster.configs.map(({ listen }) => `http://${listen.s3}`);
  const round = async (number: number): Promise<void> => {
    const args = [join(import.meta.dirname, 'mixed_releases.py'), String(number), join(cluster.folder, 'rounds.json'), ...endpoints];
    const { code, stdout, stderr } = await runProgram(join(pythonFolder, 'bin/python'), { args, env: cluster.envOf(cluster.root) });
    assert.equal(code, 0, `round ${number}: ${stdout}${stderr}`);
  };
  const envOf = (index: number) => ({ ...cluster.envOf(cluster.root), AWS_ENDPOINT_URL: endpoints[index] ?? '' });
  const written = new Map<string, Buffer>();
  const startLoad = (index: number): NodeLoad => loadNode(envOf(index), `node${index}`, { written, more: links.step });
  await createLoadBucket(envOf(0));
  await links.link(envOf(0));
  const limits = await createLimits(cluster);
  await round(0);

  const running = [...cluster.nodes];
  const loads = running.map((_, index) => startLoad(index));
  for (const [index, node] of cluster.nodes.entries()) {
    await loads[index]?.end();
    assert.equal(await node.end('SIGTERM'), 0);
    running[index] = upgraded.use(new NodeProcess(cluster.folder, node.config));
    await running[index].ready();
    loads[index] = startLoad(index);
    for (const each of running) await waitForDrives(each);
    await round(index + 1);
    await assertLimitsHold(limits);
    if (index === 1) await renewLimits(limits, { removeAt: node.config, setAt: cluster.configs.at(-1) ?? assert.fail() });
    if (index === 2) await renewLimits(limits, { removeAt: cluster.configs.at(-1) ?? assert.fail(), setAt: node.config });
  }
  // A new cluster version would have been reached during the last round. This one runs after its migrations.
  await round(cluster.nodes.length + 1);
  await assertLimitsHold(limits);
  await Promise.all(loads.map((load) => load.end()));
  await links.verify(envOf(0));
});
