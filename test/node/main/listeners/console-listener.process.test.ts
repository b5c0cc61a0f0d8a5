/** A node's console follows its configuration while it runs, and a port that is in use does not stop the node. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { httpRequest } from '../../../../node/client/http-request.ts';
import { consoleOf } from '../../../../node/config/console.ts';
import type { PublicSettings } from '../../../../node/console/public-settings.ts';
import { reservePort } from '../../../support/ports.ts';
import { eventually } from '../../../support/wait.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../engine/node-process.ts';

async function settingsAt(port: number): Promise<PublicSettings | undefined> {
  const response = await httpRequest(`http://127.0.0.1:${port}/settings.json`).catch(() => undefined);
  return response === undefined ? undefined : (JSON.parse(response.body) as PublicSettings);
}

test('the console waits for its port, moves, and is switched off without a restart', async () => {
  using folder = temporaryFolder();
  const [config] = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  assert.ok(config);
  const [first, second] = [consoleOf(config).port, await reservePort()];
  const occupant = createServer().unref();
  await once(occupant.listen(first, '127.0.0.1'), 'listening');
  await using node = new NodeProcess(folder.path, config);
  const logged = (pattern: RegExp): Promise<void> =>
    eventually(
      () => pattern.test(node.log),
      () => node.log,
    );
  await logged(/the console is unavailable.*EADDRINUSE/);
  await logged(/joining the cluster/);
  occupant.close();
  await logged(/serving the console/);
  // Its peers do not run.
  assert.match((await settingsAt(first))?.notReadyReason ?? '', /^joining/);

  node.writeConfig({ ...config, console: { port: second } });
  await eventually(async () => (await settingsAt(second)) !== undefined);
  assert.equal(await settingsAt(first), undefined);
  node.writeConfig({ ...config, console: { port: config.nodes[1]?.s3_port ?? 0 } });
  await logged(/the console is unavailable.*node 1 has this port/);
  node.writeConfig(config);
  await eventually(async () => (await settingsAt(first)) !== undefined);
  node.writeConfig({ ...config, console: { enabled: false } });
  await eventually(async () => (await settingsAt(first)) === undefined);
  assert.equal(await node.end('SIGINT'), 0);
});
