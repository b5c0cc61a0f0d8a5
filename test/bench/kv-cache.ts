/** `npm run bench:kv-cache`: vLLM's time to the first token with the connector, without a cache, and with LMCache on MinIO. */
import { mkdtempDisposableSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../node/text/message-of.ts';
import { startBuckets } from './kv-cache/buckets.ts';
import { CHUNK_TOKENS, startEngines } from './kv-cache/engines.ts';
import { formatReport } from './kv-cache/report.ts';
import { measureRounds } from './kv-cache/rounds.ts';
import { enterNetworkNamespace } from './network.ts';
import { multipleOf, oneOf } from './option-values.ts';
import { exitCodeOf } from './processes.ts';

const HELP = `Usage: npm run bench:kv-cache -- [options]

Measures the time to the first token of three vLLM servers with SmolLM2-135M: one without a connector, one with OpenLakeKVConnector
and a cache bucket on four nodes, and one with LMCache's server and its S3 adapter on one MinIO server. The engines and LMCache share
one CPU, and the stores another. Needs 8 GiB of memory, and user namespaces or root. Exits with 1 if a request takes another path
than its row names, or if its answer differs from the computed one.

Options
  --tokens N         tokens that a cache can hold of each prompt, a multiple of ${CHUNK_TOKENS}; the prompt has one more (default 2048)
  --rounds N         rounds, each of which computes a new prompt twice and takes three samples of each hit (default 6)
  --transport NAME   of the connector: auto, direct, http, tcp or shm (default auto)
  --help             print this text`;

type Options = { readonly help: boolean; readonly tokens: number; readonly rounds: number; readonly transport: string };

function parseOptions(): Options {
  const { values } = parseArgs({
    options: {
      tokens: { type: 'string', default: '2048' },
      rounds: { type: 'string', default: '6' },
      transport: { type: 'string', default: 'auto' },
      help: { type: 'boolean', default: false },
    },
  });
  return {
    help: values.help,
    // The model has 8,192 positions.
    tokens: multipleOf(CHUNK_TOKENS, 'tokens', values.tokens, 8192 - CHUNK_TOKENS),
    rounds: multipleOf(1, 'rounds', values.rounds, 20),
    transport: oneOf('--transport', values.transport, ['auto', 'direct', 'http', 'tcp', 'shm']),
  };
}

function say(text: string): void {
  console.error(`bench:kv-cache: ${text}`);
}

async function run(options: Options): Promise<boolean> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'openlake-bench-'));
  await using buckets = await startBuckets(folder.path);
  say('starting the engines');
  await using engines = await startEngines(buckets, { ...options, folder: folder.path });
  const samples = await measureRounds({ buckets, engines }, { ...options, say });
  console.log(`Time to the first token of ${options.tokens + 1} tokens on ${cpus()[0]?.model.trim() ?? 'an unknown CPU'}.\n`);
  console.log(formatReport(samples));
  return true;
}

async function main(): Promise<number> {
  let options: Options;
  try {
    options = parseOptions();
  } catch (error) {
    say(`${messageOf(error)}\nTry 'npm run bench:kv-cache -- --help'.`);
    return 2;
  }
  if (options.help) {
    console.log(HELP);
    return 0;
  }
  const noNamespace = enterNetworkNamespace(['--mount']);
  if (noNamespace !== undefined) {
    say(`the engines run only in namespaces of their own: ${noNamespace}`);
    return 1;
  }
  return await exitCodeOf(say, () => run(options));
}

process.exitCode = await main();
