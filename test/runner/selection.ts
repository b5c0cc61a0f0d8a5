/** The jobs that the words of a command line select. */
import type { Job } from './job.ts';
import { runAlone, singleTest } from './single-test.ts';

const isStandard = ({ suite }: Job): boolean => suite === 'quick' || suite === 'standard';

/** Sets of jobs that have a name, other than stages. */
const SETS: Readonly<Record<string, (job: Job, shares: readonly string[]) => boolean>> = {
  quick: (job) => job.suite === 'quick',
  standard: isStandard,
  system: (job, shares) => job.suite === 'system' && (job.share === undefined || shares.includes(job.share)),
  'release-gate': (job) => job.suite === 'release-gate',
  all: () => true,
  check: (job) => job.isCheck === true || job.stage === 'unit',
  core: isStandard,
};

export function isSuiteName(word: string): boolean {
  return Object.hasOwn(SETS, word);
}

/** A word is a suite, a stage, a job, or a single test (single-test.ts). The jobs keep the order of `jobs`. */
export function selectJobs(
  jobs: readonly Job[],
  words: readonly string[],
  shares: readonly string[] = [],
): readonly Job[] | { readonly problem: string } {
  const selected = new Map<string, Job>();
  for (const word of words) {
    const set = isSuiteName(word) ? SETS[word] : undefined;
    const isSelected = (job: Job): boolean => set?.(job, shares) ?? (job.stage === word || job.name === word);
    const found = jobs.some(isSelected) ? jobs.filter(isSelected) : singleTest(word, jobs);
    if ('problem' in found) return found;
    if (found.length === 0) {
      const stages = [...new Set(jobs.map(({ stage }) => stage))].join(', ');
      return { problem: `No test, suite or stage is named '${word}'. Suites: ${Object.keys(SETS).join(', ')}. Stages: ${stages}.` };
    }
    for (const job of found) selected.set(job.name, job);
  }
  if (selected.size === 1) return [...selected.values()].map(runAlone);
  const position = ({ name }: Job): number => jobs.findIndex((job) => job.name === name);
  return [...selected.values()].toSorted((a, b) => position(a) - position(b));
}
