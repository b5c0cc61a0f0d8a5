/** `npm run bench:gpu`: measures transfers between a cluster and a GPU, beside the floors and peers of the same run. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../node/text/message-of.ts';
import { root } from '../architecture/sources.ts';
import { multipleOf, oneOf } from '../bench/option-values.ts';
import { cancellation } from '../bench/processes.ts';
import { type GpuCluster, startGpuCluster } from './cluster.ts';
import { type Installation, install } from './installation.ts';
import { startMinio } from './minio.ts';
import { runCommand, SHARED_HELP, SHARED_OPTIONS, type SharedOptions, sharedOptions } from './options.ts';
import { findPython, type Python, pythonEnvironment, runPython } from './python.ts';

/** bench/main.py has the function of each. */
const SECTIONS = {
  floors: 'copies between pinned memory and the GPU, and 8 TCP streams into the GPU',
  buffers: 'get_into and put_from, 4 GiB',
  loads: "a model of 9 GB: load_file, load_model, iter_tensors, the engines' loader, a change of dtype",
  pretrained: 'the same model: from_pretrained and save_pretrained',
  small: '20,000 tensors of 100 kB: save_file and load_file',
  saves: 'save_model; dcp.save and dcp.load of 5.6 GB',
  training: 'the stall of dcp.async_save, and the training time that it costs',
  kv: "KV blocks of 4.3 GB: saves, loads, and the time of the model's stream",
  streams: 'whether a read waits for other streams, or delays them',
  minio: 'Run:ai Model Streamer and load_file from one MinIO server',
  runai: 'Run:ai Model Streamer from the cluster',
};
const PEER_SECTIONS: ReadonlySet<string> = new Set(['minio', 'runai']);

const HELP = `Usage: npm run bench:gpu -- [options] [SECTION ...]

Starts 12 + 4 on eight nodes on loopback, and runs each section in a new process. A section first measures the floors that it refers to,
unless an earlier one has. Needs 60 GiB for the drives and 48 GB on the GPU. Exits with 1 if a row fails or has wrong bytes, but not if
it misses its goal or a peer is not installed.

Sections (default: all)
${Object.entries(SECTIONS)
  .map(([name, text]) => `  ${name.padEnd(13)}${text}`)
  .join('\n')}

Options
  --rounds N         runs after the warm-up, of which the median is printed (default 3, in a rehearsal 1)
  --concurrency N    of the client (default: the client's)
  --limit-seconds N  time limit of each section (default 150, in a rehearsal 900)
${SHARED_HELP}`;

type Options = SharedOptions & {
  readonly sections: readonly string[];
  readonly rounds: number;
  readonly concurrency: number | null;
  readonly limitSeconds: number;
};

type Run = { readonly options: Options; readonly python: Python; readonly installed: Installation; readonly cluster: GpuCluster };

function parse(): Options {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { ...SHARED_OPTIONS, rounds: { type: 'string' }, concurrency: { type: 'string' }, 'limit-seconds': { type: 'string' } },
  });
  const all = Object.keys(SECTIONS);
  return {
    ...sharedOptions(values),
    sections: positionals.length === 0 ? all : positionals.map((name) => oneOf('the section', name, all)),
    rounds: multipleOf(1, 'rounds', values.rounds ?? (values.rehearse ? '1' : '3'), 99),
    concurrency: values.concurrency === undefined ? null : multipleOf(1, 'concurrency', values.concurrency, 1024),
    limitSeconds: multipleOf(1, 'limit-seconds', values['limit-seconds'] ?? (values.rehearse ? '900' : '150'), 86_400),
  };
}

function missingPeer(section: string, { streamer, minio }: Installation): string | undefined {
  if (PEER_SECTIONS.has(section) && !existsSync(join(streamer, 'ready'))) return 'Run:ai Model Streamer';
  return section === 'minio' && !existsSync(minio) ? 'MinIO' : undefined;
}

/** Returns the last line of the section's output, and whether it passed. */
async function runSection(section: string, { options, python, installed, cluster }: Run): Promise<readonly [string, boolean]> {
  const missing = missingPeer(section, installed);
  if (missing !== undefined) return [`not measured, because ${missing} is not installed`, true];
  await using minio = section === 'minio' ? await startMinio(installed.minio, cluster) : undefined;
  const { rounds, concurrency, limitSeconds, tls } = options;
  const pids = [...cluster.pids, ...(minio === undefined ? [] : [minio.pid])];
  const step = { section, device: python.device, folder: cluster.folder, rounds, concurrency, limitSeconds, tls, pids, minio: minio?.env };
  const env = { ...pythonEnvironment(python, installed, cluster.folder, join(root, 'test/bench/loader')), ...cluster.env };
  // Python prints the stacks of its threads at the limit, and exits. The margin is for its imports.
  const end = await runPython(python, [join(import.meta.dirname, 'bench', 'main.py'), JSON.stringify(step)], env, limitSeconds + 30);
  return end === 0 ? ['passed', true] : [`FAILED (${end})`, false];
}

async function succeeds(options: Options): Promise<boolean> {
  const python = findPython(options);
  const installed = install({ package: options.package, withPeers: options.sections.some((name) => PEER_SECTIONS.has(name)) });
  console.log(python.description);
  await using cluster = await startGpuCluster(options);
  console.log(`Medians of ${options.rounds} after one warm-up ("first"). CPU is in seconds per GB, for the client + the servers.`);
  const failed: string[] = [];
  for (const section of options.sections) {
    const startMs = performance.now();
    console.log(`\n[${section}]`);
    const [outcome, hasPassed] = await runSection(section, { options, python, installed, cluster }).catch((error: unknown) => {
      cancellation.signal.throwIfAborted();
      return [`FAILED: ${messageOf(error)}`, false] as const;
    });
    console.log(`[${section}] ${outcome}, ${((performance.now() - startMs) / 1000).toFixed(0)} s`);
    if (!hasPassed) failed.push(section);
  }
  if (failed.length > 0) console.log(`\nFailed sections: ${failed.join(', ')}`);
  return failed.length === 0;
}

process.exitCode = await runCommand({ name: 'bench:gpu', help: HELP, parse, succeeds });
