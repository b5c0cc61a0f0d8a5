/** `openlake bench drive`: benchmarks a scratch drive on a local disk, and compares it with the raw disk in the same run. */

import { mkdtempSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { type DriveBenchReport, loadAddon } from '../engine/addon.ts';
import { formatLatency } from '../text/duration.ts';
import { messageOf } from '../text/message-of.ts';
import { numberOption, sizeOption } from '../text/option-values.ts';
import { formatSize } from '../text/size.ts';
import { formatTable } from './bench-report.ts';

const HELP = `Usage: openlake bench drive DIR [OPTIONS]

Benchmarks one drive, without cluster or network, in a new subdirectory of DIR or on a blank block device.

  --n N              number of records to write and read (default: 100000)
  --size SIZE        payload of each record, at most 64KiB (default: 4KiB)
  --concurrency N    requests in flight (default: 64)
  --bulk N           number of 1 MiB shards to append (default: 256)
  --cache SIZE       record cache for the hot reads (default: 64MiB)
  --index SIZE       memory for the index (default: 64MiB)
  --capacity SIZE    capacity of the drive (default: the free space)
  --keep             do not delete the drive afterwards
  --json             print JSON

After a run, wipe a block device ('openlake drive wipe') before you use it in a cluster.
Exit codes: 0 success, 1 the disk failed, 2 usage error.`;

/** For each phase, the raw disk phase that is its baseline. */
const BASELINES: Readonly<Record<string, string>> = {
  put: 'raw durable 4 KiB writes',
  'get cold': 'raw 4 KiB reads',
  'append 1 MiB': 'raw 1 MiB writes',
};
const LARGEST_RECORD_BYTES = 64 * 1024;

type DriveRequest = {
  readonly place: string;
  readonly count: number;
  readonly sizeBytes: number;
  readonly concurrency: number;
  readonly bulkCount: number;
  readonly cacheBytes: number;
  readonly indexBytes: number;
  readonly capacityBytes: number | undefined;
  readonly keep: boolean;
  readonly json: boolean;
};

function parse(words: readonly string[]): DriveRequest {
  const { values, positionals } = parseArgs({
    args: [...words],
    allowPositionals: true,
    options: {
      n: { type: 'string', default: '100000' },
      size: { type: 'string', default: '4KiB' },
      concurrency: { type: 'string', default: '64' },
      bulk: { type: 'string', default: '256' },
      cache: { type: 'string', default: '64MiB' },
      index: { type: 'string', default: '64MiB' },
      capacity: { type: 'string' },
      keep: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  });
  const [place, ...rest] = positionals;
  if (place === undefined || rest.length > 0) {
    throw new Error(`the drive is '${positionals.join(' ')}': expected one directory or block device`);
  }
  const sizeBytes = sizeOption('--size', values.size);
  if (sizeBytes < 1 || sizeBytes > LARGEST_RECORD_BYTES) {
    throw new Error(`--size is '${values.size}': expected 1 B to 64 KiB (larger shards are measured by --bulk)`);
  }
  return {
    place,
    count: numberOption('--n', values.n, 1),
    sizeBytes,
    concurrency: numberOption('--concurrency', values.concurrency, 1),
    bulkCount: numberOption('--bulk', values.bulk),
    cacheBytes: sizeOption('--cache', values.cache),
    indexBytes: sizeOption('--index', values.index),
    capacityBytes: values.capacity === undefined ? undefined : sizeOption('--capacity', values.capacity),
    keep: values.keep,
    json: values.json,
  };
}

function format(report: DriveBenchReport): string {
  const rates = new Map(report.phases.map((phase) => [phase.figures.name, phase.perSecond]));
  const header = ['phase', 'count', 'per second', 'bytes/s', 'CPU each', 'p50', 'p99', 'max', 'of the raw disk'];
  const rows = report.phases.map(({ floor: isBaseline, perSecond, processorUs, figures }) => {
    const baselineRate = rates.get(BASELINES[figures.name] ?? '');
    return [
      isBaseline ? `(${figures.name})` : figures.name,
      String(figures.count),
      perSecond.toFixed(0),
      figures.count === 0 ? '-' : `${formatSize((perSecond * figures.bytes) / figures.count)}/s`,
      formatLatency(processorUs),
      formatLatency(figures.p50Us),
      formatLatency(figures.p99Us),
      formatLatency(figures.maxUs),
      baselineRate === undefined ? '' : `${(perSecond / baselineRate).toFixed(2)} x`,
    ];
  });
  return [
    ...formatTable([header, ...rows]),
    `${report.keys} keys in ${formatSize(report.usedBytes)}, ${report.recordsPerBatch.toFixed(1)} records per durable write, ` +
      `durability class ${report.durabilityClass}, index ${(report.indexUsedBytes / Math.max(report.keys, 1)).toFixed(0)} B of memory per key`,
    `start ${formatLatency(report.openCleanMs * 1000)} after a clean stop, ${formatLatency(report.openCrashedMs * 1000)} after a crash`,
  ].join('\n');
}

/** Runs the command with the arguments after `bench drive`; returns the exit code. */
export async function benchDrive(words: readonly string[]): Promise<number> {
  if (words.includes('--help') || words.includes('-h')) {
    console.log(HELP);
    return 0;
  }
  let request: DriveRequest;
  let isDirectory: boolean;
  try {
    request = parse(words);
    isDirectory = statSync(request.place).isDirectory();
  } catch (error) {
    console.error(`openlake bench drive: ${messageOf(error)}\nTry 'openlake bench drive --help'.`);
    return 2;
  }
  const drivePath = isDirectory ? mkdtempSync(path.join(request.place, 'openlake-bench-')) : request.place;
  try {
    const { place: _, capacityBytes, keep: __, json: ___, ...load } = request;
    const report = await loadAddon().runDriveBench({ ...load, path: drivePath, ...(capacityBytes === undefined ? {} : { capacityBytes }) });
    console.log(request.json ? JSON.stringify(report) : format(report));
    if (request.keep) console.log(`The drive was kept in ${drivePath}.`);
    return 0;
  } finally {
    if (isDirectory && !request.keep) rmSync(drivePath, { recursive: true, force: true });
  }
}
