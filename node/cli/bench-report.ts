/** Formats the results of a benchmark run. Pure. */

import type { BenchFigures, BenchProgress, BenchReport } from '../engine/addon.ts';
import { formatLatency } from '../text/duration.ts';
import { formatSize } from '../text/size.ts';
import { type BenchRequest, OPERATIONS } from './bench-options.ts';

/** The status line on a terminal. `last`: the totals of a second earlier. */
export function formatProgress({ checkpoint, sizeBytes, count }: BenchRequest, now: BenchProgress, last: BenchProgress): string {
  const rate = `${formatSize(now.bytes - last.bytes)}/s, ${now.errors} errors`;
  if (checkpoint === undefined) return `${now.operations} operations, ${now.operations - last.operations}/s, ${rate}`;
  const phases = (['save', 'restore'] as const).filter((phase) => checkpoint[phase]);
  const step = Math.min(Math.floor(now.bytes / sizeBytes), phases.length * (count ?? 1) - 1);
  const doneBytes = now.bytes - step * sizeBytes;
  const done = `${formatSize(doneBytes)} of ${formatSize(sizeBytes)} (${Math.floor((100 * doneBytes) / sizeBytes)} %)`;
  return `checkpoint ${Math.floor(step / phases.length) + 1} of ${count}: ${phases[step % phases.length]} ${done}, ${rate}`;
}

/** A finished run, and the operation that was asked for. */
export type FinishedRun = { readonly asked: string; readonly report: BenchReport };

/**
 * Operations per second. Only the requested operations are timed, so preparation, verification and cleanup have no rate, unless preparation
 * is what was requested. Each phase of a checkpoint has its own time, which is also that of its parts.
 */
export function measuredRate({ asked, report }: FinishedRun, figures: BenchFigures): number | undefined {
  if (asked === 'checkpoint') {
    const phase = report.operations.find(({ name }) => /^(save|restore)$/.test(name) && figures.name.startsWith(name));
    return phase === undefined || phase.count === 0 ? undefined : (figures.count * 1e6) / (phase.count * phase.meanUs);
  }
  const isMeasured = asked === 'prepare' ? figures.name === 'prepare' : figures.name !== 'prepare' && OPERATIONS.includes(figures.name);
  return isMeasured && report.elapsedMs > 0 ? figures.count / (report.elapsedMs / 1000) : undefined;
}

/** The report as a table, followed by the errors. */
export function formatBenchReport(run: FinishedRun): string {
  const { report } = run;
  const header = ['operation', 'count', 'errors', 'retries', 'per second', 'bytes/s', 'mean', 'p50', 'p90', 'p99', 'p99.9', 'max'];
  const rows = report.operations.map((figures) => {
    const rate = measuredRate(run, figures);
    return [
      figures.name,
      String(figures.count),
      String(figures.errors),
      String(figures.retries),
      rate === undefined ? '-' : rate.toFixed(rate < 10 ? 2 : 0),
      rate === undefined || figures.count === 0 ? '-' : `${formatSize((rate * figures.bytes) / figures.count)}/s`,
      ...[figures.meanUs, figures.p50Us, figures.p90Us, figures.p99Us, figures.p999Us, figures.maxUs].map(formatLatency),
    ];
  });
  return [...formatTable([header, ...rows]), ...report.failures.map((failure) => `! ${failure}`)].join('\n');
}

/** Lines of a table: the first column to the left, all others to the right. */
export function formatTable(table: readonly (readonly string[])[]): string[] {
  const widths = (table[0] ?? []).map((_, column) => Math.max(...table.map((row) => (row[column] ?? '').length)));
  return table.map((row) =>
    row.map((cell, column) => (column === 0 ? cell.padEnd(widths[0] ?? 0) : cell.padStart(widths[column] ?? 0))).join('  '),
  );
}
