/** Runs a client against a store on a dedicated CPU, and measures the CPU time of the store's processes. */
import { join } from 'node:path';
import { testEnvironment } from '../runner/isolation.ts';
import { DEFAULT_BUCKET, fillsOf, type Load, MIB, type Objects } from './loads.ts';
import { median } from './median.ts';
import { pause, runPinned } from './processes.ts';
import { busyTimeUs, CLIENT_PROCESSOR, processorTimeUs, SERVER_PROCESSOR } from './processor-time.ts';

export const GENERATOR: string = join(import.meta.dirname, '../../node/cli/bench.ts');
/** How long a round may overrun: the generator's timeout for a request. */
export const OVERRUN_SECONDS = 60;

/** A store under load. */
export type Store = {
  readonly name: string;
  readonly endpoints: readonly string[];
  /** Credentials and CA bundle for clients. */
  readonly env: Readonly<Record<string, string>>;
  /** Processes whose CPU time counts. */
  readonly pids: readonly number[];
  /** The folder with its Python client, unless that is this checkout's. */
  readonly pythonPackage?: string | undefined;
};

/** The result of one round, or the medians of several. */
export type Figures = {
  /** In the load's unit. */
  readonly perSecond: number;
  /** CPU time of the store's processes per unit, all threads. */
  readonly processorUs: number;
  /** All time that the servers' CPU was busy, per unit: also kernel threads, interrupts and unrelated processes. */
  readonly busyUs: number;
  /** NaN if the client reports no latencies. */
  readonly p50Us: number;
  readonly p99Us: number;
  /** CPU time of the client per unit, if it reports that. */
  readonly clientUs?: number;
  /** The requests, MiB or keys of the round. */
  readonly units?: number;
};

/** What a client reports about a round. */
export type ClientReport = Pick<Figures, 'perSecond' | 'p50Us' | 'p99Us' | 'clientUs'> & { readonly units: number };

type Operation = { readonly name: string; readonly count: number; readonly bytes: number; readonly perSecond?: number } & Pick<
  Figures,
  'p50Us' | 'p99Us'
>;

/** Runs a program with the store's credentials, and none of the user's. */
export function runClient(store: Store, command: readonly string[], limitSeconds: number): Promise<string> {
  return runPinned(CLIENT_PROCESSOR, command, { env: { ...testEnvironment(process.env), ...store.env }, limitSeconds });
}

/** Differs for each run: otherwise a round would overwrite or reread the keys of the round before it. */
let seed = 0;

function throwFirstFailure(error: unknown): never {
  const output = error instanceof Error ? error.cause : undefined;
  if (typeof output !== 'string' || !output.endsWith('}\n')) throw error;
  throw new Error((JSON.parse(output) as { readonly failures: readonly string[] }).failures[0], { cause: error });
}

/** Runs a generator of background load at idle priority, so that the measured generator on the same CPU preempts it. */
export const IDLE_PRIORITY: readonly string[] = ['chrt', '--idle', '0'];

/** Runs `openlake bench`, under the command `under` if there is one. Throws if any request fails. */
export async function generate(
  store: Store,
  words: readonly string[],
  limitSeconds: number,
  under: readonly string[] = [],
): Promise<readonly Operation[]> {
  const endpoints = store.endpoints.flatMap((endpoint) => ['--endpoint', endpoint]);
  seed += 1;
  const command = [...under, process.execPath, GENERATOR, ...words, ...endpoints, '--seed', String(seed), '--json'];
  const output = await runClient(store, command, limitSeconds).catch(throwFirstFailure);
  return (JSON.parse(output) as { readonly operations: readonly Operation[] }).operations;
}

const IDLE_SHARE = 0.1;
const POLL_MS = 250;

/** Waits until a store has finished the background work that follows writes, or for `limitMs`. */
export async function settle(store: Store, limitMs: number): Promise<void> {
  for (let waitedMs = 0; waitedMs < limitMs; waitedMs += POLL_MS) {
    const beforeUs = processorTimeUs(store.pids);
    await pause(POLL_MS);
    if (processorTimeUs(store.pids) - beforeUs < IDLE_SHARE * POLL_MS * 1000) return;
  }
}

