/**
 * Whether the tests that CI never runs have passed on a commit. The test runner records their results in a tracked file, under a hash of
 * all other tracked files. So committing the record keeps it valid, and any other change invalidates it.
 */
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const GATE_RECORD = 'test/release/gate-results.txt';
const HEADER =
  '# Written by the test runner: time, hash of the sources, seed, result, job. See docs/operating/release.md, "The release gate".\n';
const COMMAND = 'npm run test:release-gate';
const MAX_NAMED = 3;

/** A line of the record. Each stands alone, so Git merges the records of two clones by their union (.gitattributes). */
export type GateEntry = { readonly time: string; readonly status: string; readonly seed: number; readonly name: string };

/** Of the names, modes and content of a commit's files, without the record. Undefined if there is no such commit. */
export function sourcesHash(checkout: string, commit: string): string | undefined {
  const { status, stdout } = spawnSync('git', ['ls-tree', '-r', '-z', commit], { cwd: checkout, encoding: 'utf8', maxBuffer: 2 ** 28 });
  if (status !== 0) return undefined;
  const files = stdout.split('\0').filter((line) => !line.endsWith(`\t${GATE_RECORD}`));
  return hash('sha256', files.join('\0')).slice(0, 16);
}

/** Oldest first. Empty if the suite has not run on these sources. */
export function readGate(checkout: string, sources: string | undefined): readonly GateEntry[] {
  const file = join(checkout, GATE_RECORD);
  if (sources === undefined || !existsSync(file)) return [];
  return [...readFileSync(file, 'utf8').matchAll(new RegExp(`^(\\S+) ${sources} seed (\\d+) (.+?): (.+)$`, 'gm'))]
    .map(([, time = '', seed, status = '', name = '']) => ({ time, status, seed: Number(seed), name }))
    .toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time));
}

/** The first result of these sources replaces those of others, and lists the jobs of the `suite`, which the release script does not know. */
export function addToGate(checkout: string, sources: string, entry: GateEntry, suite: readonly string[]): void {
  const file = join(checkout, GATE_RECORD);
  const line = (status: string, name: string): string => `${entry.time} ${sources} seed ${entry.seed} ${status}: ${name}\n`;
  if (readGate(checkout, sources).length === 0) writeFileSync(file, HEADER + suite.map((name) => line('not run', name)).join(''));
  appendFileSync(file, line(entry.status, entry.name));
}

type JobState = { readonly status: 'passed' | 'failed' | 'skipped' | 'not run'; readonly failedSeeds: readonly number[] };

/** Only a later pass with the same seed clears a failure: another seed tests something else. */
export function stateOfJob(entries: readonly GateEntry[], name: string): JobState {
  const own = entries.filter((entry) => entry.name === name);
  const latestBySeed = new Map(
    own.filter(({ status }) => status === 'passed' || status === 'failed').map(({ seed, status }) => [seed, status]),
  );
  const failedSeeds = [...latestBySeed].flatMap(([seed, status]) => (status === 'failed' ? [seed] : []));
  if (latestBySeed.size > 0) return { status: failedSeeds.length > 0 ? 'failed' : 'passed', failedSeeds };
  return { status: own.some(({ status }) => status === 'skipped') ? 'skipped' : 'not run', failedSeeds };
}

const describeJob = ({ status, failedSeeds: [seed] }: JobState): string => (seed === undefined ? status : `failed with --seed ${seed}`);

/** `revision` is a commit, with `-dirty` if files differ from it. */
export function describeGate(checkout: string, revision: string): string {
  const verdict = `the release gate has NOT passed on ${revision.slice(0, 8)}`;
  const entries = readGate(checkout, sourcesHash(checkout, revision.replace(/-dirty$/, '')));
  const results = new Map(entries.map(({ name }) => [name, describeJob(stateOfJob(entries, name))]));
  if (revision.endsWith('-dirty')) {
    const failed = [...results].flatMap(([name, status]) => (status.startsWith('failed') ? [`. Fix ${name} first (${status})`] : []));
    return `${verdict} with uncommitted changes: commit them, and run '${COMMAND}'${failed[0] ?? ''}`;
  }
  if (results.size === 0) return `${verdict}: it has no results. Run '${COMMAND}'`;
  const others = [...results].flatMap(([name, status]) => (status === 'passed' ? [] : [`${name} (${status})`]));
  if (others.length === 0) return `the release gate passed on ${revision.slice(0, 8)} (${results.size} jobs)`;
  const more = others.length > MAX_NAMED ? ` and ${others.length - MAX_NAMED} more` : '';
  return `${verdict}: ${results.size - others.length} of ${results.size} jobs passed, but not ${others.slice(0, MAX_NAMED).join(', ')}${more}`;
}
