/** A job is the unit of a test run: one command, usually one test file, with its own log and result. */
import type { NeedName } from '../provision/needs.mjs';

/** `standard` is `npm test`, and includes `quick`. `release-gate` has the jobs that CI never runs. See test/suites.ts. */
export type Suite = 'quick' | 'standard' | 'system' | 'release-gate';

export type Job = {
  /** Unique; the path of the file where there is one. */
  readonly name: string;
  /** The stage under which the summary counts it. */
  readonly stage: string;
  /** The smallest suite that includes it. */
  readonly suite: Suite;
  /** Of a system test that rotates: its share (test/shares.ts). */
  readonly share?: string;
  readonly command: readonly string[];
  /** The working directory, relative to the repository. */
  readonly folder?: string;
  /** Runs alone. Any other job counts as one core. */
  readonly usesAllCores?: boolean;
  /** Only computes, and depends on no real clock. It runs beside the other jobs, in the CPU time that they leave idle. */
  readonly isBackground?: boolean;
  /** Runs before anything is installed or compiled. */
  readonly isCheck?: boolean;
  /** The job is skipped if one of these is unavailable. */
  readonly needs?: readonly NeedName[];
  /** Installed where possible. Without one of them, single tests of the job skip themselves. */
  readonly uses?: readonly NeedName[];
};

export type Result = {
  readonly name: string;
  readonly stage: string;
  /** `skipped`: nothing failed, but at least one test could not run. `not run`: an earlier failure or an interrupt prevented it. */
  readonly status: 'passed' | 'failed' | 'skipped' | 'not run';
  readonly reasons: readonly string[];
  readonly durationSeconds: number;
  readonly cpuSeconds: number;
  readonly log?: string;
};

/** The result of a job that did not start. */
export function withoutRun({ name, stage }: Pick<Job, 'name' | 'stage'>, status: Result['status'], reason: string): Result {
  return { name, stage, status, reasons: [reason], durationSeconds: 0, cpuSeconds: 0 };
}
