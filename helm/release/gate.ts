/**
 * Whether the tests that CI never runs have passed on a commit. The test runner records their results in a Git note, which worktrees share
 * and `git push` can publish.
 */
import { spawnSync } from 'node:child_process';

const NOTES = 'refs/notes/release-gate';
const COMMAND = 'npm run test:release-gate';
const MAX_NAMED = 3;

/** A line of the note. Lines are only appended, so the union of two clones' notes loses nothing. */
export type GateEntry = { readonly time: string; readonly status: string; readonly seed: number; readonly name: string };

/** Oldest first. Empty if the suite has not run on this commit. Lines name their commit, because Git can copy a note to an amended one. */
export function readGate(checkout: string, commit: string): readonly GateEntry[] {
  const { stdout } = spawnSync('git', ['notes', '--ref', NOTES, 'show', commit], { cwd: checkout, encoding: 'utf8' });
  return [...(stdout ?? '').matchAll(new RegExp(`^(\\S+) ${commit} seed (\\d+) (.+?): (.+)$`, 'gm'))]
    .map(([, time = '', seed, status = '', name = '']) => ({ time, status, seed: Number(seed), name }))
    .toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time));
}

/** Returns Git's message if it fails. */
export function appendToGate(checkout: string, commit: string, entries: readonly GateEntry[]): string | undefined {
  // A build machine often has no identity.
  const identity = ['-c', 'user.name=OpenLake tests', '-c', 'user.email=tests@openlake.invalid'];
  const input = entries.map(({ time, seed, status, name }) => `${time} ${commit} seed ${seed} ${status}: ${name}\n`).join('');
  const words = [...identity, 'notes', '--ref', NOTES, 'append', '--file=-', commit];
  const { status, stderr } = spawnSync('git', words, { cwd: checkout, input, encoding: 'utf8' });
  return status === 0 ? undefined : stderr.trim();
}

/** The status of each job. Only a later pass with the same seed clears a failure: another seed tests something else. */
function statusByJob(entries: readonly GateEntry[]): ReadonlyMap<string, string> {
  const statuses = new Map<string, string>();
  for (const name of new Set(entries.map((entry) => entry.name))) {
    const own = entries.filter((entry) => entry.name === name);
    const latestBySeed = new Map(
      own.filter(({ status }) => status === 'passed' || status === 'failed').map(({ seed, status }) => [seed, status]),
    );
    const [failedSeed] = [...latestBySeed].find(([, status]) => status === 'failed') ?? [];
    if (failedSeed !== undefined) statuses.set(name, `failed with --seed ${failedSeed}`);
    else if (latestBySeed.size > 0) statuses.set(name, 'passed');
    else statuses.set(name, own.some(({ status }) => status === 'skipped') ? 'skipped' : 'not run');
  }
  return statuses;
}

/** `revision` is a commit, with `-dirty` if files differ from it. */
export function describeGate(checkout: string, revision: string): string {
  const verdict = `the release gate has NOT passed on ${revision.slice(0, 8)}`;
  const results = statusByJob(readGate(checkout, revision.replace(/-dirty$/, '')));
  if (revision.endsWith('-dirty')) {
    const failed = [...results].flatMap(([name, status]) => (status.startsWith('failed') ? [`. Fix ${name} first (${status})`] : []));
    return `${verdict} with uncommitted changes: commit them, and run '${COMMAND}'${failed[0] ?? ''}`;
  }
  if (results.size === 0) return `${verdict}: it has no results. Run '${COMMAND}', or fetch ${NOTES} from where it ran`;
  const others = [...results].flatMap(([name, status]) => (status === 'passed' ? [] : [`${name} (${status})`]));
  if (others.length === 0) return `the release gate passed on ${revision.slice(0, 8)} (${results.size} jobs)`;
  const more = others.length > MAX_NAMED ? ` and ${others.length - MAX_NAMED} more` : '';
  return `${verdict}: ${results.size - others.length} of ${results.size} jobs passed, but not ${others.slice(0, MAX_NAMED).join(', ')}${more}`;
}
