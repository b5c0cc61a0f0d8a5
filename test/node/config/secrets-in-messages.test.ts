/** Whatever mistake is made in a file that holds secrets, no message holds any of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { describeProblem } from '../../../node/config/check.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import { renderNodeConfig } from '../../../node/config/render.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { hostText } from './host-text.ts';
import { sampleConfig } from './sample-config.ts';

/** This much of a secret is not to be seen either. */
const PIECE_CHARACTERS = 10;

const hex = fc.string({ unit: fc.constantFrom(...'0123456789abcdef'), minLength: 32, maxLength: 64 });
const printable = fc.string({
  unit: fc.integer({ min: 0x21, max: 0x7e }).map((code) => String.fromCharCode(code)),
  minLength: 16,
  maxLength: 40,
});

type Secrets = {
  readonly peer: readonly [string, string];
  readonly token: string;
  readonly keys: readonly [string, string];
  readonly master: readonly [string, string];
};
const masterKey = fc.uint8Array({ minLength: 32, maxLength: 32 }).map((bytes) => Buffer.from(bytes).toString('base64'));
const anySecrets: fc.Arbitrary<Secrets> = fc.record({
  peer: fc.tuple(hex, hex),
  token: printable,
  keys: fc.tuple(printable, printable),
  master: fc.tuple(masterKey, masterKey),
});

function nodeFile({ peer, token, keys, master }: Secrets): string {
  const config: NodeConfig = {
    ...sampleConfig(),
    secrets: { peer_secrets: [...peer], admin_token: token },
    encryption: { keys: master.map((key, index) => `key-${index}:${key}`) },
    credentials: keys.map((secret_key, index) => ({ access_key: `AKIASAMPLE${index}`, secret_key })),
  };
  return renderNodeConfig(config);
}

/** The inside of a TOML string. */
function quote(text: string): string {
  return JSON.stringify(text).slice(1, -1);
}

function hostFile({ token, keys, master }: Secrets): string {
  return hostText({
    credentials: keys.map((secret, index) => [`AKIASAMPLE${index}`, quote(secret)]),
    tables: `[secrets]\nadmin_token = "${quote(token)}"\n[encryption]\nkeys = ["a:${master[0]}"]\n`,
  });
}

/** What goes wrong in one place of a text when it is edited by hand; `at` chooses the place. */
const mistakes: Readonly<Record<string, (text: string, at: number) => string>> = {
  'a character is missing': (text, at) => text.slice(0, at) + text.slice(at + 1),
  'a character is typed twice': (text, at) => text.slice(0, at) + text.charAt(at) + text.slice(at),
  'another character': (text, at) => text.slice(0, at) + '"\'=:#[]{},.\\\n x'.charAt(at % 16) + text.slice(at + 1),
  'a line is missing': (text, at) => onLine(text, at, () => []),
  'a line stands twice': (text, at) => onLine(text, at, (line) => [line, line]),
  'a line is broken in two': (text, at) => `${text.slice(0, at)}\n${text.slice(at)}`,
  'two lines are joined': (text, at) => text.slice(0, text.indexOf('\n', at)) + text.slice(text.indexOf('\n', at) + 1),
  'a colon as in YAML': (text, at) => onLine(text, at, (line) => [line.replace(/ = /, ': ')]),
  'no sign between key and value': (text, at) => onLine(text, at, (line) => [line.replace(/ = /, ' ')]),
  'no quotes': (text, at) => onLine(text, at, (line) => [line.replaceAll('"', '')]),
  'single quotes': (text, at) => onLine(text, at, (line) => [line.replaceAll('"', "'")]),
  'typographic quotes': (text, at) => onLine(text, at, (line) => [line.replaceAll('"', '”')]),
  'three quotes in front': (text, at) => onLine(text, at, (line) => [line.replace('"', '"""')]),
  'another key': (text, at) => onLine(text, at, (line) => [line.replace(/^\w+/, (key) => key.slice(0, -2))]),
  'key and value swapped': (text, at) => onLine(text, at, (line) => [line.replace(/^(\w+) = (.*)$/, '$2 = "$1"')]),
  'a list in place of a value': (text, at) => onLine(text, at, (line) => [line.replace(/ = (.*)$/, ' = [$1]')]),
  'a value in place of a list': (text, at) => onLine(text, at, (line) => [line.replace(/[[\]]/g, '')]),
  'a table in place of a list of tables': (text, at) => onLine(text, at, (line) => [line.replace(/^\[\[(.*)\]\]$/, '[$1]')]),
  'a value in place of a table': (text, at) => onTable(text, at, (name, lines) => `${name} = ${lines[0]?.replace(/^.* = /, '') ?? '""'}\n`),
  'a value in a line with the table': (text, at) => onTable(text, at, (name, lines) => `${name} = { ${lines.join(', ')} }\n`),
  'the two keys of a pair swapped': (text) =>
    text.replaceAll('access_key', 'x_key').replaceAll('secret_key', 'access_key').replaceAll('x_key', 'secret_key'),
};

