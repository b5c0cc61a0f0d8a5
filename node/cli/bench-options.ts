/** The command line of `openlake bench`: parsing and its errors. Pure. */

import { isIP } from 'node:net';
import { parseArgs } from 'node:util';
import type { BenchCheckpoint, BenchConfig, BenchRanges } from '../engine/addon.ts';
import { durationOption, numberOption, sizeOption } from '../text/option-values.ts';

export const OPERATIONS: readonly string[] = ['put', 'get', 'head', 'delete', 'list', 'mixed', 'prepare', 'checkpoint', 'range'];

const PAYLOADS = ['signed', 'unsigned', 'chunked'] as const;
const PHASES = ['save', 'restore', 'both'] as const;
/** The limits of a multipart upload in S3. */
const PARTS = { minimumBytes: 5 * 1024 ** 2, maximumBytes: 5 * 1024 ** 3, maximumCount: 10_000 } as const;

/** The parsed options of a run. */
export type BenchRequest = {
  readonly operation: string;
  readonly endpoints: readonly URL[];
  readonly region: string;
  readonly bucket: string;
  readonly prefix: string;
  /** 0: there are no folders. */
  readonly keysPerFolder: number;
  readonly sizeBytes: number;
  readonly payload: BenchConfig['payload'];
  /** Only for the operation `checkpoint`. */
  readonly checkpoint: BenchCheckpoint | undefined;
  /** Only for the operation `range`. */
  readonly ranges: BenchRanges | undefined;
  readonly objects: number;
  readonly concurrency: number;
  readonly threads: number;
  readonly durationMs: number | undefined;
  readonly count: number | undefined;
  readonly prepared: boolean;
  readonly verify: boolean;
  readonly seed: number;
  readonly retries: number;
  readonly cleanup: boolean;
  /** `shm`, or the address of a network interface. */
  readonly rdma: string | undefined;
  /** The CA bundle for HTTPS endpoints; undefined: the public CAs. */
  readonly caFile: string | undefined;
  readonly json: boolean;
};

export const BENCH_HELP: string = `Usage: openlake bench OPERATION [OPTIONS]
       openlake bench cluster [OPTIONS]
       openlake bench drive DIR [OPTIONS]

Measures the throughput and latency of any S3 endpoint from this machine. To measure a whole cluster from all of its nodes, or a
single drive, see 'openlake bench cluster --help' and 'openlake bench drive --help'.
OPERATION is one of ${OPERATIONS.join(', ')}. mixed is 45 % get, 30 % put, 15 % head, 5 % delete
and 5 % list; prepare writes every object once, for runs with --prepared. checkpoint saves a large object as a
multipart upload and restores it with ranged GETs, as a training job does. range reads small random ranges of large
objects, as readers of rows, columns and tensor slices do.

  --endpoint URL     the S3 endpoint; repeatable (default: $AWS_ENDPOINT_URL)
  --ca FILE          CA certificates in PEM (default: $AWS_CA_BUNDLE, then the public CAs)
  --size SIZE        object size: 4096, 4KiB, 1MiB (default: 4KiB)
  --payload MODE     how uploads are signed: signed (SHA-256 of the body), unsigned, or chunked (default: signed)
  --concurrency N    number of connections (default: 16)
  --threads N        number of client threads (default: 1)
  --duration TIME    length of the measurement: 10s, 500ms, 2m (default: 10s, unless --count is given)
  --count N          total number of operations, instead of a duration
  --objects N        number of distinct keys (default: 1000)
  --bucket NAME      the bucket, which is created if needed (default: openlake-bench)
  --prefix TEXT      key prefix, followed by a number (default: bench/)
  --folder-keys N    keys per folder; lists then return folders (default: 0, no folders)
  --prepared         reuse the objects of 'bench prepare --keep' with the same prefix, size, concurrency and seed
  --verify           verify every byte read, and all objects again at the end
  --seed N           seed for object data and the choice of operations (default: random, printed)
  --retries N        retries after 5xx responses and broken connections (default: 0; with --verify, 10)
  --rdma ADDRESS     transfer objects by RDMA: the address of a local network interface that the servers can reach,
                     or shm for servers on this host
  --region NAME      the region to sign for (default: $AWS_REGION, then us-east-1)
  --keep             do not delete the objects afterwards
  --json             print JSON

checkpoint defaults to --size 1GiB, --concurrency 8 and --count 1, which is the number of checkpoints. It holds up to two
copies of a part per connection in memory, and cleans up when it is interrupted. Its own options are:

  --part-size SIZE   size of each part and range, from 5MiB to 5GiB (default: 32MiB)
  --phase NAME       save, restore or both (default: both). restore reads what an earlier run with --keep saved, and
                     needs its --size and --count; with --verify, also its --part-size and --seed

range defaults to --size 64MiB and --objects 8. All connections read all objects, at offsets that are not aligned, and
--verify checks only those reads. --prepared reuses the objects of an earlier range or prepare with --keep, and needs its
--size and --objects; with --verify, also its --seed. Its own options are:

  --range-size SIZE  size of each range (default: 4KiB)
  --batch N          read N ranges of one object with each request, up to 1000, as a batch read of OpenLake. The figures
                     and --count are then of requests (default: one range with each GET)
  --part-size SIZE   upload the objects in parts of this size, from 5MiB to 5GiB (default: each with one PUT, from memory)

Credentials are read from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For a local cluster, '. .openlake/env' sets them.
Exit codes: 0 success, 1 an operation or a verification failed, 2 usage error.`;

