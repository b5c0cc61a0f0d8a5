/** The limit of client connections follows the memory budget, within the limit of open files. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { parseNodeConfig } from '../../../node/config/load.ts';
import { renderNodeConfig } from '../../../node/config/render.ts';
import { sampleConfig } from './sample-config.ts';

function limitOf(memory: string, line = ''): unknown {
  const text = renderNodeConfig(sampleConfig())
    .replace(/memory_bytes = .*/, `memory_bytes = "${memory}"`)
    .replace(/max_connections = .*/, line);
  const result = parseNodeConfig(text);
  return result.kind === 'ok' ? result.config.limits.max_connections : result.problems;
}

test('the default follows the memory budget, and a given value stays', () => {
  assert.deepEqual(
    ['64MiB', '1GiB', '4GiB', '8GiB', '64GiB'].map((memory) => limitOf(memory)),
    [4096, 4096, 16_384, 32_768, 32_768],
  );
  assert.equal(limitOf('8GiB', 'max_connections = 4096'), 4096);
});

test('the data plane gets a limit that leaves files for peers and drives', { skip: process.platform !== 'linux' }, () => {
  const program = `
    import { nodeTables } from '${import.meta.resolve('../../../node/main/node-tables.ts')}';
    const config = { ...${JSON.stringify(sampleConfig())}, limits: { max_connections: 32768 } };
    process.stdout.write(String(nodeTables(config)['limits.max_connections']));`;
  const output = execFileSync('sh', ['-c', 'ulimit -n 8000 && exec "$0" --input-type=module -e "$1"', process.execPath, program]);
  assert.equal(output.toString(), '6000');
});
