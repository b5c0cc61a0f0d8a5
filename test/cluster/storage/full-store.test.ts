/** A small store is filled until it returns 507. Every step that an administrator takes to free space still works. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { HealView } from '../../../node/admin/schemas.ts';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { pythonFolder } from '../../provision/python-clients.mjs';
import { waitUntil } from '../../support/wait.ts';
import { runProgram } from '../cluster.ts';
import { type FourNodes, fourNodes } from '../four-nodes.ts';

let cluster: FourNodes;

async function step(name: string): Promise<void> {
  const args = [join(import.meta.dirname, '../clients/full_store.py'), name];
  const { code, stdout, stderr } = await runProgram(join(pythonFolder, 'bin/python'), { args, env: cluster.envOf(cluster.root) });
  assert.equal(code, 0, stdout + stderr);
}

before(async () => {
  cluster = await fourNodes({ encryption: { keys: [makeMasterKey('first')] } }, { capacityBytes: 128 * 2 ** 20 });
  await step('fill');
  // A slow drive may have missed a large shard. Once it is full it cannot heal that, and with a node down the key would lack a quorum.
  await waitUntil('every drive to have every shard', async () => {
    const views = (await Promise.all(cluster.nodes.map((node) => node.admin('/v1/heal')))) as readonly HealView[];
    return views.every(({ fullyRedundant, hintsHeld }) => fullyRedundant && hintsHeld === 0);
  });
  await step('top_up');
});
after(() => cluster?.[Symbol.asyncDispose]());

test('keys are revoked and policies change', () => step('revoke'));

test('a quota is set and removed', async () => {
  assert.match(await cluster.run('bucket', 'filler', '--max-objects', '7'), /^0 /);
  assert.match(await cluster.run('bucket', 'filler', '--no-quota'), /^0 /);
});

test('versioned objects of every size are deleted and restored', () => step('undelete'));

test('legal holds and retention change', () => step('lock'));

test('lifecycle rules are stored, and expire versioned objects', () => step('expire'));

test('with a node down, deleting all versions frees the space', async () => {
  await cluster.nodes.at(-1)?.end('SIGKILL');
  await step('free');
});
