/** Typed buckets, folders and prefixes are normalized or refused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { formatPercent } from '../../../node/console/app/ui/format.ts';
import { prefixProblem, readFolder, readLocation } from '../../../node/console/app/ui/typed-paths.ts';

test('all usual spellings of a folder name the same one', () => {
  for (const text of [
    'a/b',
    'a/b/',
    '/a/b',
    '//a//b//',
    ' a / b ',
    'a/b\n',
    's3://data/a/b',
    ' S3://data//a/b/',
    'arn:aws:s3:::data/a/b',
  ]) {
    assert.deepEqual(readFolder(text, 'data'), { folder: 'a/b/' }, text);
  }
  for (const text of ['', ' ', '/', 's3://data']) assert.deepEqual(readFolder(text, 'data'), { folder: '' }, text);
  assert.deepEqual(readFolder('my run/v1..2'), { folder: 'my run/v1..2/' });
});

test('a folder that would not mean what it says is refused', () => {
  for (const [text, expected] of [
    ['a/../b', /does not resolve "\.\."/],
    ['./a', /does not resolve "\."/],
    ['team/*', /Wildcards/],
    ['*', /Wildcards/],
    [`home/\${aws:username}`, /Variables/],
    ['a\u0015b', /control character/],
    ['a\u200b', /invisible/],
    ['a\\b', /Separate folders/],
    ['https://s3.example.com/data/a', /not an address/],
    ['gs://data/a', /not an address/],
    ['/s3://data/a', /not an address/],
    ['s3:/data/a', /not an address/],
    ['s3://other/a', /not in the bucket data/],
    ['é'.repeat(512), /1025 bytes/],
  ] as const) {
    assert.match(readFolder(text, 'data').problem ?? '', expected, text);
  }
  assert.match(readFolder('s3://data/a').problem ?? '', /not a URI/);
});

test('an accepted folder is canonical, and reads as itself', async () => {
  const unit = fc.constantFrom('a', 'b', '/', '.', ' ', '*', '\n', '\u0015', 's3://data');
  await fc.assert(
    fc.property(fc.string({ unit }), (text) => {
      const { folder } = readFolder(text, 'data');
      if (folder === undefined) return;
      assert.doesNotMatch(folder, /^[/ ]|\/[/ ]| \/|[^/]$|(^|\/)(\.\.?|\*+)\/|\p{Cc}/u);
      assert.deepEqual(readFolder(folder, 'data'), { folder });
    }),
  );
});

test('a location has a valid bucket name', () => {
  for (const text of ['data/a', ' s3://data/a/ ', '/data//a']) assert.deepEqual(readLocation(text), { bucket: 'data', folder: 'a/' });
  for (const text of ['', '..', 'Data', 'data\u0015echo', 'da*']) assert.match(readLocation(text).problem ?? '', /not a bucket name/);
});

test('the prefix of a lifecycle rule is refused if no usual key has it', () => {
  for (const prefix of ['/tmp/', 'a//b', 'tmp/*', '*.log', 'tmp/ ', 's3://data/tmp/', 's3:/data/', '../a', './'])
    assert.ok(prefixProblem(prefix), prefix);
  for (const prefix of ['tmp/', 'tmp', 'a b/c', '.', 'a/.']) assert.equal(prefixProblem(prefix), undefined, prefix);
});

test('only none is 0%, and only all is 100%', () => {
  assert.deepEqual([0, 0.001, 0.5, 0.99, 0.996, 1].map(formatPercent), ['0%', '<1%', '50%', '99%', '>99%', '100%']);
});
