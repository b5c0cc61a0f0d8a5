/** A layout with moves in a node's file, in the record on its drives, and in the files of hosts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeProblem } from '../../../node/config/check.ts';
import { type HostRecord, withLayout } from '../../../node/config/host/record.ts';
import { decodeLayoutRecord, encodeLayoutRecord, layoutKeysOf, layoutOf, layoutRecordOf } from '../../../node/config/layout-record.ts';
import { recoverLayout } from '../../../node/config/layout-recovery.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import { compareConfigs, takeLiveKeys } from '../../../node/config/reload.ts';
import { renderLaterKeys, renderNodeConfig } from '../../../node/config/render.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { appendLaterKeys } from '../../../node/config/toml.ts';
import { withMove, withoutMoves, withSets } from '../../../node/layout/moves.ts';
import { withPools } from '../../../node/layout/next-layout.ts';
import type { Layout } from '../../../node/layout/succession.ts';
import { FIRST, pool } from '../layout/pool-fixture.ts';
import { type HostText, hostText } from './host-text.ts';

const first = { ...FIRST, sets: FIRST.sets.map((set) => ({ ...set, pool: 'hosts' })) };
const joined = withPools(first, [pool('b')]);
const filling = withMove(joined, new Map([[2, 100]]).set(3, 100));
const draining = withMove(withoutMoves(filling), new Map([[0, 0]]).set(1, 0));
const drained = withoutMoves(draining);
const shrunk = withSets(drained, drained.sets.slice(2));

const EIGHT: HostText = { self: 4, disks: Array(8).fill(2), pools: { 4: 'b', 5: 'b', 6: 'b', 7: 'b' }, tables: '[[pools]]\nname = "b"\n' };

function parsed(text: string, record?: HostRecord) {
  const result = parseNodeConfig(text, record);
  if (result.kind === 'invalid') assert.fail(result.problems.map(describeProblem).join('; '));
  return result;
}

function problemOf(text: string, record?: HostRecord): string {
  const result = parseNodeConfig(text, record);
  return result.kind === 'ok' ? '' : result.problems.map(describeProblem).join('; ');
}

function recordOf(layout: Layout): HostRecord {
  const record = { cluster: 'c'.repeat(32), whole: true, served: true, settings: { region: 'us-east-1' } };
  return withLayout(record, layout, parsed(hostText(EIGHT)).wishes?.hosts ?? []);
}

const configOf = (layout: Layout): NodeConfig => parsed(hostText(EIGHT), recordOf(layout)).config;

test('every step is live on a node that stays, also when the sets before its own leave', () => {
  const configs = [joined, filling, withoutMoves(filling), draining, drained, shrunk].map(configOf);
  configs.reduce((current, next) => {
    const { live, restart, refused } = compareConfigs(current, next);
    assert.deepEqual([restart, refused], [[], []]);
    assert.deepEqual(takeLiveKeys(current, next, live), next);
    return next;
  });
});

test('moves survive rendering, as ordinary keys and as later keys', () => {
  const config = { ...configOf(draining), rebalance: { paused: true } };
  assert.deepEqual(parsed(renderNodeConfig(config)).config, config);
  const { moves, rebalance, layout, ...rest } = config;
  const { epoch, hash, ...laterLayout } = layout;
  const older = renderNodeConfig({ ...rest, layout: { epoch, hash } });
  assert.deepEqual(parsed(appendLaterKeys(older, renderLaterKeys({ layout: laterLayout, moves, rebalance }))).config, config);
  // A node that ignores the moves must not serve by the last weights.
  assert.match(problemOf(older), /^layout.hash/);
  const short = renderNodeConfig({ ...config, moves: [{ epoch: 5, weights: [100] }] });
  assert.match(problemOf(short), /^moves\[0\].weights = 1 entries: expected one weight for each of the 4 \[\[sets\]\]/);
});

test('the drives restore a layout in the middle of a move', () => {
  const config = configOf(draining);
  const record = decodeLayoutRecord(encodeLayoutRecord(layoutRecordOf(config)));
  assert.equal(record.format, 2);
  const result = recoverLayout(config.cluster.id, [{ name: 'node-4', drives: [], record }]);
  assert.deepEqual(result.kind === 'recovered' && layoutKeysOf(result.recovery), layoutKeysOf(layoutOf(config)));
});

test("a pool in a host's file changes no layout by itself", () => {
  const [plain, wishing] = [parsed(hostText()).config, parsed(hostText({ ...EIGHT, self: 0 })).config];
  assert.deepEqual([wishing.layout, wishing.nodes], [plain.layout, plain.nodes]);
});

test('a host whose file lacks a pool follows the layout, but a file that changes a pool is rejected', () => {
  const tables = `[secrets]\npeer_secrets = ["${'ab'.repeat(32)}"]\nadmin_token = "${'cd'.repeat(32)}"\n`;
  const withoutPool = hostText({ top: { s3_tls: '"disabled"', rpc_tls: '"disabled"' }, tables });
  const { config, hostWarnings } = parsed(withoutPool, recordOf(filling));
  assert.deepEqual([config.nodes.length, hostWarnings], [8, ['pool b is in the cluster, but not in this file']]);
  const recoded = hostText({ ...EIGHT, tables: `${EIGHT.tables}default_parity_count = 1\n` });
  assert.match(problemOf(recoded, recordOf(filling)), /^pool b has 3\+1 on nodes 4 \(2 disks\).*: expected 2\+2 on nodes 4/);
  const renamed = hostText(EIGHT).replaceAll('"b"', '"c"');
  assert.match(problemOf(renamed, recordOf(filling)), /^pool of node \d = "c": expected the pool with which the node joined/);
});

test('mistakes in pools name their key', () => {
  assert.match(problemOf(hostText({ ...EIGHT, tables: '' })), /^nodes\[4\].pool = "b": expected a name in \[\[pools\]\]/);
  assert.match(problemOf(hostText({ tables: '[[pools]]\nname = "b"\n' })), /^pools\[0\].name = "b": expected the pool of some entry/);
  assert.match(
    problemOf(hostText({ ...EIGHT, tables: `${EIGHT.tables}set_drive_count = 3\n` })),
    /^pools\[0\].set_drive_count = 3: .* of pool b/,
  );
  assert.match(problemOf(hostText({ top: { layout_host: '9' } })), /^layout_host = 9: expected an id listed/);
  const leaving = hostText({ ...EIGHT, top: { layout_host: '5' }, tables: `${EIGHT.tables}decommission = true\n` });
  assert.match(problemOf(leaving), /^layout_host = 5: expected a host of a pool that is not decommissioned/);
  assert.match(
    problemOf(hostText({ tables: '[rebalance]\nrate_bytes_per_second = 0\n' })),
    /^rebalance.rate_bytes_per_second = 0: expected/,
  );
});
