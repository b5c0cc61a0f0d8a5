/** The words and keys of `openlake serve`. */
import assert from 'node:assert/strict';
import { mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findKeys } from '../../../node/cli/serve/keys.ts';
import { bucketOf, readServeOptions } from '../../../node/cli/serve/options.ts';
import { servingText } from '../../../node/cli/serve/text.ts';
import { temporaryFolder } from '../engine/node-process.ts';

test('a folder is served under its own name, wherever a link to it is', () => {
  using folder = temporaryFolder();
  const root = folder.path;
  mkdirSync(join(root, 'My Data'));
  symlinkSync('My Data', join(root, 'link'));
  const options = readServeOptions([join(root, 'link')]);
  assert.deepEqual(options, { folder: join(root, 'My Data'), bucket: 'my-data', address: '127.0.0.1', port: 9000, readOnly: false });
  assert.deepEqual(['/', '/srv/x', '/srv/runs_2026', '/srv/-é-'].map(bucketOf), ['folder', 'folder', 'runs-2026', 'folder']);
});

test('wrong words get a message that names them', () => {
  using folder = temporaryFolder();
  const root = folder.path;
  writeFileSync(join(root, 'file'), '');
  const wrong = [
    [[], /0 folders/],
    [[root, root], /2 folders/],
    [[join(root, 'missing')], /missing can't be served: ENOENT/],
    [[join(root, 'file')], /it is a file, expected a folder/],
    [[root, '--port', 'x'], /--port x: expected a number/],
    [[root, '--port', '70000'], /--port 70000/],
    [[root, '--address', 'localhost'], /--address localhost: expected an IP address/],
    [[root, '--bucket', 'No'], /--bucket No: it has 2 characters/],
    [[root, '--colour'], /--colour/],
  ] as const;
  for (const [words, message] of wrong) assert.throws(() => readServeOptions(words), message);
});

test('keys are made once, and those of the environment come first', () => {
  using folder = temporaryFolder();
  const root = folder.path;
  const environment = { XDG_CONFIG_HOME: root };
  const keys = findKeys(environment);
  assert.deepEqual(findKeys(environment), keys);
  const file = join(root, 'openlake', '.openlake-keys.json');
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.deepEqual(findKeys({ AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' }), { accessKey: 'a', secretKey: 'b' });
  assert.throws(() => findKeys({ ...environment, AWS_ACCESS_KEY_ID: 'a' }), /AWS_SECRET_ACCESS_KEY is missing/);
  writeFileSync(file, '{"accessKey": 7}');
  assert.throws(() => findKeys(environment), /contains no credentials: delete it/);
});

test('what is printed can be pasted, also where all addresses are served', () => {
  const options = { folder: '/data', bucket: 'data', address: '0.0.0.0', port: 0, readOnly: true };
  const place = { port: 9001, region: 'us-east-1', keys: { accessKey: 'a', secretKey: "b'c" }, environment: {} };
  const text = servingText(options, place);
  assert.match(text, /AWS_ENDPOINT_URL=http:\/\/127\.0\.0\.1:9001\n/);
  assert.match(text, /AWS_SECRET_ACCESS_KEY='b'\\''c'\n/);
  assert.match(text, /read-only/);
  assert.match(text, /not encrypted/);
  const local = servingText({ ...options, address: '::1' }, place);
  assert.match(local, /http:\/\/\[::1\]:9001/);
  assert.doesNotMatch(local, /not encrypted|unset/);
  const environment = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: "b'c", AWS_SESSION_TOKEN: 't' };
  const known = servingText(options, { ...place, environment });
  assert.match(known, /unset AWS_SESSION_TOKEN/);
  assert.ok(!known.includes("b'"), 'a secret of the user is not shown');
});
