/** The vLLM servers of `npm run bench:kv-cache`, which differ only in their connector, and LMCache's server. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cpuEngineFolder } from '../../provision/cpu-engine.mjs';
import { packageFolder } from '../../provision/python-package.mjs';
import { testEnvironment } from '../../runner/isolation.ts';
import { reservePort } from '../../support/ports.ts';
import type { Store } from '../measure.ts';
import { cancellation, type Environment, startPinned, waitForStart } from '../processes.ts';
import { CLIENT_PROCESSOR, pinTree, SERVER_PROCESSOR } from '../processor-time.ts';
import { BUCKET, type Bucket, type Buckets } from './buckets.ts';

/** test/provision/language-model.mjs puts it there. */
const MODEL = join(dirname(cpuEngineFolder), 'SmolLM2-135M');
/** Keys and values of 30 layers with 3 heads of 64 floats. */
export const TOKEN_BYTES: number = 2 * 30 * 3 * 64 * 4;
/** LMCache stores only whole chunks. */
export const CHUNK_TOKENS = 256;
const LIMIT_SECONDS = 900;
const LOG_TAIL_BYTES = 8000;

export type Answer = { readonly seconds: number; readonly cachedTokens: number; readonly token: number; readonly logProbability: number };

export type Engine = {
  readonly firstToken: (prompt: readonly number[]) => Promise<Answer>;
  /** Empties every cache but the bucket. */
  readonly forget: () => Promise<void>;
};

export type Engines = AsyncDisposable & { readonly plain: Engine; readonly openlake: Engine; readonly lmcache: Engine };

type Settings = { readonly folder: string; readonly tokens: number; readonly transport: string };

type Completion = {
  readonly choices: readonly [{ readonly token_ids: readonly [number]; readonly logprobs: { readonly token_logprobs: readonly [number] } }];
  readonly usage: { readonly prompt_tokens_details: { readonly cached_tokens: number } | null };
};

async function post(url: string, body: object = {}): Promise<unknown> {
  const signal = AbortSignal.any([cancellation.signal, AbortSignal.timeout(LIMIT_SECONDS * 1000)]);
  const reply = await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body), signal });
  if (!reply.ok) throw new Error(`${url} answered ${reply.status}: ${await reply.text()}`);
  return await reply.json();
}

function engineAt(url: string): Engine {
  return {
    firstToken: async (prompt) => {
      const request = { model: MODEL, prompt, max_tokens: 1, temperature: 0, logprobs: 0, return_token_ids: true };
      const startedMs = performance.now();
      const { choices, usage } = (await post(`${url}/v1/completions`, request)) as Completion;
      return {
        seconds: (performance.now() - startedMs) / 1000,
        cachedTokens: usage.prompt_tokens_details?.cached_tokens ?? 0,
        token: choices[0].token_ids[0],
        logProbability: choices[0].logprobs.token_logprobs[0],
      };
    },
    // vLLM declines while a connector still holds blocks.
    forget: () =>
      waitForStart(`the reset of ${url}`, async () => ((await post(`${url}/reset_prefix_cache`)) as { readonly success: boolean }).success),
  };
}

/** Those of native/python/tests/engines, and the route that resets the prefix cache. */
function variablesOf(folder: string, store?: Store): Environment {
  return {
    ...testEnvironment(process.env),
    ...(store && { ...store.env, AWS_ENDPOINT_URL: store.endpoints[0] }),
    HOME: folder,
    TMPDIR: folder,
    PATH: `${join(cpuEngineFolder, 'bin')}:${process.env['PATH']}`,
    PYTHONPATH: packageFolder,
    PYTHONPYCACHEPREFIX: join(cpuEngineFolder, 'bytecode'),
    VLLM_CACHE_ROOT: join(cpuEngineFolder, 'vllm-cache'),
    VLLM_ENABLE_V1_MULTIPROCESSING: '0',
    VLLM_CPU_OMP_THREADS_BIND: 'nobind',
    VLLM_HOST_IP: '127.0.0.1',
    VLLM_SERVER_DEV_MODE: '1',
    VLLM_NO_USAGE_STATS: '1',
    LMCACHE_TRACK_USAGE: 'false',
    HF_HUB_OFFLINE: '1',
    GLOO_SOCKET_IFNAME: 'lo',
    OMP_NUM_THREADS: '1',
    TORCH_COMPILE_DISABLE: '1',
  };
}

