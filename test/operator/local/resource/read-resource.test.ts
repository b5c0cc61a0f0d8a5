/** Resource files: forms that are accepted, and messages for those that are not. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { stringify } from 'yaml';
import { LocalError } from '../../../../operator/local/local-error.ts';
import { readDocument, readResource } from '../../../../operator/local/resource/read-resource.ts';
import { sampleDocument } from '../../sample-cluster.ts';

const folder = mkdtempSync(path.join(os.tmpdir(), 'openlake-resource-'));
after(() => rmSync(folder, { recursive: true }));

const cluster = stringify(sampleDocument());
const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [sampleDocument()] }, null, 2);
const secret = 'apiVersion: v1\nkind: Secret\nmetadata: { name: keys }\n';

function read(content: string | Uint8Array): unknown {
  const file = path.join(folder, 'cluster.yaml');
  writeFileSync(file, content);
  return readResource(readDocument(file));
}

const forms: Readonly<Record<string, string | Uint8Array>> = {
  'with CR LF': cluster.replaceAll('\n', '\r\n'),
  'with CR alone': cluster.replaceAll('\n', '\r'),
  'with a byte-order mark': `\ufeff${cluster}`,
  'in UTF-16, as PowerShell writes it': Buffer.from(`\ufeff${cluster}`, 'utf16le'),
  'in UTF-16, big endian': Buffer.from(`\ufeff${cluster}`, 'utf16le').swap16(),
  'with --- at the end': `${cluster}---\n`,
  'with empty documents and comments around it': `# mine\n---\n# still mine\n---\n${cluster}...\n---\n# the end\n`,
  'as JSON': JSON.stringify(sampleDocument()),
  'as a List of one': list,
  'among other objects': `${secret}---\n${cluster}`,
  'with aliases': cluster.replace('setSize: 4', 'setSize: &four 4').replace('count: 4', 'count: 4 # four'),
};

for (const [name, content] of Object.entries(forms)) {
  test(`a resource ${name} is read`, () => assert.deepEqual(read(content), read(cluster)));
}

const refused: readonly (readonly [string, string | Uint8Array, RegExp])[] = [
  ['nothing', '# only this\n---\n', /it is empty$/],
  [
    'two clusters',
    `${cluster}---\n${cluster}`,
    /it has 2; its documents are OpenLakeCluster sample \(line 1\), OpenLakeCluster sample \(line \d+\)$/,
  ],
  ['other objects only', `${secret}---\n${secret}`, /it has none; its documents are Secret keys \(line 1\), Secret keys \(line 5\)$/],
  ['a doubled key', `${cluster}kind: OpenLakeCluster\n`, /the key "kind" of line 2 is repeated in line \d+$/],
  ['a tab', 'spec:\n\tpools: []\n', /Tabs are not allowed as indentation at line 2/],
  ['an alias of what it is in', 'spec: &all [*all]', /the alias \*all of line 1 refers to a node that contains it$/],
  ['many levels', '['.repeat(500_000), /line 1 is nested more than 64 levels deep$/],
  ['many levels by dashes', `a:\n${'- '.repeat(100_000)}`, /line 2 is nested more than 64 levels deep$/],
  ['many keys', Array.from({ length: 60_000 }, (_, index) => `k${index}: 1`).join('\n'), /more than 200000 tokens up to line/],
  ['many aliases', `a: &a 1\nb: [${'*a, '.repeat(65)}]`, /more than 64 aliases/],
  ['a long file', `# ${'x'.repeat(2 ** 20)}`, /Cannot read .*: the file is longer than 1048576 bytes$/],
  ['many wrong keys', Array.from({ length: 500 }, (_, index) => `k${index}: 1`).join('\n'), /problems\n(.*\n){20} {2}and \d+ more$/],
];

test('a syntax error gives its place, and quotes no secret', () => {
  for (const value of ['hidden: x', '"hidden', '|hidden', '*hidden', '!a!hidden', '"\\Uhidden"', '"a" hidden', ']hidden']) {
    assert.throws(() => read(`stringData:\n  key: ${value}`), /^(?!.*hidden).*line 2/s, value);
  }
});

for (const [name, content, message] of refused) {
  test(`${name}: refused by name`, () => {
    assert.throws(
      () => read(content),
      (error) => error instanceof LocalError && message.test(error.message) && error.message.includes('cluster.yaml'),
    );
  });
}
