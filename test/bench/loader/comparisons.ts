/** The workloads of `npm run bench:loader`. Each has its own cluster, on which the libraries alternate so that drift affects all alike. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { blocksOf } from '../../cluster/users-page.ts';
import { s5cmdPath } from '../../provision/bench-peer.mjs';
import { loaderPython, mscFolder, s3fsPython } from '../../provision/loader-bench.mjs';
import { pythonFolder } from '../../provision/python-clients.mjs';
import { packageFolder, packagePython } from '../../provision/python-package.mjs';
import { DEFAULT_BUCKET, KIB, MIB } from '../loads.ts';
import { GENERATOR, generate, runClient, type Store, settle } from '../measure.ts';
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
const COPIES_DRIVER = join(import.meta.dirname, 'copies.py');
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
  if (action.includes(' ')) return [join(pythonFolder, 'bin', 'python'), COPIES_DRIVER];
  if (action.endsWith('_msc')) return ['env', `PYTHONPATH=${packageFolder}:${mscFolder}`, packagePython, MSC_DRIVER];
  return [library === 's3fs' ? s3fsPython : loaderPython, action.endsWith('_file') ? FILES_DRIVER : DRIVER];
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
    GENERATOR: JSON.stringify([process.execPath, GENERATOR, ...store.endpoints.flatMap((endpoint) => ['--endpoint', endpoint])]),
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
  return [
    { title: `Write a file object of ${checkpointMib(settings)} MiB in steps of 1 MiB`, contenders: writes },
    { title: 'Read it', contenders: reads },
  ];
}

/** `groups`: numbers of files, and the bytes of each. */
async function copies(settings: Settings, groups: readonly (readonly [number, number])[]): Promise<readonly Comparison[]> {
  const shape = groups.map((group) => group.join('x')).join();
  const what = groups.map(([count, bytes]) => `${count} files of ${bytes < MIB ? `${bytes / KIB} KiB` : `${bytes / MIB} MiB`}`);
  await using store = await startOpenLake(settings.folder, FOUR_NODES);
  await prepare(settings, store, `fill ${shape}`);
  const titles = new Map([
    ['upload', `Upload ${what.join(' and ')}. Floor: the load generator stores them from memory`],
    ['upload_again', 'Repeat the upload, against s5cmd sync. Floor: cksum reads the files'],
    ['download', 'Download them. Floor: a loop writes the files from memory'],
    ['download_again', 'Repeat the download, against s5cmd sync. Floor: cksum reads the files'],
  ]);
  const actions = [...titles.keys(), 'remove'].map((action) => `${action} ${shape}`);
  const results = await measure(settings, libraries(settings, store, ['s5cmd', 'floor']), actions);
  return [...titles.values()].map((title, index) => ({ title, contenders: results[index] ?? [] }));
}

function modelCopies(settings: Settings): Promise<readonly Comparison[]> {
  const shards = [4, (checkpointMib(settings) / 4) * MIB] as const;
  return copies(settings, [shards, [200, 100 * KIB]]);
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
  ['cp-model', modelCopies],
  ['cp-large', (settings) => copies(settings, [[4, (settings.modelMib / 4) * MIB]])],
  ['cp-samples', (settings) => copies(settings, [[settings.samples, 100 * KIB]])],
  ['cp-small', (settings) => copies(settings, [[settings.samples, 4 * KIB]])],
  ['get', largeGet],
]);
