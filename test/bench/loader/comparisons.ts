/** The workloads of `npm run bench:loader`. Each has its own cluster, on which the libraries alternate so that drift affects all alike. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { blocksOf } from '../../cluster/users-page.ts';
import { s5cmdPath } from '../../provision/bench-peer.mjs';
import { loaderPython, mscFolder, s3fsPython } from '../../provision/loader-bench.mjs';
import { pythonFolder } from '../../provision/python-clients.mjs';
import { packageFolder, packagePython } from '../../provision/python-package.mjs';
import { DEFAULT_BUCKET, MIB } from '../loads.ts';
import { generate, runClient, type Store, settle } from '../measure.ts';
import { median } from '../median.ts';
import { startMinio, startOpenLake } from '../stores.ts';
import { FOUR_NODES } from '../workloads.ts';
import type { Comparison, Contender, Times } from './report.ts';

export type Settings = {
  /** Holds all drives and files. */
  readonly folder: string;
  readonly rounds: number;
  readonly transport: string;
  readonly modelMib: number;
  readonly samples: number;
  readonly withMinio: boolean;
};

type Entrant = { readonly name: string; readonly library: string; readonly transport: string; readonly store: Store };

const DRIVER = join(import.meta.dirname, 'driver.py');
const FILES_DRIVER = join(import.meta.dirname, 'files.py');
const DOWNLOADS_DRIVER = join(import.meta.dirname, 'downloads.py');
const MSC_DRIVER = join(import.meta.dirname, 'msc.py');
const STEP_LIMIT_SECONDS = 900;
const READ_AHEAD_MIB = 128;
/** Of the model in tensors.py. */
const LARGEST_TENSOR_MIB = 16;
const PEERS = ['s3torchconnector', 'boto3'];

/** Half the model, in whole layers of 64 MiB: the drives hold one checkpoint of each library, and those that were replaced. */
function checkpointMib({ modelMib }: Settings): number {
  return Math.ceil(modelMib / 128) * 64;
}

function driverOf(library: string, action: string): readonly string[] {
  if (/^(fill|download) /.test(action)) return [join(pythonFolder, 'bin', 'python'), DOWNLOADS_DRIVER];
  if (action.endsWith('_msc')) return ['env', `PYTHONPATH=${packageFolder}:${mscFolder}`, packagePython, MSC_DRIVER];
  return [library === 's3fs' ? s3fsPython : loaderPython, /_(file|folder)$/.test(action) ? FILES_DRIVER : DRIVER];
}

/** Runs one step in a new process, once the store has finished its background work. */
async function drive(settings: Settings, { library, transport, store }: Entrant, action: string, round = 0): Promise<Times> {
  const { modelMib, samples, folder } = settings;
  const sizes = { modelMib, checkpointMib: checkpointMib(settings), readAheadMib: READ_AHEAD_MIB, samples };
  const step = { action, library, transport, round, ...sizes, pids: store.pids };
  const env = {
    ...store.env,
    AWS_ENDPOINT_URL: store.endpoints[0] ?? '',
    BUCKET: DEFAULT_BUCKET,
    PYTHONPATH: packageFolder,
    PYTHONDONTWRITEBYTECODE: '1',
    RUNAI_STREAMER_S3_USE_VIRTUAL_ADDRESSING: '0',
    S5CMD: s5cmdPath,
    TMPDIR: folder,
  };
  await settle(store, 5000);
  const output = await runClient({ ...store, env }, [...driverOf(library, action), JSON.stringify(step)], STEP_LIMIT_SECONDS);
  return JSON.parse(output.trim().split('\n').at(-1) ?? '') as Times;
}

async function prepare(settings: Settings, store: Store, action?: string): Promise<void> {
  // Creates the bucket and opens the connections between the servers. MinIO answers 503 for a moment after it reports that it is healthy.
  await generate(store, ['put', '--prefix', 'warm-up/', '--count', '32', '--retries', '10', '--keep'], 60);
  if (action !== undefined) await drive(settings, { name: store.name, library: 'openlake', transport: 'http', store }, action);
}

/** The medians of each action. In a round, an entrant runs all actions in order. */
async function measure(settings: Settings, entrants: readonly Entrant[], actions: readonly string[]): Promise<readonly Contender[][]> {
  const results: { readonly entrant: Entrant; readonly action: string; readonly times: Times }[] = [];
  for (let round = 0; round < settings.rounds; round += 1) {
    for (const entrant of entrants) {
      for (const action of actions) results.push({ entrant, action, times: await drive(settings, entrant, action, round) });
    }
  }
  return actions.map((action) =>
    entrants.map((entrant) => {
      const own = results.filter((result) => result.entrant === entrant && result.action === action);
      const of = (figure: keyof Times): number => median(own.map(({ times }) => times[figure] ?? 0));
      const times = { wallSeconds: of('wallSeconds'), clientSeconds: of('clientSeconds'), serverSeconds: of('serverSeconds') };
      return { name: entrant.name, times: of('memoryMib') > 0 ? { ...times, memoryMib: of('memoryMib') } : times };
    }),
  );
}

function libraries({ transport }: Settings, store: Store, peers: readonly string[]): readonly Entrant[] {
  const ours = { name: `openlake (${transport})`, library: 'openlake', transport, store };
  return [ours, ...peers.map((library) => ({ name: library, library, transport, store }))];
}

