/** docs/operating/hosts.md names the keys that the short form has, and its file and unit are usable as they stand. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { HostFileSchema } from '../../../node/config/host/schema.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';

const page = readFileSync(new URL('../../../docs/operating/hosts.md', import.meta.url), 'utf8');

test('the table of keys is whole', () => {
  const table = /\n## Keys\n([^]*?)\n\n[^|]/.exec(page)?.[1] ?? '';
  const keys = [...table.matchAll(/^\| (`[^|]*`) \|/gm)].flatMap(([, names = '']) =>
    names.split(', ').map((name) => name.replaceAll('`', '')),
  );
  assert.deepEqual(keys.toSorted(), Object.keys(HostFileSchema.properties).toSorted());
});

test('the sample file is a good one', () => {
  const [, sample = ''] = /```toml\n([^]*?)```/.exec(page) ?? [];
  const result = parseNodeConfig(sample.replaceAll('RANDOM', 'ab'.repeat(32)));
  assert.equal(parseNodeConfig(sample).kind, 'invalid', 'with its placeholders');
  assert.deepEqual(result.kind === 'ok' ? result.hostWarnings : result.problems, []);
});
