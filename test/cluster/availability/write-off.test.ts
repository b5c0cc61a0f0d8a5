/** A local cluster loses one of its two sets, and writes it off with the commands of docs/operating/recovery.md. */
import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, stringify } from 'yaml';
import { readSource } from '../../architecture/sources.ts';
import { temporaryFolder } from '../../node/engine/node-process.ts';
import { waitUntil } from '../../support/wait.ts';
import { openlakeShell, startCluster } from '../cluster.ts';
import { rawClient } from '../signed-request.ts';
import { blocksOf } from '../users-page.ts';

const KEYS = Array.from({ length: 30 }, (_, number) => `key-${number}`);
type Line = Readonly<Record<string, unknown>> & { readonly bucket: string; readonly key: string };
const [nameObjects = '', restart = ''] = blocksOf('Write off a set of a local cluster', 'docs/operating/recovery.md');

test('a lost set is written off, and exactly the named objects are gone', async () => {
  using folder = temporaryFolder();
  const file = join(folder.path, 'cluster.yaml');
  const manifest = readSource('crds/examples/minimal.yaml').replace('[d0]', '[d0, d1]');
  writeFileSync(file, manifest);
  await using cluster = await startCluster(file);
  const options = { cwd: folder.path, env: { DATA: cluster.dataFolder, NODE: 'p0-0' } };
  await cluster.waitRedundant();
  await cluster.waitFor('the cluster to be in service', ({ bootstrapped }) => bootstrapped);
  using before = rawClient(cluster.env);
  assert.equal((await before.send('PUT', '/bucket')).status, 200);
  for (const key of KEYS) assert.equal((await before.send('PUT', `/bucket/${key}`, { body: key })).status, 200);
  // Each key gets a version behind a delete marker, and an incomplete upload.
  const expected: Line[] = [];
  const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  assert.equal((await before.send('PUT', '/versioned')).status, 200);
  assert.equal((await before.send('PUT', '/versioned', { query: 'versioning', body: versioning })).status, 200);
  for (const key of KEYS) {
    const [path, line] = [`/versioned/${key}`, { bucket: 'versioned', key, size: 0 }];
    const versionId = (await before.send('PUT', path, { body: key })).headers['x-amz-version-id'];
    const markerId = (await before.send('DELETE', path)).headers['x-amz-version-id'];
    const uploadId = /<UploadId>(\w+)</.exec((await before.send('POST', path, { query: 'uploads' })).body.toString())?.[1];
    expected.push({ ...line, size: key.length, versionId, isLatest: false });
    expected.push({ ...line, versionId: markerId, isLatest: true, isDeleteMarker: true }, { ...line, uploadId });
  }

  const moveDrives = (from: string, to: string): void => {
    for (const node of ['p0-1', 'p0-2', 'p0-3']) renameSync(join(cluster.dataFolder, node, from), join(cluster.dataFolder, node, to));
  };
  // The records get their copies some time after the first start, and the command refuses until they have them.
  const { stderr } = await waitUntil('a write-off to be offered', async () => {
    moveDrives('drives/d1', 'lost');
    await cluster.waitFor(
      'the loss',
      ({ nodes }) => nodes.flatMap(({ drives }) => drives).filter(({ state }) => state === 'Failed').length === 3,
    );
    const result = await openlakeShell(nameObjects, options);
    if (result.code === 0) return result;
    assert.match(result.stderr, /cannot be restored from their copies/);
    moveDrives('lost', 'drives/d1');
    await cluster.waitRedundant();
    return undefined;
  });
  const lines = readFileSync(join(folder.path, 'lost-objects.jsonl'), 'utf8').split('\n').filter(Boolean);
  const linesOf = (name: string): Line[] => lines.map((line) => JSON.parse(line) as Line).filter(({ bucket }) => bucket === name);
  const lost = linesOf('bucket').map(({ key }) => key);
  assert.ok(lost.length > 0 && lost.length < KEYS.length, stderr);

  const resource = parse(manifest) as { spec: object };
  const { spec } = JSON.parse(stderr.slice(stderr.indexOf('{"spec"'))) as { spec: object };
  writeFileSync(file, stringify({ ...resource, spec: { ...resource.spec, ...spec } }));
  const restarted = await openlakeShell(restart, options);
  assert.equal(restarted.code, 0, `${restarted.stdout}\n${restarted.stderr}`);

  using after = rawClient(cluster.env);
  for (const key of KEYS) {
    const { status, body } = await after.send('GET', `/bucket/${key}`);
    assert.equal(status === 200 ? body.toString() : status, lost.includes(key) ? 404 : key);
    assert.equal((await after.send('PUT', `/bucket/${key}`, { body: 'restored' })).status, 200);
  }
  const remaining = (await after.send('GET', '/versioned', { query: 'versions' })).body.toString();
  const gone = expected.filter(({ key }) => !remaining.includes(`<Key>${key}</Key>`));
  assert.deepEqual(new Set(linesOf('versioned')), new Set(gone));
  const keys = gone.length / 3;
  assert.ok(keys > 0);
  assert.match(stderr, new RegExp(`^1 +versioned +0 +0 +${keys} +\\d+ +${keys} +${keys}$`, 'm'));
  await cluster.waitRedundant();
});
