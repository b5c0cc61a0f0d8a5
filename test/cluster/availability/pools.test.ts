/** A local cluster is restarted with a file that replaces its pool by another. The move is paused, interrupted and resumed. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { openlake, openlakeShell, startCluster } from '../cluster.ts';
import { bench } from '../steady-load.ts';
import { inlineCommand } from '../users-page.ts';
import { editPools } from './pool-changes.ts';

const OBJECTS = '--objects 100 --size 200KiB --seed 1 --keep'.split(' ');
const MONITORING = ['alerts', 'dashboard'].map((name) =>
  readFileSync(join(import.meta.dirname, `../../../helm/operator/files/${name}.yaml`), 'utf8'),
);

test('a pool takes over from another', async (context) => {
  await using cluster = await startCluster();
  const { endpoint } = await cluster.waitRedundant();
  await cluster.waitFor('the cluster to be in service', ({ bootstrapped }) => bootstrapped);
  assert.equal((await bench(cluster, [endpoint], ['prepare', ...OBJECTS])).errors, 0);
  const { first, apply, attempt, waitFor } = editPools(cluster);
  const second = { ...first, name: 'p1' };
  const pools = [{ ...first, decommission: true }, second];

  await context.test('a running cluster refuses what needs a restart, and the removal of a pool in use', async () => {
    assert.match((await attempt({ pools, io: { memory: '200Mi' } })).stderr, /Cannot change spec.io without a restart/);
    assert.match((await attempt({ pools: [second] })).stderr, /expected every pool that is in use/);
    assert.deepEqual(
      (await cluster.status()).pools.map(({ name, state }) => [name, state]),
      [['p0', 'Active']],
    );
  });

  await context.test('after a restart with the new file, the new pool is filled first', async () => {
    await cluster.down();
    await apply({ pools, rebalance: { paused: true } });
    const paused = await cluster.waitFor(
      'the pause',
      ({ rebalance, pools: [old] }) => rebalance?.state === 'Paused' && old?.message !== undefined,
    );
    assert.deepEqual(
      paused.pools.map(({ state, message }) => [state, message]),
      [
        ['Active', 'pool p1 is filled first'],
        ['Filling', undefined],
      ],
    );
    assert.ok((paused.pools[0]?.usedBytes ?? 0) >= 100 * 200 * 1024, JSON.stringify(paused.pools));
  });

  await context.test('nodes export what the alert and the dashboard query', async () => {
    const { nodes } = await cluster.status();
    const texts = await Promise.all(nodes.map(async ({ endpoints }) => (await fetch(`${endpoints.admin}/metrics`)).text()));
    for (const name of new Set(MONITORING.join('').match(/openlake_rebalance_\w+/g)))
      assert.match(texts.join('\n'), new RegExp(`^${name}\\{.*set="0"`, 'm'));
    assert.match(texts.join('\n'), /^openlake_rebalance_waiting\{.*reason="Paused".*\} 1$/m);
  });

  await context.test('the move continues although the state file is lost', async () => {
    await cluster.down();
    rmSync(join(cluster.dataFolder, 'state.json'));
    await apply({ pools, rebalance: { ratePerSecond: '1Gi' } });
    const status = await waitFor('p0', 'Decommissioned');
    assert.match(readFileSync(join(cluster.dataFolder, 'env'), 'utf8'), new RegExp(`AWS_ENDPOINT_URL=${status.endpoint}\n`));
    const read = await bench(cluster, [status.endpoint], ['get', ...OBJECTS, '--prepared', '--verify', '--count', '100']);
    assert.deepEqual([read.errors, read.violations], [0, 0], read.failures.join('\n'));
    assert.match((await attempt({ pools: [first, second] })).stderr, /a decommission that has begun cannot be canceled/);
  });

  await context.test('recovery tells drives that are in use from those that are not needed', async () => {
    const current = join(cluster.dataFolder, 'p1-0/drives/d0');
    assert.match((await openlake(['recover', current])).stderr, /stop the nodes that have them open/);
    await cluster.down();
    const command = inlineCommand('openlake recover', 'docs/operating/recovery.md');
    const { code, stdout, stderr } = await openlakeShell(command.replace('DIR', cluster.dataFolder));
    assert.deepEqual([code, stderr], [0, '']);
    assert.match(stdout, /their pool was decommissioned: \S+p0-0\/drives\/d0/);
    assert.match(stdout, /^1 +p1 +2\+2 +\d+ +4\/4/m);
  });
});
