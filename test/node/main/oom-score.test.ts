/** A node is not the first that the kernel ends; where that cannot be changed, it logs that and continues. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createLog } from '../../../node/main/log.ts';
import { adjustOomScore } from '../../../node/main/oom-score.ts';

function read(): string {
  return readFileSync('/proc/self/oom_score_adj', 'utf8').trim();
}

test('the score is what was asked for, and a wrong one is told', () => {
  const lines: string[] = [];
  const log = createLog({ level: 'info', wallMs: () => 0, write: (line) => lines.push(line) });
  const before = Number(read());
  adjustOomScore(undefined, log);
  assert.equal(read(), String(before));
  // Everybody may raise it.
  adjustOomScore(String(before + 1), log);
  assert.equal(read(), String(before + 1));
  assert.deepEqual(lines, []);
  adjustOomScore('first', log);
  assert.match(lines.join(''), /OOM_SCORE_ADJUST cannot be set.*wanted=first.*EINVAL/);
  assert.equal(read(), String(before + 1));
});
