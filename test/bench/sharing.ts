/** `npm run bench:sharing`: what a busy user costs another one on the same node. See `--help`. */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../node/text/message-of.ts';
import { startSlowCluster } from '../faults/slow-cluster.ts';
import { isRoot } from '../provision/machine.mjs';
import { OWN_NETWORK } from '../support/own-network.ts';
import { enterNetworkNamespace } from './network.ts';
import { oneOf } from './option-values.ts';
import { DIES_WITH_PARENT, exitCodeOf } from './processes.ts';
import { CLIENT_PROCESSOR, pin, SERVER_PROCESSOR } from './processor-time.ts';
import { RUNS } from './sharing/runs.ts';
import { createTeams } from './sharing/teams.ts';

const HELP = `Usage: npm run bench:sharing -- [OPTIONS]

Lets two users load the same node, with 12 + 4 on eight nodes of one core each. The nodes share one CPU, and the users have another. It
needs root. Each run starts a new cluster, and takes up to two minutes:

  listings       single requests beside 64 listings
  slow-uploads   GETs and PUTs beside 40 uploads of 512 KiB/s each
  control-plane  4 and 64 connections that list
  memory         4 and 64 connections that upload, more than the memory for bodies admits
  drives         4 and 64 connections, with loop devices that read and write 4 MiB/s each
  cpu            4 and 64 connections that read and write until the CPU is the limit

  --only RUN     one of these runs; repeatable (default: all)
  --addon FILE   another build of the data plane

Exit codes: 0 success, whatever the figures; 1 a run failed; 2 usage error.`;

type Options = { readonly runs: readonly string[]; readonly addon: string | undefined };

/** Returns undefined for `--help`. Throws an Error that names the invalid option. */
function parseOptions(): Options | undefined {
  const { values } = parseArgs({
    options: { help: { type: 'boolean', short: 'h' }, only: { type: 'string', multiple: true }, addon: { type: 'string' } },
  });
  if (values.help === true) return undefined;
  const all = Object.keys(RUNS);
  return { runs: values.only?.map((run) => oneOf('--only', run, all)) ?? all, addon: values.addon && resolve(values.addon) };
}

function say(text: string): void {
  console.error(`bench:sharing: ${text}`);
}

async function runOne(run: string, addon: string | undefined): Promise<void> {
  console.log(`\n${run}`);
  const variables = addon === undefined ? [] : [`OPENLAKE_DATA_PLANE=${addon}`];
  const under = [...DIES_WITH_PARENT, 'taskset', '-c', String(SERVER_PROCESSOR), 'env', ...variables];
  await using cluster = await startSlowCluster({ blockDevices: run === 'drives', under });
  const teams = await createTeams(cluster.member(0).config);
  using busy = teams.busy;
  using other = teams.other;
  await RUNS[run]?.({ cluster, busy, other });
}

async function main(): Promise<number> {
  let options: Options | undefined;
  try {
    options = parseOptions();
  } catch (error) {
    say(`${messageOf(error)}\nTry 'npm run bench:sharing -- --help'.`);
    return 2;
  }
  if (options === undefined) {
    console.log(HELP);
    return 0;
  }
  // The nodes' namespaces are mounts, which then end with this process.
  const problem = isRoot() ? enterNetworkNamespace(['--mount']) : 'this user is not root';
  if (problem !== undefined) {
    say(`cannot create network namespaces: ${problem}`);
    return 1;
  }
  process.env[OWN_NETWORK] = 'yes';
  pin(process.pid, CLIENT_PROCESSOR);
  const { runs, addon } = options;
  return await exitCodeOf(say, async () => {
    for (const run of runs) await runOne(run, addon);
    return true;
  });
}

process.exitCode = await main();
