/**
 * Lost, truncated and edited files of a data directory: they are rebuilt if possible, else the start is refused, and no message shows a
 * secret.
 */

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import type { LocalState } from '../../../operator/local/directory/local-state.ts';
import { dataPaths } from '../../../operator/local/directory/paths.ts';
import { readSecrets } from '../../../operator/local/directory/secrets.ts';
import { readState } from '../../../operator/local/directory/state-file.ts';
import { localStatus } from '../../../operator/local/status.ts';
import { temporaryFolder } from '../../node/engine/node-process.ts';
import { latch, original, prepare, ranOnce } from './directory-that-ran.ts';

const damages: Readonly<Record<string, (text: string) => string | undefined>> = {
  lost: () => undefined,
  empty: () => '',
  cut: (text) => text.slice(0, text.length / 2),
  null: () => 'null',
  'a list': () => '[]',
  'of another shape': () => '{"format": 1, "clusterId": 7}',
  'full of zeros': (text) => '\0'.repeat(text.length),
};

for (const [how, damage] of Object.entries(damages)) {
  for (const file of ['state.json', 'secrets.json']) {
    test(`${file} ${how}: the next start has the same ids, keys, nodes and sets`, async (context) => {
      const { paths, first } = await ranOnce(context);
      const damaged = path.join(paths.root, file);
      const text = damage(readFileSync(damaged, 'utf8'));
      rmSync(damaged);
      if (text !== undefined) writeFileSync(damaged, text);
      const told: string[] = [];
      const again = await prepare(paths, { print: (line) => told.push(line) });
      assert.deepEqual(
        again.map(({ cluster, node, sets, secrets, credentials, drives }) => ({ cluster, node, sets, secrets, credentials, drives })),
        first.map(({ cluster, node, sets, secrets, credentials, drives }) => ({ cluster, node, sets, secrets, credentials, drives })),
      );
      const words = told.join('\n');
      assert.match(words, new RegExp(`note: .*${file.replace('.', '\\.')} is (lost|damaged: .*);`));
      for (const { secrets, credentials } of first)
        for (const secret of [...secrets.peer_secrets, secrets.admin_token, ...credentials.map((entry) => entry.secret_key)])
          assert.ok(!words.includes(secret.slice(0, 8)));
      // The resource of the directory is accepted too.
      latch(paths, {});
      await prepare(paths, { document: original });
    });
  }
}

test('with a byte-order mark, both files are read as they are', async (context) => {
  const { paths } = await ranOnce(context);
  const before = [readState(paths), readSecrets(paths)];
  for (const file of [paths.state, paths.secrets]) writeFileSync(file, `\ufeff${readFileSync(file, 'utf8').replaceAll('\n', '\r\n')}`);
  const told: string[] = [];
  const tell = (line: string): number => told.push(line);
  assert.deepEqual([readState(paths, tell), readSecrets(paths, tell)], before);
  assert.deepEqual(told, []);
});

test('without secrets and configurations nothing is made in their place', async (context) => {
  const { paths } = await ranOnce(context);
  for (const index of [0, 1, 2, 3]) rmSync(paths.node(`p0-${index}`).config, { recursive: true });
  rmSync(paths.secrets);
  await assert.rejects(prepare(paths), /secrets\.json is lost or damaged, and so are the configurations of all nodes/);
});

test('a state of another format is left alone', async (context) => {
  const { paths } = await ranOnce(context);
  const state = JSON.parse(readFileSync(paths.state, 'utf8')) as LocalState;
  writeFileSync(paths.state, JSON.stringify({ ...state, format: 2 }));
  await assert.rejects(prepare(paths, {}), /state\.json: its format is 2, expected 1/);
});

test('links over TLS stay so when the state is lost', async (context) => {
  const { paths } = await ranOnce(context);
  const file = path.join(paths.node('p0-0').config, 'p0-0.toml');
  for (const index of [0, 1, 2, 3]) {
    const own = file.replaceAll('p0-0', `p0-${index}`);
    const files = ['certificate', 'key', 'ca'].map((name) => `${name}_file = "/x/${name}"`).join('\n');
    writeFileSync(own, `${readFileSync(own, 'utf8')}\n[peer_tls]\nmode = "require"\nname = "peer"\n${files}\n`);
  }
  rmSync(paths.state);
  mkdirSync(path.join(paths.root, 'secrets', 'links'), { recursive: true });
  await assert.rejects(prepare(paths, {}), /Cannot start: Secret default\/links: key tls\.crt is missing/);
});

test('a directory with an incomplete cluster starts from scratch', async (context) => {
  const { paths } = await ranOnce(context);
  rmSync(paths.state);
  for (const index of [0, 1, 2, 3]) rmSync(paths.node(`p0-${index}`).root, { recursive: true });
  assert.equal(readState(dataPaths(paths.root)), undefined);
  assert.equal((await prepare(paths, { document: original })).length, 4);
});

test('a folder with nothing but a cut state.json is reported as damaged', async () => {
  using folder = temporaryFolder();
  writeFileSync(path.join(folder.path, 'state.json'), '{"format": 1, "clus');
  await assert.rejects(localStatus(dataPaths(folder.path)), /its state.json is damaged/);
});
