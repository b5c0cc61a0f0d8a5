/**
 * The three phases of a test run: checks, which find cheap mistakes first; installing and compiling what the tests need; the tests. No
 * compiler runs at the same time as a cluster.
 */
import { NEEDS, type NeedName } from '../provision/needs.mjs';
import { type Job, type Result, withoutRun } from './job.ts';
import { runWithinCores } from './schedule.ts';

export const INSTALL_STAGE = 'install';

export type Phases = {
  readonly cores: number;
  /** Runs the tests even if a check failed. */
  readonly keepGoing: boolean;
  readonly whyUnavailable: (need: NeedName) => string | undefined;
  readonly execute: (job: Job) => Promise<Result>;
  readonly record: (result: Result) => void;
};

const needsOf = (job: Job): readonly NeedName[] => [...(job.needs ?? []), ...(job.uses ?? [])];

function installJob(need: NeedName): Job {
  const command = [process.execPath, 'test/provision/provision.mjs', need];
  return { name: `install ${need}`, stage: INSTALL_STAGE, suite: 'quick', command, usesAllCores: true };
}

/** Records exactly one result for each job, and one for each need that it installs. */
export async function runPhases(jobs: readonly Job[], { cores, keepGoing, whyUnavailable, execute, record }: Phases): Promise<void> {
  const failed = new Set<string>();
  const run = async (job: Job): Promise<void> => {
    const result = await execute(job);
    if (result.status === 'failed') failed.add(job.name);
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

  const wanted = new Set(tests.flatMap(needsOf));
  const needs = (Object.keys(NEEDS) as NeedName[]).filter((need) => wanted.has(need) && unavailable.get(need) === undefined);
  await runWithinCores(needs.map(installJob), cores, run);

  await runWithinCores(tests, cores, async (job) => {
    const missing = job.needs?.find((need) => failed.has(installJob(need).name));
    if (missing === undefined) await run(job);
    else record(withoutRun(job, 'not run', `installing '${missing}' failed`));
  });
}