function onLine(text: string, at: number, change: (line: string) => readonly string[]): string {
  const lines = text.split('\n');
  const index = text.slice(0, at).split('\n').length - 1;
  return lines.toSpliced(index, 1, ...change(lines[index] ?? '')).join('\n');
}

/** Replaces the table around a place by something else, which then stands at the top. */
function onTable(text: string, at: number, change: (name: string, lines: readonly string[]) => string): string {
  const start = text.lastIndexOf('\n[', at) + 1;
  const next = text.indexOf('\n[', start);
  const end = next < 0 ? text.length : next + 1;
  const [header = '', ...lines] = text.slice(start, end).split('\n');
  const name = /\w+/.exec(header)?.[0] ?? 'x';
  return (
    change(
      name,
      lines.filter((line) => line !== ''),
    ) +
    text.slice(0, start) +
    text.slice(end)
  );
}

function assertNothingShown(messages: string, secrets: readonly string[]): void {
  for (const secret of secrets) {
    for (let at = 0; at + PIECE_CHARACTERS <= secret.length; at += 1) {
      const piece = secret.slice(at, at + PIECE_CHARACTERS);
      assert.ok(!messages.includes(piece), `${JSON.stringify(piece)} of a secret stands in:\n${messages}`);
    }
  }
}

/** Parsing a valid short file derives secrets from its credentials, slowly by design, so these are few. */
const fewSecrets = fc.constantFrom(...(await fc.sample(anySecrets, { seed: 1, numRuns: 3 })));

const forms = {
  'long form': { write: nodeFile, secrets: anySecrets, runs: 100 },
  'short form': { write: hostFile, secrets: fewSecrets, runs: 30 },
};

type Mistake = (text: string, place: number) => string;

/** Returns how often there was a message. */
async function assertMessagesHide({ write, secrets: anyOnes, runs: numRuns }: (typeof forms)['long form'], make: Mistake): Promise<number> {
  let refused = 0;
  await fc.assert(
    fc.property(anyOnes, fc.nat(), (secrets, place) => {
      const result = parseNodeConfig(make(write(secrets), place));
      if (result.kind === 'ok') return;
      refused += 1;
      assertNothingShown(result.problems.map(describeProblem).join('\n'), [
        ...secrets.peer,
        secrets.token,
        ...secrets.keys,
        ...secrets.master,
      ]);
    }),
    { numRuns },
  );
  return refused;
}

for (const [name, form] of Object.entries(forms)) {
  for (const [mistake, make] of Object.entries(mistakes)) {
    test(`no secret is shown, ${name}: ${mistake}`, async () => {
      await assertMessagesHide(form, (text, place) => make(text, place % text.length));
    });
  }

  test(`no secret is shown, ${name}: several mistakes`, async () => {
    const all = Object.values(mistakes);
    const make: Mistake = (text, place) => {
      let wrong = text;
      for (let rest = place; rest > 0; rest = Math.floor(rest / 1009)) {
        wrong = all[rest % all.length]?.(wrong, (rest * 7919) % wrong.length) ?? '';
      }
      return wrong;
    };
    const refused = await assertMessagesHide({ ...form, runs: 5 * form.runs }, make);
    assert.ok(refused > form.runs, 'hardly any mistake was refused');
  });
}
