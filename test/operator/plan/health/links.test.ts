/** The linked buckets in a cluster's status, and in `kubectl openlake status`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LinkView } from '../../../../node/admin/schemas.ts';
import { describeCluster } from '../../../../operator/cli/kube/describe-cluster.ts';
import { describeLinks } from '../../../../operator/plan/health/links.ts';

const NOW_MS = Date.parse('2026-01-31T12:00:00Z');

function view(bucket: string, state: string, more: Partial<LinkView> = {}): LinkView {
  const faults = { stuckCount: 0, differenceCount: 0, unreadableCount: 0, verifiedMs: 0 };
  return { bucket, state, lagSeconds: 0, pendingObjects: 0, pendingDeletes: 0, pendingBytes: 0, ...faults, ...more };
}

test('the plugin shows each link once, and those with a reason first', () => {
  const lost = view('lost', 'Diverged', { differenceCount: 200, unreadableCount: 1, verifiedMs: NOW_MS });
  const reports = [[view('busy', 'Syncing', { lagSeconds: 89.5 }), lost], [lost], [view('old', 'Synced', { unverifiedSinceMs: 0 })]];
  const status = { observedGeneration: 1, conditions: [], links: describeLinks({ reports, previous: [], nowMs: NOW_MS }) };
  const lines = describeCluster({ metadata: { generation: 1 }, status }, [])
    .split('Linked buckets:\n')[1]
    ?.split('\n');
  assert.deepEqual(
    lines?.map((line) => line.trim().split(/ {2,}/)),
    [
      ['BUCKET', 'STATE', 'LAG', 'VERIFIED', 'REASON'],
      ['lost', 'Diverged', '0s', '2026-01-31T12:00:00Z', '200 differences from the remote; 1 key cannot be read from the remote'],
      ['old', 'Synced', '0s', '-', 'not verified for over a day'],
      ['busy', 'Syncing', '1m30s', '-', '-'],
      ['For details and keys, run: openlake remote status BUCKET'],
    ],
  );
});

test('a busy link changes the status every 30 seconds, a fault at once, and an idle link never', () => {
  const previous = describeLinks({ reports: [[view('a', 'Synced')]], previous: [], nowMs: NOW_MS });
  const after = (seconds: number, link: LinkView) => describeLinks({ reports: [[link]], previous, nowMs: NOW_MS + seconds * 1000 });
  assert.deepEqual([after(3600, view('a', 'Synced')), after(29, view('a', 'Syncing', { lagSeconds: 3 }))], [previous, previous]);
  assert.deepEqual([after(30, view('a', 'Syncing'))[0]?.state, after(1, view('a', 'Denied'))[0]?.state], ['Syncing', 'Denied']);
});

test('the link of a leader that does not respond is Unknown for five minutes', () => {
  const previous = describeLinks({ reports: [[view('a', 'Synced')]], previous: [], nowMs: NOW_MS });
  assert.deepEqual(describeLinks({ reports: [[], []], previous, nowMs: NOW_MS }), []);
  const unknown = describeLinks({ reports: [[], undefined], previous, nowMs: NOW_MS });
  assert.equal(unknown[0]?.state, 'Unknown');
  const later = (seconds: number) => describeLinks({ reports: [[], undefined], previous: unknown, nowMs: NOW_MS + seconds * 1000 });
  assert.deepEqual([later(299), later(300)], [unknown, []]);
});

test('the limit of 100 links hides no fault', () => {
  const links = [...Array.from({ length: 150 }, (_, index) => view(`a${index}`, 'Synced')), view('z', 'Diverged')];
  const shown = describeLinks({ reports: [links], previous: [], nowMs: NOW_MS });
  assert.deepEqual([shown.length, shown[0]?.reason], [100, 'an import that would drop local data is held']);
});
