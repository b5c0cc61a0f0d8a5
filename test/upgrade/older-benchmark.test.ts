/** A benchmark of a cluster that is partly upgraded names the older nodes, and sends no load. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { openlake } from '../cluster/cluster.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { ofRelease } from './rolling-upgrade.ts';

test('a node of 8ff2a777 prevents a benchmark', async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const older = ofRelease('8ff2a777');
  const configs = await clusterConfigs(folder, { nodes: 2, drivesPerNode: 2 });
  const nodes = configs.map((config, index) => stack.use(new NodeProcess(folder, config, index === 1 ? older : {})));
  await Promise.all(nodes.map((node) => node.ready()));
  const { code, stderr } = await openlake(['bench', 'cluster', '--config', nodes[0]?.file ?? '', '--output', join(folder, 'report')]);
  assert.equal(code, 1, stderr);
  assert.match(stderr, /1 node does not support this benchmark: node 1 at 127\.0\.0\.1 \(0\.\d+\.\d+\)\. Upgrade all nodes/);
  assert.doesNotMatch(nodes[0]?.log ?? '', /benchmark/);
});
