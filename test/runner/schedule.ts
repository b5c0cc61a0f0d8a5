/** Runs jobs in order, as many at a time as there are cores. Tests of servers fail spuriously on a machine that is oversubscribed. */
import type { Job } from './job.ts';

export type Pool = {
  readonly cores: number;
  readonly run: (job: Job) => Promise<void>;
  /** Something unfinished that the job must wait for. Later jobs overtake it meanwhile. */
  readonly blockerOf?: (job: Job) => Promise<void> | undefined;
};

export async function runWithinCores(jobs: readonly Job[], { cores, run, blockerOf = () => undefined }: Pool): Promise<void> {
  const [waiting, running] = [new Set(jobs), new Set<Promise<void>>()];
  while (waiting.size > 0) {
    const job = waiting.values().find((other) => blockerOf(other) === undefined);
    if (job === undefined) {
      await Promise.race([...running, ...new Set([...waiting].flatMap((other) => blockerOf(other) ?? []))]);
      continue;
    }
    waiting.delete(job);
    if (job.usesAllCores === true) {
      await Promise.all(running);
      await run(job);
      continue;
    }
    const started: Promise<void> = run(job).finally(() => running.delete(started));
    running.add(started);
    if (running.size >= cores) await Promise.race(running);
  }
  await Promise.all(running);
}
