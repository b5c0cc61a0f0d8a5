/** YAML that was pasted from a web page. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { readYamlDocuments } from '../../../operator/local/resource/yaml-documents.ts';

test('a pasted character in the syntax is named with its line', () => {
  const cases = [
    ['  prefix:\u00a0logs/', '00A0'],
    ['  prefix: \u00a0logs/', '00A0'],
    ['  prefix\u00a0: logs/', '00A0'],
    ['  prefix: logs/\u00a0', '00A0'],
    ['  prefix: logs/\u00a0# old ones', '00A0'],
    ['  prefix: "logs/"\u00a0', '00A0'],
    ['\u00a0\u00a0prefix: logs/', '00A0'],
    [' \u00a0prefix: logs/', '00A0'],
    ['\u00a0', '00A0'],
    ['  -\u00a0name: p0', '00A0'],
    ['  filter: { prefix:\u202flogs/ }', '202F'],
    ['  names: [d0,\u2003d1]', '2003'],
    ['  policy:\u00a0|', '00A0'],
    ['  policy: |\u00a0', '00A0'],
    ['  memory: 8\u00a0Gi', '00A0'],
    ['---\u00a0', '00A0'],
    ['  prefix: logs/\u200b', '200B'],
    ['  pre\u00adfix: logs/', '00AD'],
    ['  \ufeffprefix: logs/', 'FEFF'],
    ['  prefix: \u201clogs/\u201d', '201C'],
    ['  prefix: \u2018logs/\u2019', '2018'],
    ['  prefix: "logs/\u201d', '201D'],
    ['  names: [\u201ca, b\u201d]', '201C'],
    ['  \u2013 name: p0', '2013'],
    ['  prefix\uff1alogs/', 'FF1A'],
  ] as const;
  for (const [line, code] of cases)
    assert.throws(
      () => readYamlDocuments(`# caf\u00e9\nspec:\n${line}\n`),
      new RegExp(`^Error: line 3, column \\d+ has .*U\\+${code}`),
      line,
    );
});

test('the same characters stay in comments and in text', () => {
  const text = [
    '\ufeff# a\u00a0\u201ccomment\u201d\u200b',
    'quoted: "\u00a0\u201clogs/\u201d\u200b"',
    "single: 'he said \u201cno\u201d'",
    'plain: 10\u00a0km to \u201chome\u201d \u2013 it\u2019s far',
    'colon: Attention:\u00a0chaud',
    'opening: \u201cHome\u201d is far',
    'emoji: \u{1f469}\u200d\u{1f4bb}',
    'persian: \u0645\u06cc\u200c\u0631\u0648\u0645',
    'block: |',
    '  \u00a0\u201cany\u201d\u200b',
    'list:',
    '  - two\u00a0words',
  ].join('\n');
  assert.deepEqual(readYamlDocuments(text)[0]?.value, parse(text));
});
