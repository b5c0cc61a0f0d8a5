/** docs/reference/custom-resources.md: its tables of fields follow the schema, its table of layouts the code. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { defaultCoding, tolerance } from '../../../node/layout/quorum.ts';
import { referencePage } from '../../../operator/api/reference-page.ts';

const page = readFileSync(new URL('../../../docs/reference/custom-resources.md', import.meta.url), 'utf8');

test('a row of the page has the default and the description from the schema', () => {
  const outdated = page.replace(/^\| `network\.s3Port` .*$/m, '| `network.s3Port` | `1` | outdated |');
  assert.notEqual(outdated, page);
  assert.match(referencePage(outdated), /^\| `network\.s3Port` \| `9000` \| Port of the S3 API\. \|$/m);
});

test('the table of default layouts is what the layout function chooses', () => {
  const rows = [...page.matchAll(/^\| (\d+) x (\d+) \| (\d+)\+(\d+) \| (\d+) nodes? \| (\d+) nodes? \| (\d+) % \|$/gm)].map((row) =>
    row.slice(1).map(Number),
  );
  assert.ok(rows.length >= 7);
  for (const [nodes = 0, drives = 0, ...expected] of rows) {
    const coding = defaultCoding(nodes, drives);
    assert.ok(coding !== undefined, `${nodes} x ${drives}`);
    const size = coding.data + coding.parity;
    const { writesLose, readsLose } = tolerance(coding, Math.ceil(size / nodes));
    const usable = Math.floor((100 * coding.data) / size);
    assert.deepEqual(expected, [coding.data, coding.parity, writesLose.nodes, readsLose.nodes, usable], `${nodes} x ${drives}`);
  }
});
