/** Runs jobs in order, as many at a time as there are cores. Tests of servers fail spuriously on a machine that is oversubscribed. */
import type { Job } from './job.ts';

export async function runWithinCores(jobs: Iterable<Job>, cores: number, run: (job: Job) => Promise<void>): Promise<void> {
  const running = new Set<Promise<void>>();
  for (const job of jobs) {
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
