/**
 * Whether the tests that CI never runs have passed on a commit. The test runner records their results in a Git note, which worktrees share
 * and `git push` can publish.
 */
import { spawnSync } from 'node:child_process';

const NOTES = 'refs/notes/release-gate';
const COMMAND = 'npm run test:release-gate';
const MAX_NAMED = 3;
/** A note that was merged from two clones names a job twice. The later status in this list counts. */
const PRECEDENCE = ['skipped', 'passed', 'failed'];

/** The latest status of every job of the suite, by name. */
export type GateResults = ReadonlyMap<string, string>;

/** Empty if the suite has not run on this commit. */
export function readGate(checkout: string, commit: string): GateResults {
  const { stdout } = spawnSync('git', ['notes', '--ref', NOTES, 'show', commit], { cwd: checkout, encoding: 'utf8' });
  const results = new Map<string, string>();
  for (const [, status = '', name = ''] of (stdout ?? '').matchAll(/^(.+?): (.+)$/gm)) {
    if (PRECEDENCE.indexOf(status) >= PRECEDENCE.indexOf(results.get(name) ?? '')) results.set(name, status);
  }
  return results;
}

/** Returns Git's message if it fails. */
export function writeGate(checkout: string, commit: string, results: GateResults): string | undefined {
  // A build machine often has no identity.
  const identity = ['-c', 'user.name=OpenLake tests', '-c', 'user.email=tests@openlake.invalid'];
  const input = [...results].map(([name, status]) => `${status}: ${name}\n`).join('');
  const words = [...identity, 'notes', '--ref', NOTES, 'add', '--force', '--file=-', commit];
  const { status, stderr } = spawnSync('git', words, { cwd: checkout, input, encoding: 'utf8' });
  return status === 0 ? undefined : stderr.trim();
}

/** `revision` is a commit, with `-dirty` if files differ from it. */
export function describeGate(checkout: string, revision: string): string {
  const verdict = `the release gate has NOT passed on ${revision.slice(0, 8)}`;
  if (revision.endsWith('-dirty')) return `${verdict} with uncommitted changes: commit them, and run '${COMMAND}'`;
  const results = readGate(checkout, revision);
  if (results.size === 0) return `${verdict}: it has no results. Run '${COMMAND}', or fetch ${NOTES} from where it ran`;
  const others = [...results].flatMap(([name, status]) => (status === 'passed' ? [] : [`${name} (${status})`]));
  if (others.length === 0) return `the release gate passed on ${revision.slice(0, 8)} (${results.size} jobs)`;
  const more = others.length > MAX_NAMED ? ` and ${others.length - MAX_NAMED} more` : '';
  return `${verdict}: ${results.size - others.length} of ${results.size} jobs passed, but not ${others.slice(0, MAX_NAMED).join(', ')}${more}`;
}