function endpoint(text: string): URL {
  const url = URL.parse(text);
  if (url === null || !['http:', 'https:'].includes(url.protocol) || url.pathname !== '/') {
    throw new Error(`--endpoint is '${text}': expected http://host:port or https://host:port`);
  }
  return url;
}

function rdmaPlace(text: string | undefined): string | undefined {
  if (text === undefined || text === 'shm' || isIP(text) !== 0) return text;
  throw new Error(`--rdma is '${text}': expected the address of a network interface, or shm`);
}

function oneOf<Name extends string>(option: string, text: string, names: readonly Name[]): Name {
  const name = names.find((candidate) => candidate === text);
  if (name === undefined) throw new Error(`${option} is '${text}': expected one of ${names.join(', ')}`);
  return name;
}

type Values = Readonly<Record<string, unknown>> &
  Readonly<Partial<Record<'size' | 'part-size' | 'range-size' | 'batch' | 'phase' | 'seed', string>>>;

const REFUSED_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  checkpoint: ['duration', 'objects', 'folder-keys', 'prepared', 'rdma', 'range-size', 'batch'],
  range: ['folder-keys', 'rdma', 'phase'],
};

function refuseOptions(operation: string, values: Values): void {
  const names = REFUSED_OPTIONS[operation] ?? ['part-size', 'phase', 'range-size', 'batch'];
  const given = names.find((name) => values[name] !== undefined);
  if (given !== undefined) throw new Error(`--${given} does not apply to the operation ${operation}`);
}

function partBytesOf(partText: string, sizeBytes: number): number {
  const partBytes = sizeOption('--part-size', partText);
  if (partBytes < PARTS.minimumBytes || partBytes > PARTS.maximumBytes) {
    throw new Error(`--part-size is '${partText}': expected 5MiB to 5GiB`);
  }
  const parts = Math.ceil(sizeBytes / partBytes);
  if (parts > PARTS.maximumCount) {
    throw new Error(`--part-size is '${partText}', which makes ${parts} parts: expected at most ${PARTS.maximumCount}`);
  }
  return partBytes;
}

const MAX_BATCH_ENTRIES = 1000;

function batchRangesOf(text: string): number {
  const count = numberOption('--batch', text, 1);
  if (count > MAX_BATCH_ENTRIES) throw new Error(`--batch is '${text}': expected 1 to ${MAX_BATCH_ENTRIES}`);
  return count;
}

function rangesOf(values: Values, sizeBytes: number): BenchRanges {
  const rangeText = values['range-size'] ?? '4KiB';
  const rangeBytes = sizeOption('--range-size', rangeText);
  if (rangeBytes === 0 || rangeBytes > sizeBytes) {
    throw new Error(`--range-size is '${rangeText}': expected at least 1 byte, and at most the ${sizeBytes} bytes of --size`);
  }
  const isPrepared = values['prepared'] === true;
  if (isPrepared && values['verify'] === true && values.seed === undefined) {
    throw new Error('--seed is missing: to verify prepared objects, expected the seed of the run that wrote them');
  }
  const reads = values.batch === undefined ? { rangeBytes } : { rangeBytes, batchRanges: batchRangesOf(values.batch) };
  if (values['part-size'] !== undefined) return { ...reads, partBytes: partBytesOf(values['part-size'], sizeBytes) };
  if (!isPrepared && sizeBytes > PARTS.maximumBytes) throw new Error(`--size is '${values.size}': expected at most 5GiB, or --part-size`);
  return reads;
}