/** Writes a data set. The background work that follows is not charged to the reads. */
export async function fill(store: Store, words: readonly string[], limitSeconds: number): Promise<void> {
  await generate(store, words, limitSeconds);
  await settle(store, 5000);
}

/** Writes the objects that a load reads. */
export async function prepare(store: Store, load: Load): Promise<void> {
  for (const words of fillsOf(load)) await fill(store, words, 600);
}

/** Divides the store's CPU time during `client` by the units that it reports. Writes are also charged with the work that they defer. */
export async function measureClient(store: Store, load: Load, client: () => Promise<ClientReport>): Promise<Figures> {
  const [processorBeforeUs, busyBeforeUs] = [processorTimeUs(store.pids), busyTimeUs(SERVER_PROCESSOR)];
  const reported = await client();
  const { units } = reported;
  if (load.operation === 'put' || load.operation === 'save') await settle(store, 1000);
  return {
    ...reported,
    processorUs: (processorTimeUs(store.pids) - processorBeforeUs) / units,
    busyUs: (busyTimeUs(SERVER_PROCESSOR) - busyBeforeUs) / units,
  };
}

/** One round of a load. A round of a checkpoint is one checkpoint, and its latencies are those of the parts. */
export function measure(store: Store, load: Load, seconds: number): Promise<Figures> {
  const { operation, count } = load;
  const isCheckpoint = operation === 'save' || operation === 'restore';
  const length = count === undefined ? ['--duration', `${Math.ceil(seconds * 1000)}ms`] : ['--count', String(count)];
  const words = isCheckpoint ? ['checkpoint', '--phase', operation] : [operation, '--prepared', ...length];
  return measureClient(store, load, async () => {
    const operations = await generate(store, [...words, '--keep', ...load.words], seconds + OVERRUN_SECONDS);
    const [whole, requests] = [operation, isCheckpoint ? `${operation}-part` : operation].map((wanted) =>
      operations.find(({ name }) => name === wanted),
    );
    if (whole === undefined || requests === undefined || whole.count === 0) throw new Error(`${load.work}: no request completed`);
    if (
      operation === 'get' &&
      load.unit === 'MiB' &&
      !load.words.includes('--rdma') &&
      whole.bytes !== whole.count * load.unitsEach * MIB
    ) {
      throw new Error(`${load.work}: ${whole.count} responses had ${whole.bytes} bytes`);
    }
    const { p50Us, p99Us } = requests;
    return { units: whole.count * load.unitsEach, perSecond: (whole.perSecond ?? 0) * load.unitsEach, p50Us, p99Us };
  });
}

/** A round of small requests lasts until it has both, so that a slow store's background work and new connections weigh little. */
export type RoundLength = { readonly seconds: number; readonly minRequests: number };
type SdkRound = RoundLength & { readonly program: string; readonly maxAttempts: number };

/** Several times what eight MinIO servers on one CPU take. */
const SLOWEST_REQUEST_SECONDS = 0.1;

/** One round of sdk-client.go. */
export function measureSdk(store: Store, load: Load & Objects, round: SdkRound): Promise<Figures> {
  const argument = JSON.stringify({ ...load, ...round, bucket: DEFAULT_BUCKET, endpoints: store.endpoints });
  const command = ['env', `SSL_CERT_FILE=${store.env['AWS_CA_BUNDLE'] ?? ''}`, round.program, argument];
  const limitSeconds = round.seconds + round.minRequests * SLOWEST_REQUEST_SECONDS + OVERRUN_SECONDS;
  return measureClient(store, load, async () => JSON.parse(await runClient(store, command, limitSeconds)) as ClientReport);
}

/** The median of each figure. */
export function medians(rounds: readonly Figures[]): Figures {
  const of = (name: keyof Figures): number => median(rounds.map((round) => round[name] ?? Number.NaN));
  const client = rounds[0]?.clientUs === undefined ? {} : { clientUs: of('clientUs') };
  return {
    ...client,
    ...(rounds[0]?.units === undefined ? {} : { units: of('units') }),
    perSecond: of('perSecond'),
    processorUs: of('processorUs'),
    busyUs: of('busyUs'),
    p50Us: of('p50Us'),
    p99Us: of('p99Us'),
  };
}
