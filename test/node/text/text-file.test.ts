/** Text files as editors save them: the same text comes out, and what is too long is refused. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse as parseYaml } from 'yaml';
import { parseToml } from '../../../node/config/toml.ts';
import { decodeText, readTextFile } from '../../../node/text/text-file.ts';

const TEXT = 'name = "Größe 👍"\nnext = 1\n';

const latin = (text: string): Buffer => Buffer.from(`# Größe\r\n${text}\r\n`, 'latin1');
const swapped = (bytes: Buffer): Buffer => Buffer.from(bytes).swap16();

const forms: Readonly<Record<string, Buffer>> = {
  'UTF-8': Buffer.from(TEXT),
  'UTF-8 with a byte-order mark': Buffer.from(`\uFEFF${TEXT}`),
  'UTF-16LE with a byte-order mark': Buffer.from(`\uFEFF${TEXT}`, 'utf16le'),
  'UTF-16BE with a byte-order mark': swapped(Buffer.from(`\uFEFF${TEXT}`, 'utf16le')),
  'UTF-16LE': Buffer.from(TEXT, 'utf16le'),
  'UTF-16BE': swapped(Buffer.from(TEXT, 'utf16le')),
  'CR LF': Buffer.from(TEXT.replaceAll('\n', '\r\n')),
  'UTF-16LE with CR LF': Buffer.from(`\uFEFF${TEXT.replaceAll('\n', '\r\n')}`, 'utf16le'),
};

for (const [name, bytes] of Object.entries(forms)) {
  test(`a file in ${name} says the same`, () => assert.equal(decodeText(bytes), TEXT));
}

test('short files are read as they are', () => {
  for (const text of ['', 'a', 'ab', 'abc', '\n']) assert.equal(decodeText(Buffer.from(text)), text);
});

test('UTF-16 that is cut within a character is named', () => {
  assert.throws(() => decodeText(Buffer.from(`\uFEFF${TEXT}`, 'utf16le').subarray(0, 11)), /UTF-16.*UTF-8/);
});

test('a file is read whole up to its limit, and refused above it', () => {
  const folder = mkdtempSync(join(tmpdir(), 'openlake-text-'));
  try {
    const file = join(folder, 'long');
    const text = 'x'.repeat(200_000);
    writeFileSync(file, text);
    assert.equal(readTextFile(file, { maximumBytes: 200_000 }), text);
    assert.throws(() => readTextFile(file, { maximumBytes: 199_999 }), /longer than 199999 bytes/);
    assert.throws(() => readTextFile(join(folder, 'none')), /ENOENT/);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('Windows-1252 is refused by its line, except in comments', () => {
  const formats = [
    { parse: parseYaml, refused: ['prefix: büro/', 'prefix: "a #ü"', 'prefix: a#ü', 'größe: 1'], accepted: ['  # für', 'a: 1 # für'] },
    { parse: parseToml, refused: ['dirs = ["/büro"] # x', 'a = "\\" #ü"'], accepted: ['a = "#" # für', 'a = 1#für'] },
  ];
  for (const { parse, refused, accepted } of formats) {
    for (const line of refused) assert.throws(() => decodeText(latin(line), { parse }), /line 2 is not UTF-8/, line);
    for (const line of accepted) assert.equal(decodeText(latin(line), { parse }).split('\n')[1], line.replace('ü', '\ufffd'));
  }
  assert.throws(() => decodeText(Buffer.from('{\n"Sid": "#ü"}', 'latin1')), /line 2 is not UTF-8/);
  assert.match(JSON.stringify(parseToml(decodeText(latin('größe = 1'), { parse: parseToml }))), /line 2, column 3.*not UTF-8/);
});

test('U+FFFD in a valid file is a character like any other', () => assert.equal(decodeText(Buffer.from('a\ufffd')), 'a\ufffd'));

test('truncated UTF-16 is named, and not left to the parser', () => {
  assert.throws(() => decodeText(Buffer.from('\ufeffa: 1\n', 'utf16le').subarray(0, -1), { parse: parseYaml }), /truncated UTF-16/);
});
