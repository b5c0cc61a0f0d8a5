/** A configuration in two files: followed however it is written and saved, watched, and every mistake named with its file. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { describeProblem } from '../../../node/config/check.ts';
import { SHARED_FILE } from '../../../node/config/file.ts';
import { loadNodeConfig, parseNodeConfig } from '../../../node/config/load.ts';
import { type NodeFiles, readNodeFiles } from '../../../node/config/node-files.ts';
import { renderNodeConfig, renderOwnPart, renderSharedPart } from '../../../node/config/render.ts';
import { watchConfigFile } from '../../../node/config/watch.ts';
import { scratchFolder } from '../scratch-folder.ts';
import { sampleConfig } from './sample-config.ts';

const folder = scratchFolder('openlake-config-');
const file = join(folder, 'a.toml');
const shared = join(folder, SHARED_FILE);
const config = sampleConfig();
const own = renderOwnPart(config);

test('a file that includes another is read with it, and both are watched', async () => {
  writeFileSync(file, own);
  assert.throws(() => loadNodeConfig(file), /_cluster.toml/);
  writeFileSync(shared, renderSharedPart(config));
  assert.deepEqual(loadNodeConfig(file), config);
  const changed = Promise.withResolvers<NodeFiles>();
  const watching = watchConfigFile(file, { known: readNodeFiles(file), onChange: changed.resolve });
  const next = { ...config, log: { level: 'debug' as const } };
  writeFileSync(shared, renderSharedPart(next));
  assert.deepEqual(parseNodeConfig((await changed.promise).text), { kind: 'ok', config: next });
  watching[Symbol.dispose]();
});

test('an include that is rewritten in place is not applied while it is empty', (context) => {
  context.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] });
  writeFileSync(file, own);
  writeFileSync(shared, renderSharedPart(config));
  const applied: unknown[] = [];
  using _ = watchConfigFile(file, { known: readNodeFiles(file), onChange: ({ text }) => applied.push(parseNodeConfig(text)) });
  writeFileSync(shared, '');
  context.mock.timers.tick(1000);
  const next = { ...config, log: { level: 'debug' as const } };
  writeFileSync(shared, renderSharedPart(next));
  for (let poll = 0; poll < 3; poll += 1) context.mock.timers.tick(1000);
  assert.deepEqual(applied, [{ kind: 'ok', config: next }]);
});

test('unchanged files are not parsed again', () => {
  writeFileSync(file, own);
  writeFileSync(shared, renderSharedPart(config));
  const known = readNodeFiles(file) ?? assert.fail();
  assert.equal(readNodeFiles(file, known), known);
  assert.deepEqual(readNodeFiles(file, { ...known, named: { [shared]: { text: 'an earlier certificate' } } }), known);
});

test('both files may be saved by any editor', () => {
  const forms: readonly ((text: string) => string | Buffer)[] = [
    (text) => text.replaceAll('\n', '\r\n'),
    (text) => `\uFEFF${text}`,
    (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  ];
  for (const save of forms) {
    writeFileSync(file, save(own));
    writeFileSync(shared, save(renderSharedPart(config)));
    assert.deepEqual(loadNodeConfig(file), config, String(save));
  }
});

test('the line may be written in every way that TOML allows', () => {
  writeFileSync(shared, renderSharedPart(config));
  for (const line of ["include='_cluster.toml'", '  include  =  "_cluster.toml" # of all nodes', '"include" = "\\u005fcluster.toml"']) {
    writeFileSync(file, own.replace(/^include.*$/m, line));
    assert.deepEqual(loadNodeConfig(file), config, line);
  }
});

test('what cannot be followed is the one problem that is named', () => {
  for (const value of ['"../a.toml"', '["_cluster.toml"]', '5', '"""\n_cluster.toml"""']) {
    writeFileSync(file, own.replace(/^include.*$/m, `include = ${value}`));
    assert.throws(() => loadNodeConfig(file), /: 1 problem\n {2}include = .*: expected the name of one file in the same folder/, value);
  }
  // After the first table the word is a key like any other.
  const late = parseNodeConfig(`${renderNodeConfig(config)}include = "x.toml"\n`);
  assert.match(late.kind === 'ok' ? '' : late.problems.map(describeProblem).join(), /^sets\[0\]\.include is an unknown key/);
});

test('a mistake in the included file is named by its own line', () => {
  writeFileSync(file, own);
  writeFileSync(shared, `\n[log]\nlevel = bare\n${renderSharedPart(config)}`);
  assert.throws(() => loadNodeConfig(file), /: 1 problem\n {2}_cluster\.toml line 3, column 9: expected TOML \(invalid value\)/);
});