function checkpointOf(values: Values, sizeBytes: number): BenchCheckpoint {
  if (sizeBytes === 0) throw new Error(`--size is '${values.size}': expected at least 1 byte`);
  const partBytes = partBytesOf(values['part-size'] ?? '32MiB', sizeBytes);
  const phase = oneOf('--phase', values.phase ?? 'both', PHASES);
  if (phase === 'restore' && values['verify'] === true && values.seed === undefined) {
    throw new Error('--seed is missing: to verify a restore, expected the seed that the save printed');
  }
  return { partBytes, save: phase !== 'restore', restore: phase !== 'save' };
}

type Defaults = Readonly<Record<'size' | 'concurrency' | 'objects' | 'folder-keys', string>> & { readonly count?: string };

const DEFAULTS: Defaults = { size: '4KiB', concurrency: '16', objects: '1000', 'folder-keys': '0' };
const OWN_DEFAULTS: Readonly<Record<string, Defaults>> = {
  checkpoint: { ...DEFAULTS, size: '1GiB', concurrency: '8', count: '1' },
  range: { ...DEFAULTS, size: '64MiB', objects: '8' },
};

/** Parses the arguments of `openlake bench`. Throws an Error that names the invalid option and the expected value. */
export function parseBenchArguments(
  words: readonly string[],
  options: { readonly environment: Readonly<Record<string, string | undefined>>; readonly randomSeed: number },
): BenchRequest {
  const { environment } = options;
  const { values, positionals } = parseArgs({
    args: [...words],
    allowPositionals: true,
    options: {
      endpoint: { type: 'string', multiple: true },
      ca: { type: 'string' },
      size: { type: 'string' },
      payload: { type: 'string', default: 'signed' },
      'part-size': { type: 'string' },
      'range-size': { type: 'string' },
      batch: { type: 'string' },
      phase: { type: 'string' },
      concurrency: { type: 'string' },
      threads: { type: 'string', default: '1' },
      duration: { type: 'string' },
      count: { type: 'string' },
      objects: { type: 'string' },
      bucket: { type: 'string', default: 'openlake-bench' },
      prefix: { type: 'string', default: 'bench/' },
      'folder-keys': { type: 'string' },
      prepared: { type: 'boolean' },
      verify: { type: 'boolean', default: false },
      seed: { type: 'string' },
      retries: { type: 'string' },
      rdma: { type: 'string' },
      region: { type: 'string' },
      keep: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  });
  const [operation, ...rest] = positionals;
  if (operation === undefined || rest.length > 0 || !OPERATIONS.includes(operation)) {
    throw new Error(`the operation is '${positionals.join(' ')}': expected one of ${OPERATIONS.join(', ')}`);
  }
  if (!/^[A-Za-z0-9/_.~-]*$/.test(values.prefix)) {
    throw new Error(`--prefix is '${values.prefix}': expected letters, digits and / _ . ~ -`);
  }
  const urls = values.endpoint ?? (environment['AWS_ENDPOINT_URL'] === undefined ? [] : [environment['AWS_ENDPOINT_URL']]);
  if (urls.length === 0) {
    throw new Error("no endpoint: expected --endpoint URL or AWS_ENDPOINT_URL (try '. .openlake/env')");
  }
  refuseOptions(operation, values);
  const given = { ...(OWN_DEFAULTS[operation] ?? DEFAULTS), ...values };
  const sizeBytes = sizeOption('--size', given.size);
  const count = given.count === undefined ? undefined : numberOption('--count', given.count, 1);
  const durationText = values.duration ?? (count === undefined ? '10s' : undefined);
  return {
    operation,
    endpoints: urls.map(endpoint),
    region: values.region ?? environment['AWS_REGION'] ?? 'us-east-1',
    bucket: values.bucket,
    prefix: values.prefix,
    keysPerFolder: numberOption('--folder-keys', given['folder-keys']),
    sizeBytes,
    payload: oneOf('--payload', values.payload, PAYLOADS),
    checkpoint: operation === 'checkpoint' ? checkpointOf(values, sizeBytes) : undefined,
    ranges: operation === 'range' ? rangesOf(values, sizeBytes) : undefined,
    objects: numberOption('--objects', given.objects, 1),
    concurrency: numberOption('--concurrency', given.concurrency, 1),
    threads: numberOption('--threads', values.threads, 1),
    durationMs: durationText === undefined ? undefined : durationOption('--duration', durationText),
    count,
    prepared: values.prepared === true,
    verify: values.verify,
    seed: values.seed === undefined ? options.randomSeed : numberOption('--seed', values.seed),
    retries: numberOption('--retries', values.retries ?? (values.verify ? '10' : '0')),
    cleanup: !values.keep,
    rdma: rdmaPlace(values.rdma),
    caFile: values.ca ?? environment['AWS_CA_BUNDLE'],
    json: values.json,
  };
}
