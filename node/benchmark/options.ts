/** The options that `openlake bench cluster` and `kubectl openlake bench` share. Pure. */
import { durationOption, numberOption, sizeOption } from '../text/option-values.ts';
import { LARGE_BYTES, MAX_OBJECTS, MAX_THREADS, TRANSPORTS, type Transport } from './contract.ts';

export const WORKLOADS = ['small', 'batch', 'large', 'checkpoint', 'shared', 'list'] as const;
export type Workload = (typeof WORKLOADS)[number];

/** Whether its requests move 12 MiB each. Only these use other transports than http. */
export function isLarge(workload: Workload): boolean {
  return workload === 'large' || workload === 'checkpoint' || workload === 'shared';
}

const DURATION_MS = { least: 100, most: 3_600_000 } as const;

/** For `parseArgs`. */
export const BENCHMARK_OPTIONS = {
  workloads: { type: 'string', multiple: true },
  transports: { type: 'string', multiple: true },
  duration: { type: 'string' },
  objects: { type: 'string' },
  size: { type: 'string' },
  concurrency: { type: 'string' },
  threads: { type: 'string' },
  output: { type: 'string', short: 'o' },
  json: { type: 'boolean' },
} as const;

export const BENCHMARK_HELP = `  --workloads LIST   any of ${WORKLOADS.join(', ')} (default: all). In shared, all nodes read one object
  --transports LIST  for large, checkpoint and shared: any of http, direct, verbs (or rdma), and tcp and shm, which emulate
                     RDMA (default: http, direct and verbs)
  --duration TIME    measured time of each step, from 100ms to 1h (default: 5s)
  --objects N        objects of 4 KiB for each node (default: up to 100000, as time and space allow)
  --size SIZE        large objects for each node, and its part of a checkpoint (default: up to 16GiB, as time and space allow)
  --concurrency N    batches, large reads, parts or listings in flight on each node (default: one per CPU, from 4 to 64)
  --threads N        threads that send small reads on each node (default: half of its CPUs, up to 32)
  -o, --output DIR   the directory for report.html and report.json (default: openlake-bench-TIME)
  --json             print JSON instead of the table`;

/** What is undefined follows from the cluster. */
export type BenchmarkOptions = {
  readonly workloads: readonly Workload[];
  readonly transports: readonly Transport[];
  readonly durationMs: number;
  readonly objects: number | undefined;
  readonly sizeBytes: number | undefined;
  readonly concurrency: number | undefined;
  readonly threads: number | undefined;
  readonly output: string | undefined;
  readonly json: boolean;
};

type Values = {
  readonly [Name in 'duration' | 'objects' | 'size' | 'concurrency' | 'threads' | 'output']?: string | undefined;
} & { readonly [Name in 'workloads' | 'transports']?: readonly string[] | undefined } & { readonly json?: boolean | undefined };

const ALIASES: ReadonlyMap<string, string> = new Map([
  ['rdma', 'verbs'],
  ['batches', 'batch'],
  ['checkpoints', 'checkpoint'],
  ['listing', 'list'],
  ['listings', 'list'],
]);

/** In the order of `names`. */
function listOption<Name extends string>(option: string, texts: readonly string[], names: readonly Name[]): Name[] {
  const words = texts.flatMap((text) => text.toLowerCase().match(/[^\s,]+/g) ?? []).map((word) => ALIASES.get(word) ?? word);
  if (words.length === 0 || words.some((word) => !names.some((name) => name === word)))
    throw new Error(`${option} is '${texts.join(',')}': expected any of ${names.join(', ')}`);
  return names.filter((name) => words.includes(name));
}

function countOption(option: string, text: string | undefined, most: number): number | undefined {
  const number = text === undefined ? undefined : numberOption(option, text, 1);
  if (number !== undefined && number > most) throw new Error(`${option} is '${text}': expected at most ${most}`);
  return number;
}

/** Throws an Error that names the invalid option and the expected value. */
export function readBenchmarkOptions(values: Values): BenchmarkOptions {
  const durationMs = durationOption('--duration', values.duration ?? '5s');
  if (durationMs < DURATION_MS.least || durationMs > DURATION_MS.most)
    throw new Error(`--duration is '${values.duration}': expected 100ms to 1h`);
  const sizeBytes = values.size === undefined ? undefined : sizeOption('--size', values.size);
  if (sizeBytes !== undefined && sizeBytes < LARGE_BYTES) throw new Error(`--size is '${values.size}': expected at least 12MiB`);
  // Users of kubectl type `-o json` for a format.
  if (values.output !== undefined && /^(json|yaml|wide|html|)$/.test(values.output))
    throw new Error(`--output is '${values.output}': expected a directory, such as ./report. To print JSON, use --json`);
  return {
    workloads: listOption('--workloads', values.workloads ?? WORKLOADS, WORKLOADS),
    transports: listOption('--transports', values.transports ?? ['http', 'direct', 'verbs'], TRANSPORTS),
    durationMs,
    objects: countOption('--objects', values.objects, MAX_OBJECTS),
    sizeBytes,
    concurrency: countOption('--concurrency', values.concurrency, MAX_THREADS),
    threads: countOption('--threads', values.threads, MAX_THREADS),
    output: values.output,
    json: values.json === true,
  };
}
