/** The jobs that the words of a command line select. */
import { type Job, SUITES } from './job.ts';
import { singleTest } from './single-test.ts';

/** Needs that take root or Go. */
const BEYOND_CORE: ReadonlySet<string> = new Set(['root', 'conformance suite', 'dex', 'arm target']);

/** Sets of jobs that have a name, other than stages. */
const SETS: Readonly<Record<string, (job: Job) => boolean>> = {
  ...Object.fromEntries(SUITES.map((suite, rank) => [suite, (job: Job) => SUITES.indexOf(job.suite) <= rank])),
  check: (job) => job.isCheck === true || job.stage === 'unit',
  core: (job) => job.suite !== 'all' && !job.needs?.some((need) => BEYOND_CORE.has(need)),
};

export function isSuiteName(word: string): boolean {
  return Object.hasOwn(SETS, word);
}

/** A word is a suite, a stage, a job, or a single test (single-test.ts). The jobs keep the order of `jobs`. */
export function selectJobs(jobs: readonly Job[], words: readonly string[]): readonly Job[] | { readonly problem: string } {
  const selected = new Map<string, Job>();
  for (const word of words) {
    const isSelected = (isSuiteName(word) ? SETS[word] : undefined) ?? ((job: Job): boolean => job.stage === word || job.name === word);
    const found = jobs.some(isSelected) ? jobs.filter(isSelected) : singleTest(word, jobs);
    if ('problem' in found) return found;
    if (found.length === 0) {
      const stages = [...new Set(jobs.map(({ stage }) => stage))].join(', ');
      return { problem: `No test, suite or stage is named '${word}'. Suites: ${Object.keys(SETS).join(', ')}. Stages: ${stages}.` };
    }
    for (const job of found) selected.set(job.name, job);
  }
  const position = ({ name }: Job): number => jobs.findIndex((job) => job.name === name);
  return [...selected.values()].toSorted((a, b) => position(a) - position(b));
}
