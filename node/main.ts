/**
 * The storage node's process: reads its configuration, runs a StorageNode and shuts down gracefully.
 *
 *     node node/main.ts --config FILE
 *     node node/main.ts --check --config FILE [--config FILE ...]
 *
 * SIGTERM first gives clients time to notice that the node is unready; SIGINT does not.
 * Exit codes: 0 after SIGTERM or SIGINT, 1 when the node cannot start or continue, 2 for invalid usage or configuration.
 */
import { parseArgs } from 'node:util';
import { withinOpenFiles } from './config/connections.ts';
import { keepLastGood, lastGoodPath } from './config/last-good.ts';
import { layoutOf } from './config/layout-record.ts';
import { ConfigError } from './config/load.ts';
import { watchConfigFile } from './config/watch.ts';
import { wallMs } from './engine/clock.ts';
import { describeLosses } from './layout/losses.ts';
import { checkFiles } from './main/check-files.ts';
import { surviveFaults } from './main/faults.ts';
import { type FirstFiles, readFirstFiles } from './main/first-files.ts';
import { HostCluster } from './main/hosts/host-cluster.ts';
import { createLog } from './main/log.ts';
import { adjustOomScore } from './main/oom-score.ts';
import { StorageNode } from './main/storage-node.ts';
import { exitAfterOutput } from './runtime/exit.ts';
import { prepareFabricEnvironment } from './runtime/fabric-environment.ts';
import { installedVersion } from './runtime/installation.ts';
import { messageOf } from './text/message-of.ts';

const USAGE = `Usage: openlake node --config FILE
       openlake node --check --config FILE [--config FILE ...]

Runs one storage node. FILE is its TOML configuration (docs/operating/hosts.md, docs/reference/configuration.md).

  --check  validates the file without starting a node, and shows the erasure sets and the failures they tolerate. With the
           files of several hosts, also reports where they disagree. Exits with 0 if the files are valid, otherwise with 2.
`;

const file = await readArguments();
const first = await readFiles(file);
const log = createLog({ level: first.config.log.level, wallMs, write: (line) => process.stderr.write(line) });
surviveFaults(process, log);
adjustOomScore(process.env['OOM_SCORE_ADJUST'], log);
prepareFabricEnvironment();
// The reader of the log may exit, or its disk may be full.
process.stderr.on('error', () => undefined);
if (first.refusal !== '')
  log.error('the configuration is invalid: this node uses the last valid one', {
    reason: first.refusal,
    kept: lastGoodPath(file),
  });
if (first.hostWarnings !== undefined) {
  const { summary, warnings } = describeLosses(layoutOf(first.config).sets);
  log.info(summary.join('; '));
  for (const warning of [...first.hostWarnings, ...warnings]) log.warn(warning);
}
const { max_connections } = first.config.limits;
if (withinOpenFiles(max_connections) < max_connections)
  log.warn(`limits.max_connections is ${max_connections}, but the limit of open files allows only ${withinOpenFiles(max_connections)}`);
const node = new StorageNode({
  first,
  keep: (files) => keepLastGood(file, files),
  hosts: first.hostWarnings === undefined ? undefined : new HostCluster(file, log),
  version: installedVersion(),
  loopback: process.env['LISTEN_ON_LOOPBACK'] === 'true',
  log,
  onFatal: () => void end(1),
  onRestartNeeded: () => void end(1, { hurry: false }),
  onDrain: () => void end(0, { hurry: false }),
});

process.on('SIGTERM', () => void end(0, { hurry: false }));
process.on('SIGINT', () => void end(0));
watchConfigFile(file, {
  known: first.known,
  onChange: (files) => node.reload(files),
  onUnreadable: (reason) => node.refuse(`the configuration cannot be read: ${reason}`),
});
try {
  await node.start();
} catch (error) {
  // A start that was cut short by a signal fails too, and is no error.
  if (process.exitCode === undefined) log.error(messageOf(error));
  await end(1);
}

/** Stops the node and the process; the first call decides the exit code. */
async function end(code: number, options: { readonly hurry: boolean } = { hurry: true }): Promise<never> {
  process.exitCode ??= code;
  await node.stop(options).catch((error: unknown) => log.error(messageOf(error)));
  process.exit();
}

async function readArguments(): Promise<string> {
  if (process.argv[2] === '--version') {
    process.stdout.write(`${installedVersion()}\n`);
    return exitAfterOutput(0);
  }
  const options = { config: { type: 'string', multiple: true }, check: { type: 'boolean' }, help: { type: 'boolean' } } as const;
  let values: { readonly config?: readonly string[]; readonly check?: boolean; readonly help?: boolean };
  try {
    ({ values } = parseArgs({ options }));
  } catch (error) {
    return refuse(`${messageOf(error)}\n${USAGE}`);
  }
  if (values.help === true) {
    process.stdout.write(USAGE);
    return exitAfterOutput(0);
  }
  const [path, ...more] = values.config ?? [];
  if (path === undefined) return refuse(`--config is missing\n${USAGE}`);
  if (values.check === true) {
    const { text, isGood } = checkFiles([path, ...more]);
    process.stdout.write(text);
    return exitAfterOutput(isGood ? 0 : 2);
  }
  if (more.length > 0) return refuse(`--config was given ${more.length + 1} times: a node has one file\n${USAGE}`);
  return path;
}

async function readFiles(path: string): Promise<FirstFiles> {
  try {
    return readFirstFiles(path);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return refuse(`${error.message}\n`);
  }
}

/** Wrong usage or configuration. */
function refuse(text: string): Promise<never> {
  process.stderr.write(text);
  return exitAfterOutput(2);
}
