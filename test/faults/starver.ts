/** A thread that lets the process with the ID in `workerData` run for 10 ms of every 190, until it is terminated. */
import { setTimeout as sleep } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';

const STEPS = [
  { signal: 'SIGSTOP', durationMs: 180 },
  { signal: 'SIGCONT', durationMs: 10 },
] as const;

const pid = workerData as number;
try {
  for (;;) {
    for (const { signal, durationMs } of STEPS) {
      process.kill(pid, signal);
      await sleep(durationMs);
    }
  }
} catch (error) {
  // An uncaught error would end the main thread before it has cleaned up.
  if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
}