async function model(settings: Settings): Promise<readonly Comparison[]> {
  await using store = await startOpenLake(settings.folder, FOUR_NODES);
  await prepare(settings, store, 'fill_model');
  const [contenders = []] = await measure(settings, libraries(settings, store, ['Run:ai Model Streamer', ...PEERS]), ['load_model']);
  const [streams = []] = await measure(settings, libraries(settings, store, ['Run:ai Model Streamer']), ['stream_model']);
  return [
    { title: `Load a safetensors model of ${settings.modelMib} MiB`, contenders },
    { title: `Stream its tensors of up to ${LARGEST_TENSOR_MIB} MiB, with a bound of ${READ_AHEAD_MIB} MiB`, contenders: streams },
  ];
}

async function checkpoint(settings: Settings): Promise<readonly Comparison[]> {
  await using store = await startOpenLake(settings.folder, FOUR_NODES);
  await prepare(settings, store);
  const [saves = [], loads = []] = await measure(settings, libraries(settings, store, PEERS), ['save_checkpoint', 'load_checkpoint']);
  const what = `a distributed checkpoint of ${checkpointMib(settings)} MiB, with one rank`;
  return [
    { title: `Save ${what}`, contenders: saves },
    { title: `Load ${what}`, contenders: loads },
  ];
}

async function mscCheckpoint(settings: Settings): Promise<readonly Comparison[]> {
  await using store = await startOpenLake(settings.folder, { ...FOUR_NODES, tls: true });
  await prepare(settings, store);
  const profiles = join(settings.folder, 'msc.yaml');
  writeFileSync(profiles, blocksOf('multi-storage-client', 'docs/reference/s3-clients.md', 'yaml').join(''));
  const env = { ...store.env, MSC_CONFIG: profiles, SSL_CERT_FILE: store.env['AWS_CA_BUNDLE'] ?? '' };
  const entrants = libraries(settings, { ...store, env }, ['msc://openlake', 'msc://openlake-rust']);
  const [saves = [], loads = []] = await measure(settings, entrants, ['save_msc', 'load_msc']);
  return [
    { title: `Save a distributed checkpoint of ${checkpointMib(settings)} MiB over TLS, with one rank`, contenders: saves },
    { title: 'Load it', contenders: loads },
  ];
}

async function dataset(settings: Settings): Promise<readonly Comparison[]> {
  await using store = await startOpenLake(settings.folder, FOUR_NODES);
  await prepare(settings, store, 'fill_samples');
  const [contenders = []] = await measure(settings, libraries(settings, store, PEERS), ['read_samples']);
  return [{ title: `List and read ${settings.samples} samples of 100 KiB`, contenders }];
}

async function files(settings: Settings): Promise<readonly Comparison[]> {
  await using store = await startOpenLake(settings.folder, FOUR_NODES);
  await prepare(settings, store);
  const [writes = [], reads = []] = await measure(settings, libraries(settings, store, ['obstore', 's3fs']), ['write_file', 'read_file']);
  const [uploads = [], downloads = []] = await measure(settings, libraries(settings, store, ['s5cmd']), [
    'upload_folder',
    'download_folder',
  ]);
  const size = `${checkpointMib(settings)} MiB`;
  return [
    { title: `Write a file object of ${size} in steps of 1 MiB`, contenders: writes },
    { title: 'Read it', contenders: reads },
    {
      title: `Upload a folder with four shards of ${size} in all and 200 small files, including the start of the command`,
      contenders: uploads,
    },
    { title: 'Download it', contenders: downloads },
  ];
}

async function cpDownloads(settings: Settings): Promise<readonly Comparison[]> {
  const { modelMib, samples } = settings;
  const shapes = new Map([
    [`4 files of ${modelMib} MiB`, `4x${modelMib * MIB}`],
    [`${samples} files of 100 KiB`, `${samples}x${100 * 1024}`],
    [`${samples} files of 4 KiB`, `${samples}x${4 * 1024}`],
  ]);
  await using store = await startOpenLake(settings.folder, FOUR_NODES);
  const comparisons: Comparison[] = [];
  for (const [what, shape] of shapes) {
    await prepare(settings, store, `fill ${shape}`);
    const [contenders = []] = await measure(settings, libraries(settings, store, ['s5cmd']), [`download ${shape}`]);
    comparisons.push({ title: `Download ${what} with cp, including the start of the command`, contenders });
  }
  return comparisons;
}

async function largeGet(settings: Settings): Promise<readonly Comparison[]> {
  await using stack = new AsyncDisposableStack();
  const store = stack.use(await startOpenLake(settings.folder, FOUR_NODES));
  await prepare(settings, store, 'fill_model');
  const over = (transport: string): Entrant => ({ name: `OpenLake (${transport})`, library: 'openlake', transport, store });
  const entrants = ['direct', 'http', 'tcp'].map(over);
  if (settings.withMinio) {
    const minio = stack.use(await startMinio(settings.folder, FOUR_NODES));
    await prepare(settings, minio, 'fill_model');
    entrants.push({ name: 'MinIO', library: 'openlake', transport: 'http', store: minio });
  }
  const [contenders = []] = await measure(settings, entrants, ['large_get']);
  const title = `GET of ${settings.modelMib} MiB from four servers, all with openlake.Client`;
  return [{ title, contenders }];
}

export const WORKLOADS: ReadonlyMap<string, (settings: Settings) => Promise<readonly Comparison[]>> = new Map([
  ['model', model],
  ['checkpoint', checkpoint],
  ['msc', mscCheckpoint],
  ['samples', dataset],
  ['files', files],
  ['download', cpDownloads],
  ['get', largeGet],
]);
