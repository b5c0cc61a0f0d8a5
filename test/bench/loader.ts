/** `npm run bench:loader`: compares the Python package with other loaders for PyTorch, on the same cluster and in the same run. */
import { mkdtempDisposableSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../node/text/message-of.ts';
import { isPeerInstalled } from '../provision/bench-peer.mjs';
import { type Settings, WORKLOADS } from './loader/comparisons.ts';
import { formatComparison } from './loader/report.ts';
import { enterNetworkNamespace } from './network.ts';
import { multipleOf, oneOf } from './option-values.ts';
import { cancellation, exitCodeOf } from './processes.ts';

const HELP = `Usage: npm run bench:loader -- [options] [WORKLOAD ...]

Runs four nodes (2 + 2) on one CPU and the client on another. Each measurement is a new process, and includes creating the
client, but not imports or verification. Needs up to 20 GiB in TMPDIR. Exits with 1 if a step fails or returns wrong bytes.

Workloads (default: all)
  model        load one safetensors file into CPU tensors; stream it within a memory bound
  checkpoint   save and load a distributed checkpoint of half the model's size
  msc          the same over TLS, compared with the manual's two profiles for multi-storage-client
  samples      list a prefix and read its objects of 100 KiB
  files        write and read a file object, with obstore and s3fs
  cp-model     cp beside s5cmd and floors, with the start of each command: upload a folder, download it, and repeat both.
               The folder has four shards of half the model's size in all, and 200 files of 100 KiB
  cp-large     the same with four files of the model's size in all
  cp-samples   the same with as many files as samples, of 100 KiB
  cp-small     the same with files of 4 KiB
  get          server CPU for a large GET over each transport, compared with four MinIO servers, which read from the page cache

Libraries, at their defaults except for the endpoint, path-style addressing and the following
  openlake                IterableDataset without workers
  Run:ai Model Streamer   models only
  s3torchconnector        thread_count=8 and four DataLoader workers, as in its README; models with safetensors.torch.load
  boto3                   download_file and upload_file with temporary files; 16 threads for samples

Options
  --rounds N         rounds of which the median is printed (default 3)
  --transport NAME   of openlake: auto, direct, http, tcp or shm (default auto)
  --model-mib N      size of the model, a multiple of 64 (default 1024)
  --samples N        number of samples (default 20000)
  --help             print this text`;

type Options = Omit<Settings, 'folder' | 'withMinio'> & { readonly help: boolean; readonly names: readonly string[] };

function parseOptions(): Options {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      rounds: { type: 'string', default: '3' },
      transport: { type: 'string', default: 'auto' },
      'model-mib': { type: 'string', default: '1024' },
      samples: { type: 'string', default: '20000' },
      help: { type: 'boolean', default: false },
    },
  });
  const all = [...WORKLOADS.keys()];
  return {
    help: values.help,
    names: positionals.length === 0 ? all : positionals.map((name) => oneOf('the workload', name, all)),
    rounds: multipleOf(1, 'rounds', values.rounds, 99),
    transport: oneOf('--transport', values.transport, ['auto', 'direct', 'http', 'tcp', 'shm']),
    modelMib: multipleOf(64, 'model-mib', values['model-mib'], 4096),
    samples: multipleOf(1, 'samples', values.samples, 100_000),
  };
}

function say(text: string): void {
  console.error(`bench:loader: ${text}`);
}

/** Returns whether every workload succeeded. One that fails does not end the run. */
async function run(options: Options, withMinio: boolean): Promise<boolean> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'openlake-bench-'));
  const settings = { ...options, folder: folder.path, withMinio };
  console.log(`Medians of ${options.rounds} rounds on ${cpus()[0]?.model.trim() ?? 'an unknown CPU'}. Ratios refer to the first row.`);
  let isComplete = true;
  for (const [name, workload] of WORKLOADS) {
    if (!options.names.includes(name)) continue;
    try {
      for (const comparison of await workload(settings)) console.log(`\n${formatComparison(comparison)}`);
    } catch (error) {
      cancellation.signal.throwIfAborted();
      say(`${name}: ${messageOf(error)}`);
      isComplete = false;
    }
  }
  return isComplete;
}

async function main(): Promise<number> {
  let options: Options;
  try {
    options = parseOptions();
  } catch (error) {
    say(`${messageOf(error)}\nTry 'npm run bench:loader -- --help'.`);
    return 2;
  }
  if (options.help) {
    console.log(HELP);
    return 0;
  }
  const noNamespace = enterNetworkNamespace();
  const noMinio = isPeerInstalled() ? noNamespace && `it needs a network namespace: ${noNamespace}` : 'it is not installed';
  if (noMinio !== undefined && options.names.includes('get')) say(`skipping MinIO, because ${noMinio}`);
  return await exitCodeOf(say, () => run(options, noMinio === undefined));
}

process.exitCode = await main();