type Server = { readonly command: readonly string[]; readonly env: Environment; readonly healthUrl: string };

/** In a PID namespace, so that the processes which it starts end with it. Its imports take most of a minute, so they get both CPUs. */
async function startServer(stack: AsyncDisposableStack, { command, env, healthUrl }: Server): Promise<void> {
  const words = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc', ...command];
  const { pid, output, hasEnded } = stack.use(startPinned([SERVER_PROCESSOR, CLIENT_PROCESSOR], words, env));
  const isHealthy = async (): Promise<boolean> => {
    if (hasEnded())
      throw new Error(`${command[0]} exited:\n${output.stdout.slice(-LOG_TAIL_BYTES)}${output.stderr.slice(-LOG_TAIL_BYTES)}`);
    return (await fetch(healthUrl).catch(() => undefined))?.ok ?? false;
  };
  await waitForStart(healthUrl, isHealthy, LIMIT_SECONDS);
  pinTree(pid, CLIENT_PROCESSOR);
}

/** Needs the benchmark's own mount namespace. A killed server leaves its shared memory, and few machines resolve names below localhost. */
function mountPrivateFiles(folder: string): void {
  writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost ${BUCKET}.localhost\n`);
  execFileSync('mount', ['--bind', join(folder, 'hosts'), '/etc/hosts']);
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/dev/shm']);
}

function vllmCommand(port: number, tokens: number, transfer: object | undefined): readonly string[] {
  const maxTokens = tokens + CHUNK_TOKENS;
  return [
    ['vllm', 'serve', MODEL, '--host', '127.0.0.1', '--port', String(port), '--enforce-eager', '--dtype', 'float32'],
    ['--max-model-len', String(maxTokens), '--max-num-seqs', '2', '--enable-prompt-tokens-details'],
    ['--kv-cache-memory-bytes', String(3 * maxTokens * TOKEN_BYTES), '--gpu-memory-utilization', '0.05'],
    transfer === undefined ? [] : ['--kv-transfer-config', JSON.stringify({ ...transfer, kv_role: 'kv_both' })],
  ].flat();
}

function lmcacheCommand(port: number, minio: Store): readonly string[] {
  const endpoint = `${BUCKET}.localhost:${new URL(minio.endpoints[0] ?? '').port}`;
  const adapter = { type: 's3', s3_endpoint: endpoint, s3_region: minio.env['AWS_REGION'], disable_tls: true };
  return [
    ['lmcache', 'server', '--l1-size-gb', '1', '--eviction-policy', 'LRU', '--supported-transfer-mode', 'auto'],
    ['--http-host', '127.0.0.1', '--http-port', String(port), '--l2-adapter', JSON.stringify(adapter)],
  ].flat();
}

/** In the benchmark's own network and mount namespaces. */
export async function startEngines(buckets: Buckets, { folder, tokens, transport }: Settings): Promise<Engines> {
  await using stack = new AsyncDisposableStack();
  const startEngine = async (transfer?: object, store?: Store): Promise<Engine> => {
    const port = await reservePort();
    const url = `http://127.0.0.1:${port}`;
    await startServer(stack, { command: vllmCommand(port, tokens, transfer), env: variablesOf(folder, store), healthUrl: `${url}/health` });
    return engineAt(url);
  };
  const startLmcache = async ({ store }: Bucket): Promise<Engine> => {
    const port = await reservePort();
    const url = `http://127.0.0.1:${port}`;
    await startServer(stack, { command: lmcacheCommand(port, store), env: variablesOf(folder, store), healthUrl: `${url}/healthcheck` });
    const engine = await startEngine({ kv_connector: 'LMCacheMPConnector' });
    const forget = async (): Promise<void> => {
      await engine.forget();
      await post(`${url}/cache/clear`);
    };
    return { ...engine, forget };
  };
  const connector = {
    kv_connector: 'OpenLakeKVConnector',
    kv_connector_module_path: 'openlake.vllm_connector',
    kv_connector_extra_config: { url: `s3://${BUCKET}/bench`, transport },
  };
  mountPrivateFiles(folder);
  const starts = [startEngine(), startEngine(connector, buckets.openlake.store), startLmcache(buckets.minio)] as const;
  const [plain, openlake, lmcache] = await Promise.all(starts);
  const kept = stack.move();
  return { plain, openlake, lmcache, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}
