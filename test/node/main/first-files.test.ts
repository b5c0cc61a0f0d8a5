/** What a node starts with when its newest files cannot be used, and when it does not start. */
import assert from 'node:assert/strict';
import { statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { keepLastGood, lastGoodPath } from '../../../node/config/last-good.ts';
import { readNodeFiles } from '../../../node/config/node-files.ts';
import { renderNodeConfig } from '../../../node/config/render.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { readFirstFiles } from '../../../node/main/first-files.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { temporaryFolder } from '../engine/node-process.ts';

const good = sampleConfig();

function spoil(text: string): string {
  return text.replace('memory_bytes = 268435456', 'memory_bytes = "much"');
}

function write(file: string, config: NodeConfig, change: (text: string) => string = (text) => text): void {
  writeFileSync(file, change(renderNodeConfig(config)));
}

async function withKept(check: (file: string) => void): Promise<void> {
  using folder = temporaryFolder();
  const file = path.join(folder.path, 'node.toml');
  write(file, good);
  const files = readNodeFiles(file);
  assert.ok(files !== undefined);
  await keepLastGood(file, files);
  check(file);
}

test('a good file is used, and nothing else looked at', () =>
  withKept((file) => {
    write(file, { ...good, log: { level: 'debug' } });
    const first = readFirstFiles(file);
    assert.deepEqual([first.config.log.level, first.refusal], ['debug', '']);
    assert.equal(statSync(lastGoodPath(file)).mode & 0o777, 0o600);
  }));

test('in the place of a broken one stands the last good one, with the credentials and secrets of the newest', () =>
  withKept((file) => {
    const credentials = [{ access_key: 'NEWKEY', secret_key: 'new-secret-key' }];
    const secrets = { ...good.secrets, admin_token: 'another-admin-token' };
    write(file, { ...good, credentials, secrets, log: { level: 'debug' } }, spoil);
    const first = readFirstFiles(file);
    assert.deepEqual(first.config, { ...good, credentials, secrets });
    assert.match(first.refusal, /io\.memory_bytes/);
    // What is wrong itself is not taken over.
    write(file, { ...good, credentials, secrets }, (text) => text.replace('access_key = "NEWKEY"', 'access_key = "?"'));
    assert.deepEqual(readFirstFiles(file).config, { ...good, secrets });
    writeFileSync(file, '[cluster');
    assert.deepEqual(readFirstFiles(file).config, good);
  }));

test('a broken file of another node or cluster is no reason to continue as the old one', () =>
  withKept((file) => {
    write(file, { ...good, cluster: { ...good.cluster, id: 'e'.repeat(32) } }, spoil);
    assert.throws(() => readFirstFiles(file), /io\.memory_bytes[\s\S]*cluster\.id = "e+": expected .*, as in the last valid configuration/);
  }));

test('without a good one from before, or with a damaged one, the message names all that is wrong', () =>
  withKept((file) => {
    writeFileSync(file, '[cluster');
    writeFileSync(lastGoodPath(file), '{');
    assert.throws(() => readFirstFiles(file), /TOML[\s\S]*last good configuration = .*: expected a readable file/);
  }));
