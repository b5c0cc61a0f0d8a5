/** A node survives uncaught errors, a log without a reader, and a log that cannot be written. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { renderNodeConfig } from '../../../node/config/render.ts';
import { clusterConfigs, temporaryFolder, until } from '../engine/node-process.ts';

const FAULTS = new URL('../../../node/main/faults.ts', import.meta.url).href;
const MAIN = fileURLToPath(new URL('../../../node/main.ts', import.meta.url));

test('what a timer or a forgotten promise throws is a line in the log, with its place', () => {
  const script = `
    import { surviveFaults } from ${JSON.stringify(FAULTS)};
    surviveFaults(process, { error: (event, fields) => console.log(event, JSON.stringify(fields)) });
    setTimeout(function inTimer() { throw new TypeError('in a timer'); }, 1);
    setTimeout(async function inPromise() { throw new Error('in a promise'); }, 2);
    setTimeout(() => { throw 'no error at all'; }, 3);
    setTimeout(() => console.log('alive'), 20);`;
  const { status, stdout } = spawnSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' });
  assert.equal(status, 0, stdout);
  assert.match(stdout, /the node continues to run.*"origin":"uncaughtException","error":"TypeError: in a timer","at":".*inTimer/);
  assert.match(stdout, /the node continues to run.*"origin":"unhandledRejection","error":"Error: in a promise","at":".*inPromise/);
  assert.match(stdout, /no error at all/);
  assert.match(stdout, /alive\n$/);
});

test('a node keeps serving when its log cannot be written, and when its reader has exited', async () => {
  using folder = temporaryFolder();
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  const file = path.join(folder.path, 'node.toml');
  const full = openSync('/dev/full', 'w');
  for (const log of [full, 'pipe'] as const) {
    writeFileSync(file, renderNodeConfig(config), { mode: 0o600 });
    const node = spawn(process.execPath, [MAIN, '--config', file], { stdio: ['ignore', 'ignore', log] });
    try {
      node.stderr?.destroy();
      const says = async (route: string): Promise<string> => {
        const headers = { authorization: `Bearer ${config.secrets.admin_token}` };
        return await fetch(`http://${config.listen.admin}${route}`, { headers }).then(
          (reply) => reply.text(),
          () => '',
        );
      };
      await until(async () => (await says('/readyz')) === 'ready\n', 'the node to be ready');
      // Each change is a line.
      writeFileSync(file, 'broken');
      await until(async () => (await says('/v1/config')).includes('TOML'), 'the refusal');
      assert.equal(await says('/readyz'), 'ready\n');
      node.kill('SIGINT');
      assert.deepEqual(await once(node, 'exit'), [0, null]);
    } finally {
      node.kill('SIGKILL');
    }
  }
  closeSync(full);
});
