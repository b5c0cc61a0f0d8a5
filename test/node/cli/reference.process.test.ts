/** The command reference is what the commands print. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CLI_PAGE, cliPage } from '../../architecture/cli-page.ts';
import { readSource } from '../../architecture/sources.ts';

test('docs/reference/cli.md has the current help of every command', async () => {
  const page = await cliPage();
  assert.match(page, /^## openlake fabric\n\n```text\n.*openlake fabric/m);
  assert.equal(readSource(CLI_PAGE), page, 'run: npm run generate');
});
