/** How long each job took when it last passed, so that the longest start first. The file is in the cache, where a fresh clone finds it. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Job, Result } from './job.ts';

export function readDurationsSeconds(file: string): ReadonlyMap<string, number> {
  return new Map(existsSync(file) ? Object.entries(JSON.parse(readFileSync(file, 'utf8')) as Record<string, number>) : []);
}

export function saveDurations(file: string, jobs: readonly Job[], results: ReadonlyMap<string, Result>): void {
  const durations = new Map(readDurationsSeconds(file));
  for (const { name, isBackground } of jobs) {
    const result = results.get(name);
    // The elapsed time of a background job depends on the other jobs.
    if (result?.status === 'passed') durations.set(name, isBackground === true ? result.cpuSeconds : result.durationSeconds);
  }
  mkdirSync(dirname(file), { recursive: true });
  // Other checkouts read it at any time.
  writeFileSync(`${file}.${process.pid}`, JSON.stringify(Object.fromEntries(durations)));
  renameSync(`${file}.${process.pid}`, file);
}
