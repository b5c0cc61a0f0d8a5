/** The CA bundle that a local cluster's `env` names. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { writeCaBundle } from '../../../../operator/local/directory/ca-bundle.ts';
import { dataPaths } from '../../../../operator/local/directory/paths.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'openlake-bundle-')));
after(() => rmSync(paths.root, { recursive: true }));

function fileWith(name: string, text: string): string {
  writeFileSync(join(paths.root, name), text);
  return join(paths.root, name);
}

function linesOfBundle(ca: string, ownRoots: string | undefined): readonly string[] {
  writeCaBundle(paths, { caFile: fileWith('ca.crt', ca), ownRoots });
  return readFileSync(paths.caBundle, 'utf8').match(/^[^#\n].*/gm) ?? [];
}

test("the bundle keeps the user's roots, and loses a replaced CA, in a shell that has sourced `env`", () => {
  assert.deepEqual(linesOfBundle('old CA', fileWith('roots', 'own root')), ['old CA', 'own root']);
  assert.deepEqual(linesOfBundle('new CA', paths.caBundle), ['new CA', 'own root']);
});

test('the bundle has public roots if the user names none that can be read', () => {
  for (const ownRoots of [undefined, '', join(paths.root, 'missing'), fileWith('empty', ''), paths.root]) {
    const [first, ...others] = linesOfBundle('CA', ownRoots);
    assert.equal(first, 'CA');
    assert.ok(others.includes('-----BEGIN CERTIFICATE-----'), String(ownRoots));
  }
});
