#!/usr/bin/env node
/** The `openlake` command: runs the command that the arguments name, and turns errors into messages and exit codes. */
import { exitAfterOutput } from '../../node/runtime/exit.ts';
import { installedVersion } from '../../node/runtime/installation.ts';
import { LocalError } from '../local/local-error.ts';
import { printable } from '../local/terminal-text.ts';
import { bench } from './bench.ts';
import { type Command, print, UsageError } from './command.ts';
import { down } from './down.ts';
import { kube } from './kube.ts';
import { local } from './local.ts';
import { operator } from './operator.ts';
import { bucket, drive, fabric, key, node, policy, rebalance, recover, remote, role, serve, user, writeOff } from './pass-on.ts';
import { plan } from './plan.ts';
import { replace } from './replace.ts';
import { status } from './status.ts';
import { up } from './up.ts';

const commands: readonly Command[] = [
  up,
  down,
  status,
  plan,
  replace,
  local,
  serve,
  kube,
  operator,
  node,
  bench,
  bucket,
  remote,
  user,
  role,
  key,
  policy,
  drive,
  recover,
  writeOff,
  rebalance,
  fabric,
];

const help = `Usage: openlake COMMAND [OPTIONS]

An S3-compatible, erasure-coded object store.

${commands.map((command) => `  ${command.name.padEnd(11)}${command.summary}`).join('\n')}

\`openlake COMMAND --help\` describes a command; \`openlake --version\` prints the version. Exit codes: 0 success, 1 failure, 2 usage error.
`;

/** Returns the exit code. */
async function main(args: readonly string[]): Promise<number> {
  const [name, ...rest] = args;
  if (name === '--help' || name === '-h' || name === 'help') {
    print(help);
    return 0;
  }
  if (name === '--version' || name === '-v' || name === 'version' || (rest.length === 1 && rest[0] === '--version')) {
    print(installedVersion());
    return 0;
  }
  const command = commands.find((candidate) => candidate.name === name);
  try {
    if (command === undefined)
      throw new UsageError(
        name === undefined ? 'no command' : `no command ${name}: expected one of ${commands.map((candidate) => candidate.name).join(', ')}`,
      );
    if (command.passesHelp !== true && (rest.includes('--help') || rest.includes('-h'))) {
      print(command.help);
      return 0;
    }
    return await command.run(rest);
  } catch (error) {
    if (error instanceof UsageError) {
      process.stderr.write(`openlake: ${printable(error.message)}\n\n${command?.help ?? help}`);
      return 2;
    }
    if (!(error instanceof LocalError)) throw error;
    process.stderr.write(`openlake: ${printable(error.message)}\n`);
    return 1;
  }
}

// The reader of stdout may exit first, as in `| head`. That must not stop a cluster.
process.stdout.on('error', () => undefined);
await exitAfterOutput(await main(process.argv.slice(2)));
