/**
 * `openlake serve`: a folder of this machine as an S3 bucket, by the same front end as that of storage nodes.
 *
 * Exit codes: 0 after Ctrl-C, 1 when the folder cannot be served, 2 for wrong usage.
 */

import { once } from 'node:events';
import { createServer } from 'node:net';
import { joinEndpoint } from '../config/check.ts';
import { DEFAULT_REGION } from '../config/defaults.ts';
import { wallMs, within } from '../engine/clock.ts';
import { type Engine, startEngine } from '../engine/engine.ts';
import { checkPortIsFree } from '../main/listeners/ports.ts';
import { createLog } from '../main/log.ts';
import { nodeTables } from '../main/node-tables.ts';
import { watchLoad } from '../main/watchers/load-watch.ts';
import { exitAfterOutput } from '../runtime/exit.ts';
import { s3Router } from '../s3/router.ts';
import { messageOf } from '../text/message-of.ts';
import { awsEnvironment } from './aws-environment.ts';
import { findKeys, type Keys } from './serve/keys.ts';
import { readServeOptions, SERVE_HELP, type ServeOptions } from './serve/options.ts';
import { servingText } from './serve/text.ts';

/** How long requests in flight may continue after Ctrl-C. */
const DRAIN_TIMEOUT_MS = 5_000;
/** The owner's ID in lists. S3's canonical user IDs have 64 digits. */
const OWNER = '0'.repeat(64);

async function serve(options: ServeOptions, keys: Keys): Promise<Engine> {
  const log = createLog({ level: 'info', wallMs, write: (line) => process.stderr.write(line) });
  const port = options.port === 0 ? await findPort(options.address) : options.port;
  const listen = joinEndpoint(options.address, port);
  await checkPortIsFree('S3', listen).catch((error: unknown) => {
    throw new Error(`${messageOf(error)}. --port chooses another port`, { cause: error });
  });
  const engine = await startEngine({
    config: { folder: options.folder, bucket: options.bucket, readOnly: options.readOnly, listen },
    tables: nodeTables({
      cluster: { id: OWNER, region: DEFAULT_REGION },
      node: { address: options.address },
      credentials: [{ access_key: keys.accessKey, secret_key: keys.secretKey }],
      log: { slow_request_ms: 0 },
    }),
    handlers: (primitives) => ({
      request: s3Router({ primitives, owner: { id: OWNER, displayName: 'openlake' }, region: DEFAULT_REGION }, ({ fault, operation }) => {
        if (fault !== undefined) log.error(messageOf(fault), { operation });
      }),
    }),
    onNotice: ({ kind, message }) => {
      log.warn(message);
      if (kind === 'Fatal') process.exit(1);
    },
    onFault: (request, error) => log.error(messageOf(error), { request }),
  });
  // Nothing shows the load here, but the data plane would keep it.
  watchLoad(engine, () => undefined);
  engine.open();
  process.stdout.write(servingText(options, { port, region: DEFAULT_REGION, keys, environment: process.env }));
  return engine;
}

async function findPort(host: string): Promise<number> {
  const server = createServer().listen({ host, port: 0 });
  await once(server, 'listening');
  const place = server.address();
  server.close();
  await once(server, 'close');
  return typeof place === 'object' && place !== null ? place.port : 0;
}

/** Resolves with the first signal that asks the process to end; further ones have no effect. */
function stopSignal(): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => resolve());
  });
}

async function main(words: readonly string[]): Promise<number> {
  if (words.length === 0 || words.includes('--help') || words.includes('-h')) {
    process.stdout.write(SERVE_HELP);
    return words.length === 0 ? 2 : 0;
  }
  let options: ServeOptions;
  try {
    options = readServeOptions(words);
  } catch (error) {
    process.stderr.write(`openlake serve: ${messageOf(error)}\nTry 'openlake serve --help'.\n`);
    return 2;
  }
  const stopped = stopSignal();
  const engine = await serve(options, findKeys(awsEnvironment(process.env)));
  await stopped;
  await within(DRAIN_TIMEOUT_MS, engine.drain());
  await within(DRAIN_TIMEOUT_MS, engine.stop());
  return 0;
}

// The reader of stdout may exit first, as in `| head`. That must not stop the server.
process.stdout.on('error', () => undefined);
try {
  await exitAfterOutput(await main(process.argv.slice(2)));
} catch (error) {
  process.stderr.write(`openlake serve: ${messageOf(error)}\n`);
  await exitAfterOutput(1);
}
