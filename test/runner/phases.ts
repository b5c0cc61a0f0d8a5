/**
 * The phases of a test run: checks, which find cheap mistakes first; installations, and each test as soon as it has what it needs, longest
 * first; the tests that need the machine to themselves.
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
  /** What earlier phases of the run have installed. These add their own. */
  readonly installed?: Set<NeedName>;
  readonly whyUnavailable: (need: NeedName) => string | undefined;
  /** The job's time limit starts with `timerStart`. */
  readonly execute: (job: Job, timerStart: Promise<unknown>) => Promise<Result>;
  readonly record: (result: Result) => void;
};

const needOf = (name: NeedName): Need => NEEDS[name];
const needsOf = (job: Job): readonly NeedName[] => [...(job.needs ?? []), ...(job.uses ?? [])];
const installName = (name: string): string => `install ${name}`;
const PACKAGES = 'Debian packages';

function kindOf({ usesAllCores, needs = [], isBackground }: Job): 'alone' | 'cargo' | 'background' | 'foreground' {
  if (usesAllCores === true) return 'alone';
  if (needs.includes('crates')) return 'cargo';
  return isBackground === true ? 'background' : 'foreground';
}

function installJob(name: string, words: readonly string[]): Job {
  const command = [process.execPath, 'test/provision/provision.mjs', ...words];
  return { name: installName(name), stage: INSTALL_STAGE, suite: 'quick', command };
}

/** The unfinished installations, by the name of their job. */
type Installations = Map<string, Promise<void>>;

/** Rust, Go and downloads each have a queue, and the queues run concurrently. Only Rust starts before Debian's packages are there. */
function startInstallations(needs: readonly NeedName[], run: (job: Job) => Promise<void>): Installations {
  const unfinished: Installations = new Map();
  const start = (job: Job, before: readonly (Promise<void> | undefined)[]): Promise<void> => {
    const done = Promise.all(before.filter((other) => other !== undefined))
      .then(() => run(job))
      .finally(() => unfinished.delete(job.name));
    unfinished.set(job.name, done);
    return done;
  };
  const packages = start(installJob(PACKAGES, [PACKAGES_ONLY, ...needs]), []);
  const queues = new Map<string | undefined, Promise<void>>([['cargo', Promise.resolve()]]);
  for (const name of needs) {
    const { commands, compiler, packages: own, after = [] } = needOf(name);
    if (commands === undefined) continue;
    const before = [queues.get(compiler) ?? packages, own && packages, ...after.map((other) => unfinished.get(installName(other)))];
    queues.set(compiler, start({ ...installJob(name, [name]), needs: after as readonly NeedName[] }, before));
  }
  return unfinished;
}

/** Records exactly one result for each job, and one for each installation. */
export async function runPhases(jobs: readonly Job[], phases: Phases): Promise<void> {
  const { cores, keepGoing, durationsSeconds, installed = new Set(), whyUnavailable, execute, record } = phases;
  const failed = new Set<string>();
  const run = async (job: Job, timerStart: Promise<unknown> = Promise.resolve()): Promise<void> => {
    const missing = job.needs?.find((need) => failed.has(installName(needOf(need).commands === undefined ? PACKAGES : need)));
    const result = missing === undefined ? await execute(job, timerStart) : withoutRun(job, 'not run', `installing '${missing}' failed`);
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
  await runWithinCores(checks, { cores, run });
  if (failed.size > 0 && !keepGoing) {
    for (const job of tests) record(withoutRun(job, 'not run', 'a check failed (--keep-going runs the tests regardless)'));
    return;
  }
  if (tests.length === 0) return;

  const wanted = withPrerequisites(tests.flatMap(needsOf).filter((need) => unavailable.get(need) === undefined));
  const needs = wanted.filter((need) => !installed.has(need));
  for (const need of needs) installed.add(need);
  // In an empty cache there are no durations. A test that needs much usually takes long.
  const rank = (job: Job): number => durationsSeconds.get(job.name) ?? job.needs?.length ?? 0;
  const kinds = Object.groupBy(
    tests.toSorted((a, b) => rank(b) - rank(a)),
    kindOf,
  );
  const installations = startInstallations(needs, run);
  const firstOf = (names: readonly string[]): Promise<void> | undefined =>
    names.map((name) => installations.get(installName(name))).find((unfinished) => unfinished !== undefined);
  const blockerOf = (job: Job): Promise<void> | undefined => firstOf([PACKAGES, ...needsOf(job)]);
  // Cargo locks its target directory.
  const withCargo = needs.filter((need) => needOf(need).compiler === 'cargo');
  // Installations can occupy all cores for hours, while jobs at the lowest priority make no progress.
  const allInstalled = Promise.all(installations.values());
  const runInBackground = (job: Job): Promise<void> => run(job, allInstalled);
  await Promise.all([
    allInstalled,
    runWithinCores(kinds.foreground ?? [], { cores, run, blockerOf }),
    runWithinCores(kinds.background ?? [], { cores, run: runInBackground, blockerOf }),
    runWithinCores(kinds.cargo ?? [], { cores: 1, run: runInBackground, blockerOf: (job) => blockerOf(job) ?? firstOf(withCargo) }),
  ]);
  await runWithinCores(kinds.alone ?? [], { cores, run });
}
