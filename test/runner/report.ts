/** What a test run prints: a line for each job, and a summary that ends with everything that did not pass. */
import { readFileSync } from 'node:fs';
import type { Result } from './job.ts';

/** Test runners list their failures at the end of their output. */
const TAIL_LINES = 80;
const STATUSES = ['passed', 'failed', 'skipped', 'not run'] as const;

export function resultLine({ name, status, durationSeconds }: Result): string {
  return `${status === 'passed' ? status : status.toUpperCase()} ${name} (${durationSeconds.toFixed(1)} s)`;
}

function counts(results: readonly Result[]): string {
  const numbers = STATUSES.map((status) => [results.filter((result) => result.status === status).length, status] as const);
  return numbers.flatMap(([count, status]) => (count > 0 || status === 'passed' ? [`${count} ${status}`] : [])).join(', ');
}

function stageLine(stage: string, results: readonly Result[]): string {
  const sum = (key: 'durationSeconds' | 'cpuSeconds'): string => results.reduce((total, result) => total + result[key], 0).toFixed(0);
  return `${stage}: ${counts(results)} (${sum('durationSeconds')} s, ${sum('cpuSeconds')} s of CPU)`;
}

/** One line for each reason, as a machine without root skips dozens of jobs for the same one. */
function reasonLines(results: readonly Result[], status: Result['status']): readonly string[] {
  const entries = results.flatMap((result) => (result.status === status ? result.reasons.map((reason) => ({ ...result, reason })) : []));
  return [...Map.groupBy(entries, ({ reason }) => reason)].map(([reason, same]) => {
    const stages = [...new Set(same.map(({ stage }) => stage))].join(', ');
    const names = same.length > 3 && status !== 'failed' ? `${same.length} jobs of ${stages}` : same.map(({ name }) => name).join(', ');
    return `${status.toUpperCase()} ${names}: ${reason}`;
  });
}

/** The end of the log of each failed job. */
export function failureLogs(results: readonly Result[]): readonly string[] {
  return results.flatMap(({ status, name, log }) => {
    if (status !== 'failed' || log === undefined) return [];
    return ['', `=== ${name}: the end of ${log}`, ...readFileSync(log, 'utf8').trimEnd().split('\n').slice(-TAIL_LINES)];
  });
}

export function summary(results: readonly Result[], durationSeconds: number): readonly string[] {
  return [
    ...[...Map.groupBy(results, ({ stage }) => stage)].map(([stage, ofStage]) => stageLine(stage, ofStage)),
    '',
    ...(['skipped', 'not run', 'failed'] as const).flatMap((status) => reasonLines(results, status)),
    `${counts(results)} in ${Math.floor(durationSeconds / 60)} min ${Math.floor(durationSeconds % 60)} s`,
  ];
}

export function isSuccess(results: readonly Result[], { failOnSkip }: { readonly failOnSkip: boolean }): boolean {
  return results.every(({ status }) => status === 'passed' || (status === 'skipped' && !failOnSkip));
}

type Choices = { readonly seed: number; readonly shares?: readonly string[]; readonly failOnSkip?: boolean };

/** The command that runs suites or jobs again, also on another machine. */
export function repeatCommand(names: readonly string[], { seed, shares = [], failOnSkip }: Choices): string {
  const options = [failOnSkip === true && '--fail-on-skip', `--seed ${seed}`, shares.length > 0 && `--share ${shares.join(',')}`].filter(
    Boolean,
  );
  return ['npm test --', ...options, ...names.map((name) => (/^[\w./-]+$/.test(name) ? name : `'${name}'`))].join(' ');
}
