/** A slow member is logged when it becomes slow and when that ends. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createLog } from '../../../../node/main/log.ts';
import { slowWatch } from '../../../../node/main/watchers/slow-watch.ts';
import { sampleSlowMember } from '../../sample-slow-member.ts';

test('new probe times cause no further lines', () => {
  const lines: string[] = [];
  const watch = slowWatch(createLog({ level: 'info', wallMs: () => 0, write: (line) => lines.push(line) }));
  const slow = sampleSlowMember(3, 'Drive', { drive: 1 });
  for (const members of [[], [slow], [{ ...slow, probeMs: 900, seconds: 80 }], [], []]) watch(members);
  assert.equal(lines.length, 2);
  assert.match(lines[0] ?? '', /warn .*a member is slow.*member=3 cause=Drive drive=1 probe_ms=640.4 usual_ms=2.04 witnesses="?1,2/);
  assert.match(lines[1] ?? '', /info .*no longer slow.*member=3 cause=Drive drive=1 seconds=80/);
});
