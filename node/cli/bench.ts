/** `openlake bench`: smoke test and load generator. Native threads send the requests; this file configures them and prints the results. */

import { lookup } from 'node:dns/promises';
import { constants } from 'node:os';
import { rootCertificates } from 'node:tls';
import { type BenchConfig, type BenchReport, loadAddon } from '../engine/addon.ts';
import { prepareFabricEnvironment } from '../runtime/fabric-environment.ts';
import { readTextLossily } from '../text/text-file.ts';
import { awsEnvironment } from './aws-environment.ts';
import { benchDrive } from './bench-drive.ts';
import { BENCH_HELP, type BenchRequest, parseBenchArguments } from './bench-options.ts';
import { formatBenchReport, formatProgress, measuredRate } from './bench-report.ts';
import { asUsage, runCommand, UsageError } from './run-command.ts';

/** Numeric address and Host header of an endpoint. */
async function resolveEndpoint(url: URL): Promise<BenchConfig['endpoints'][number]> {
  const secure = url.protocol === 'https:';
  const port = url.port === '' ? (secure ? '443' : '80') : url.port;
  const { address, family } = await lookup(url.hostname.replace(/^\[|\]$/g, ''));
  return { address: family === 6 ? `[${address}]:${port}` : `${address}:${port}`, host: url.host, secure };
}

/** The CA certificates to trust, if an endpoint uses HTTPS. */
function caBundleFor({ endpoints, caFile }: BenchRequest): { readonly caBundle?: string } {
  if (!endpoints.some(({ protocol }) => protocol === 'https:')) return {};
  return { caBundle: caFile === undefined ? rootCertificates.join('\n') : readTextLossily(caFile) };
}

/** These runs have no mix of operations, and may upload in parts. */
function hasLargeObjects({ checkpoint, ranges }: BenchRequest): boolean {
  return checkpoint !== undefined || ranges !== undefined;
}

async function measure(request: BenchRequest, keys: { readonly access: string; readonly secret: string }): Promise<BenchReport> {
  prepareFabricEnvironment();
  const showProgress = process.stderr.isTTY && !request.json;
  let last = { operations: 0, bytes: 0, errors: 0 };
  const report = await loadAddon().runBench(
    {
      endpoints: await Promise.all(request.endpoints.map(resolveEndpoint)),
      accessKey: keys.access,
      secretKey: keys.secret,
      region: request.region,
      bucket: request.bucket,
      prefix: request.prefix,
      keysPerFolder: request.keysPerFolder,
      mix: hasLargeObjects(request) ? 'prepare' : request.operation,
      checkpoint: request.checkpoint,
      ranges: request.ranges,
      payload: request.payload,
      sizeBytes: request.sizeBytes,
      objects: request.objects,
      concurrency: request.concurrency,
      threads: request.threads,
      ...(request.durationMs === undefined ? {} : { durationMs: request.durationMs }),
      ...(request.count === undefined ? {} : { count: request.count }),
      prepared: request.prepared,
      verify: request.verify,
      seed: request.seed,
      retries: request.retries,
      cleanup: request.cleanup,
      ...(request.rdma === undefined ? {} : { rdma: request.rdma }),
      ...caBundleFor(request),
    },
    (progress) => {
      if (!showProgress) return;
      process.stderr.write(`\r\x1b[K${formatProgress(request, progress, last)}`);
      last = progress;
    },
  );
  if (showProgress) process.stderr.write('\r\x1b[K');
  return report;
}

/** An upload that is left incomplete keeps its space, and does not show in listings. Returns a function for the signal received. */
function cleanUpOnSignal(): () => NodeJS.Signals | undefined {
  let received: NodeJS.Signals | undefined;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      loadAddon().interruptCheckpoints();
      // Ctrl-C arrives twice: from the terminal, and from the `openlake` command.
      if (received === undefined) console.error(`\nopenlake bench: received ${signal}, cleaning up after the requests in flight`);
      received ??= signal;
    });
  }
  return () => received;
}

async function main(): Promise<number> {
  const words = process.argv.slice(2);
  if (words[0] === 'drive') return await benchDrive(words.slice(1));
  if (words[0] === 'cluster') return await (await import('./bench-cluster.ts')).benchCluster(words.slice(1));
  if (words.length === 0 || words.includes('--help') || words.includes('-h')) {
    console.log(BENCH_HELP);
    return words.length === 0 ? 2 : 0;
  }
  const environment = awsEnvironment(process.env);
  const access = environment['AWS_ACCESS_KEY_ID'];
  const secret = environment['AWS_SECRET_ACCESS_KEY'];
  const request = asUsage(() => parseBenchArguments(words, { environment, randomSeed: Math.floor(Math.random() * 2 ** 32) }));
  if (access === undefined || secret === undefined) {
    throw new UsageError("no credentials: expected AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (try '. .openlake/env')");
  }
  const receivedSignal = hasLargeObjects(request) ? cleanUpOnSignal() : undefined;
  const report = await measure(request, { access, secret });
  const finished = { asked: request.operation, report };
  const errors = report.operations.reduce((sum, figures) => sum + figures.errors, 0);
  if (request.json) {
    const operations = report.operations.map((figures) => ({ ...figures, perSecond: measuredRate(finished, figures) }));
    console.log(JSON.stringify({ seed: request.seed, ...report, operations, errors }));
  } else {
    console.log(formatBenchReport(finished));
    const checked = request.verify ? `${report.violations} incorrect responses` : 'data not verified (use --verify)';
    console.log(`${(report.elapsedMs / 1000).toFixed(2)} s, ${errors} errors, ${checked}, seed ${request.seed}`);
  }
  const signal = receivedSignal?.();
  if (signal !== undefined) return 128 + constants.signals[signal];
  return errors === 0 && report.violations === 0 ? 0 : 1;
}

await runCommand(process.argv[2] === 'cluster' ? 'bench cluster' : 'bench', async () => {
  process.exitCode = await main();
});
