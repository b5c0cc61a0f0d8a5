/**
 * Whether the tests that CI never runs have passed on a commit. The test runner records each result in a tracked file, under a hash of the
 * files that the job reads (gate-inputs.ts). So a result holds until one of those changes, and committing the record keeps it valid.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { GATE_RECORD, type Sources, sourcesOf } from './gate-inputs.ts';

const HEADER =
  '# Written by the test runner: time, hash of the inputs, seed, result, job. See docs/operating/release.md, "The release gate".\n';
const COMMAND = 'npm run test:release-gate';
const MAX_NAMED = 3;

/** A line of the record. Each stands alone, so Git merges the records of two clones by their union (.gitattributes). */
export type GateEntry = { readonly time: string; readonly status: string; readonly seed: number; readonly name: string };

/** The lines that list the jobs hold as long as the common inputs do, so a job whose own inputs have changed counts as not run. */
function hashFor({ status, name }: GateEntry, sources: Sources): string {
  return status === 'not run' ? sources.common : sources.ofJob(name);
}

/** The entries that hold for these sources, oldest first. Empty if the suite has not run on their common inputs. */
export function readGate(checkout: string, sources: Sources | undefined): readonly GateEntry[] {
  const file = join(checkout, GATE_RECORD);
  if (sources === undefined || !existsSync(file)) return [];
  const lines = readFileSync(file, 'utf8').matchAll(/^(\S+) (\w+) seed (\d+) (.+?): (.+)$/gm);
  const valid = [...lines].flatMap(([, time = '', inputsHash, seed, status = '', name = '']) => {
    const entry = { time, status, seed: Number(seed), name };
    return inputsHash === hashFor(entry, sources) ? [entry] : [];
  });
  return valid.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time));
}

/** The first result on new common inputs replaces the record, and lists the jobs of the `suite`, which the release script does not know. */
export function addToGate(checkout: string, sources: Sources, entry: GateEntry, suite: readonly string[]): void {
  const file = join(checkout, GATE_RECORD);
  const lineOf = (each: GateEntry): string => `${each.time} ${hashFor(each, sources)} seed ${each.seed} ${each.status}: ${each.name}\n`;
  if (readGate(checkout, sources).length === 0) {
    const listed = suite.map((name) => lineOf({ ...entry, status: 'not run', name }));
    writeFileSync(file, HEADER + listed.join(''));
  }
  appendFileSync(file, lineOf(entry));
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
  const entries = readGate(checkout, sourcesOf(checkout, revision.replace(/-dirty$/, '')));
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
