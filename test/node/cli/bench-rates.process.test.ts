/** `openlake bench` against a server that takes and answers everything: rates that the measured times allow. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { listen } from '../listen.ts';

const program = join(import.meta.dirname, '../../../node/cli/bench.ts');

type Figures = { readonly name: string; readonly count: number; readonly meanUs: number; readonly perSecond?: number };

async function bench(words: readonly string[]): Promise<string> {
  const server = createServer((request, response) => {
    request.resume().on('end', () => response.end('answer'));
  });
  const keys = { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' };
  const options = ['--endpoint', `http://127.0.0.1:${await listen(server)}`, '--objects', '50', '--concurrency', '1', '--keep'];
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [program, ...words, ...options], { env: { ...process.env, ...keys } });
    return stdout;
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

/** The rate of an operation is one that a single connection, which does one thing after the other, had the time for. */
function assertSoundRate(operations: readonly Figures[], name: string): void {
  const figures = operations.find((candidate) => candidate.name === name);
  assert.ok(figures?.perSecond !== undefined && figures.perSecond > 0, `${name} has a rate`);
  // A hundredth for rounding.
  assert.ok(figures.perSecond <= 1.01 * (1e6 / figures.meanUs), `${figures.perSecond}/s at ${figures.meanUs} us each`);
}

test('a preparation alone has the rate at which it went', async () => {
  const { operations } = JSON.parse(await bench(['prepare', '--json'])) as { readonly operations: readonly Figures[] };
  assertSoundRate(operations, 'prepare');
  assert.match(await bench(['prepare']), /^prepare +50 +0 +0 +\d+ /m);
});

test('a preparation before something else has no rate, as the measured time is not its own', async () => {
  const report = JSON.parse(await bench(['get', '--count', '50', '--json'])) as { readonly operations: readonly Figures[] };
  assertSoundRate(report.operations, 'get');
  assert.equal(report.operations.find(({ name }) => name === 'prepare')?.perSecond, undefined);
});
