/**
 * The three phases of a test run: checks, which find cheap mistakes first; installing and compiling, beside the tests that need neither; the
 * other tests, longest first. No compiler runs at the same time as a cluster.
 */
import { NEEDS, type Need, type NeedName, PACKAGES_ONLY, withPrerequisites } from '../provision/needs.mjs';
import { type Job, type Result, withoutRun } from './job.ts';
import { runWithinCores } from './schedule.ts';

export const INSTALL_STAGE = 'install';

export type Phases = {
  readonly cores: number;
  /** Runs the tests even if a check failed. */
  readonly keepGoing: boolean;
  /** Of earlier runs, by job name. */
  readonly durationsSeconds: ReadonlyMap<string, number>;
  readonly whyUnavailable: (need: NeedName) => string | undefined;
  readonly execute: (job: Job) => Promise<Result>;
  readonly record: (result: Result) => void;
};

const needOf = (name: NeedName): Need => NEEDS[name];
const needsOf = (job: Job): readonly NeedName[] => [...(job.needs ?? []), ...(job.uses ?? [])];
const installName = (name: string): string => `install ${name}`;
const PACKAGES = 'Debian packages';

function installJob(name: string, words: readonly string[]): Job {
  const command = [process.execPath, 'test/provision/provision.mjs', ...words];
  return { name: installName(name), stage: INSTALL_STAGE, suite: 'quick', command };
}

/** Rust, Go and downloads each have a queue, and the queues run concurrently. Only Rust starts before Debian's packages are there. */
async function install(needs: readonly NeedName[], packages: Promise<void>, run: (job: Job) => Promise<void>): Promise<void> {
  const queues = new Map<string | undefined, Promise<void>>([['cargo', Promise.resolve()]]);
  const installed = new Map<string, Promise<void>>();
  for (const name of needs) {
    const { commands, compiler, packages: own, after = [] } = needOf(name);
    if (commands === undefined) continue;
    const before = [
      queues.get(compiler) ?? packages,
      ...(own === undefined ? [] : [packages]),
      ...after.flatMap((other) => installed.get(other) ?? []),
    ];
    const done = Promise.all(before).then(() => run({ ...installJob(name, [name]), needs: after as readonly NeedName[] }));
    queues.set(compiler, done);
    installed.set(name, done);
  }
  await Promise.all([packages, ...queues.values()]);
}

/** Records exactly one result for each job, and one for each installation. */
export async function runPhases(jobs: readonly Job[], phases: Phases): Promise<void> {
  const { cores, keepGoing, durationsSeconds, whyUnavailable, execute, record } = phases;
  const failed = new Set<string>();
  const run = async (job: Job): Promise<void> => {
    const missing = job.needs?.find((need) => failed.has(installName(needOf(need).commands === undefined ? PACKAGES : need)));
    const result = missing === undefined ? await execute(job) : withoutRun(job, 'not run', `installing '${missing}' failed`);
    if (result.status === 'failed' || result.status === 'not run') failed.add(job.name);
    record(result);
  };
  const unavailable = new Map([...new Set(jobs.flatMap(needsOf))].map((need) => [need, whyUnavailable(need)]));
  const possible = jobs.filter((job) => {
    const reason = job.needs?.map((need) => unavailable.get(need)).find((found) => found !== undefined);
    if (reason !== undefined) record(withoutRun(job, 'skipped', reason));
    return reason === undefined;
  });

  const [checks, tests] = [possible.filter((job) => job.isCheck), possible.filter((job) => !job.isCheck)];
  await runWithinCores(checks, cores, run);
  if (failed.size > 0 && !keepGoing) {
    for (const job of tests) record(withoutRun(job, 'not run', 'a check failed (--keep-going runs the tests regardless)'));
    return;
  }
  if (tests.length === 0) return;

  const needs = withPrerequisites(tests.flatMap(needsOf).filter((need) => unavailable.get(need) === undefined));
  const seconds = ({ name }: Job): number => durationsSeconds.get(name) ?? 0;
  const waiting = new Set(tests.filter((job) => !job.needs?.includes('crates')).toSorted((a, b) => seconds(b) - seconds(a)));
  const compilers = tests.filter((job) => !waiting.has(job));

  const packages = run(installJob(PACKAGES, [PACKAGES_ONLY, ...needs]));
  let isCompiling = true;
  const compiled = install(needs, packages, run)
    .then(() => runWithinCores(compilers, 1, run))
    .finally(() => (isCompiling = false));
  // The crates of the workspace depend on each other, so the compiler often leaves a core idle.
  function* withoutNeeds(): Generator<Job> {
    for (const job of waiting) if (isCompiling && job.needs === undefined && waiting.delete(job)) yield job;
  }
  await Promise.all([compiled, packages.then(() => runWithinCores(withoutNeeds(), Math.ceil(cores / 2), run))]);
  await runWithinCores(waiting, cores, run);
}
