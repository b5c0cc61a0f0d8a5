/** The shares of each flow by path, the main fallback, and their text. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Network } from '../../../node/config/settings.ts';
import { FLOWS } from '../../../node/text/transfer-reasons.ts';
import { formatShare, summarizeTransfers, type TransferCount, transferLines } from '../../../node/text/transfer-summary.ts';
import { Network as NetworkSpec } from '../../../operator/api/service.ts';
import { readSource } from '../../architecture/sources.ts';

const MANUAL = readSource('docs/operating/data-paths.md');
const REASONS = Object.entries(FLOWS).flatMap(([flow, { reasons }]) =>
  Object.entries(reasons).map(([reason, known]) => Object.assign({ flow, reason }, known)),
);

function moved(labels: string, gibibytes: number): TransferCount {
  const [flow = '', path = '', reason = ''] = labels.split(' ');
  return { flow, path, reason, bytes: gibibytes * 2 ** 30 };
}

const idle = (idleSeconds: number, labels: string, gibibytes = 1): TransferCount => ({ ...moved(labels, gibibytes), idleSeconds });
const mainReason = (...counts: readonly TransferCount[]) => summarizeTransfers([counts], 'resource').flows[0]?.fallback;

test('the counts of all nodes add up, and the main reason comes with its remedy, as the manual shows it', () => {
  const first = [moved('peer tcp memory', 3), moved('peer rdma_encrypted', 12), moved('client http not_requested', 10)];
  const second = [moved('peer tcp memory', 4), moved('peer tcp slow_peer', 1), moved('client rdma', 30), moved('delivery holder', 0)];
  const shown = /```text\n(.*?)\n```/s.exec(MANUAL)?.[1];
  assert.equal(transferLines(summarizeTransfers([first, second], 'resource')).join('\n'), shown);
});

test('a reason by design gives way to one with a remedy, unless that one is negligible', () => {
  const small = moved('peer tcp small_message', 98);
  assert.equal(mainReason(small, moved('peer tcp transfer_failed', 2))?.reason, 'transfer_failed');
  assert.equal(mainReason(small, moved('peer tcp transfer_failed', 0.5))?.reason, 'small_message');
  assert.equal(mainReason(moved('peer rdma', 1)), undefined);
});

test('a fallback loses its remedy once RDMA has worked after it, and not because the job is over', () => {
  const failed = idle(300, 'client http unreachable', 8);
  const hasRemedy = (...others: readonly TransferCount[]): boolean => mainReason(failed, ...others)?.remedy !== '';
  assert.deepEqual(
    [hasRemedy(), hasRemedy(idle(290, 'client rdma')), hasRemedy(idle(0, 'client direct')), hasRemedy(idle(200, 'client rdma'))],
    [true, true, true, false],
  );
  const working = idle(0, 'client rdma', 2);
  assert.ok(hasRemedy(working, idle(5, 'client http unreachable')), 'it goes on at another node');
  assert.equal(mainReason(failed, working, idle(0, 'client http transfer_failed'))?.reason, 'transfer_failed');
  assert.deepEqual(transferLines(summarizeTransfers([[failed], [working]], 'resource')).slice(2), [
    '    80% unreachable: the nodes cannot reach the clients by RDMA (ended: RDMA has worked since)',
  ]);
});

test('flows, paths and reasons of newer nodes are shown by their names, and older nodes as not counted', () => {
  const newer = [moved('peer pigeon storm', 3), moved('peer rdma', 1), moved('backup tape', 1)];
  assert.deepEqual(transferLines(summarizeTransfers([newer, undefined, [], undefined], 'resource')).slice(1), [
    '  Between nodes, 4.0 GiB: 25% RDMA, 75% pigeon',
    '    75% storm: this release does not know the reason',
    '    Remedy: look it up in the manual of the newest node',
    '  backup, 1.0 GiB: 100% tape',
    '  not counted: 2 nodes without a response',
  ]);
  assert.deepEqual(transferLines(summarizeTransfers([[]], 'file')), ['Data paths, last 15 minutes:', '  no transfers']);
});

test('only all of the bytes are 100%', () => {
  assert.deepEqual([1, 0.9996, 0.9949, 0.0004].map(formatShare), ['100%', '>99.9%', '99.5%', '<0.1%']);
});

test('remedies name fields that exist, in a resource and in the file of a host', () => {
  for (const [settings, { properties }] of [['resource', NetworkSpec] as const, ['file', Network] as const]) {
    const fallbacks = REASONS.map(({ flow, reason }) => summarizeTransfers([[moved(`${flow} slow ${reason}`, 1)]], settings).flows[0]);
    const named = fallbacks.flatMap((flow) => /network\.(\w+)/.exec(flow?.fallback?.remedy ?? '')?.[1] ?? []);
    assert.ok(named.length > 2);
    for (const name of named) assert.ok(name in properties, name);
  }
});

test('the manual has every reason as the status words it', () => {
  const rows = REASONS.map(({ flow, reason, kind, cause, remedy }) =>
    `| \`${flow}\` | \`${reason}\` | ${kind} | ${cause} | ${remedy.replaceAll(/[{}]/g, '`')} |`.replace('|  |', '| |'),
  );
  assert.deepEqual(MANUAL.match(/^\| `\w+` \| `\w+` \|.*$/gm), rows);
});

test('the alert ignores exactly the reasons that are not faults, except a missing NIC', () => {
  const harmless = REASONS.flatMap(({ reason, kind }) => (kind === 'fault' || reason === 'no_device' ? [] : [reason])).join('|');
  const ignored = readSource('helm/operator/files/alerts.yaml').matchAll(/openlake_transfer_bytes_total\{[^}]*reason!~"(.*?)"/g);
  assert.deepEqual(
    Array.from(ignored, ([, names]) => names),
    [harmless, harmless],
  );
});
