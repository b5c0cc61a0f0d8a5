/** `npm run bench:slow`: what a slow node, link or drive costs, compared with a dead one. See `--help`. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '../../node/text/message-of.ts';
import { NODE_IDS, startSlowCluster } from '../faults/slow-cluster.ts';
import { isRoot } from '../provision/machine.mjs';
import { packageFolder } from '../provision/python-package.mjs';
import { OWN_NETWORK } from '../support/own-network.ts';
import { enterNetworkNamespace } from './network.ts';
import { oneOf } from './option-values.ts';
import { DIES_WITH_PARENT, exitCodeOf } from './processes.ts';
import { FAULTS, runFault } from './slow-member/fault-run.ts';
import { runSaturation } from './slow-member/saturation.ts';

const RUNS = [...Object.keys(FAULTS), 'saturation'];

const HELP = `Usage: npm run bench:slow -- [OPTIONS]

Compares a slow member with a dead one, with 12 + 4 on eight nodes in network namespaces. It needs root. Each run starts a new cluster,
and takes about two minutes:

  node        one node runs for 10 ms of every 190
  link        the link of one node carries 6 Mbit/s in each direction
  drive       one drive reads and writes 1 MiB/s; in this run, all drives are loop devices
  saturation  no fault: counts hedged reads and named members under full load

  --only RUN            one of these runs; repeatable (default: all)
  --mtls                use mTLS between nodes
  --rdma                use RDMA over libfabric's TCP provider, between nodes and for the Python client
  --addon FILE          another build of the data plane
  --python-package DIR  another build of the Python package
  --logs DIR            save the logs of the nodes there

Exit codes: 0 success, even if a goal was missed; 1 a request or a run failed; 2 usage error.`;

type Options = {
  readonly runs: readonly string[];
  readonly mtls: boolean;
  readonly rdma: boolean;
  readonly addon: string | undefined;
  readonly pythonPackage: string;
  readonly logs: string | undefined;
};

function existing(option: string, path: string): string {
  if (!existsSync(path)) throw new Error(`${option} is '${path}': expected a path that exists`);
  return resolve(path);
}

/** Returns undefined for `--help`. Throws an Error that names the invalid option. */
function parseOptions(): Options | undefined {
  const [flag, text] = [{ type: 'boolean', default: false }, { type: 'string' }] as const;
  const only = { type: 'string', multiple: true } as const;
  const { values } = parseArgs({
    options: { help: { ...flag, short: 'h' }, only, mtls: flag, rdma: flag, addon: text, 'python-package': text, logs: text },
  });
  if (values.help) return undefined;
  return {
    runs: values.only?.map((run) => oneOf('--only', run, RUNS)) ?? RUNS,
    mtls: values.mtls,
    rdma: values.rdma,
    addon: values.addon === undefined ? undefined : existing('--addon', values.addon),
    pythonPackage: existing('--python-package', values['python-package'] ?? packageFolder),
    logs: values.logs,
  };
}

function say(text: string): void {
  console.error(`bench:slow: ${text}`);
}

/** Returns whether all requests succeeded. */
async function runOne(run: string, { mtls, rdma, addon, pythonPackage, logs }: Options): Promise<boolean> {
  const fault = FAULTS[run];
  console.log(`\n${fault?.title ?? 'A sound cluster is saturated'}${mtls ? ', with mTLS' : ''}${rdma ? ', with RDMA' : ''}\n`);
  const under = [...DIES_WITH_PARENT, 'env', ...(addon === undefined ? [] : [`OPENLAKE_DATA_PLANE=${addon}`])];
  await using cluster = await startSlowCluster({ mtls, rdma, blockDevices: fault?.cause === 'Drive', under });
  const nodes = NODE_IDS.map((id) => cluster.member(id).process());
  try {
    if (fault === undefined) return await runSaturation(cluster);
    return await runFault(cluster, fault, { packageFolder: pythonPackage, transport: rdma ? 'tcp' : 'auto' });
  } finally {
    if (logs !== undefined) {
      mkdirSync(logs, { recursive: true });
      for (const { config, log } of nodes) writeFileSync(join(logs, `${run}-${config.node.name}.log`), log);
    }
  }
}

async function main(): Promise<number> {
  let options: Options | undefined;
  try {
    options = parseOptions();
  } catch (error) {
    say(`${messageOf(error)}\nTry 'npm run bench:slow -- --help'.`);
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
  return await exitCodeOf(say, async () => {
    let isComplete = true;
    for (const run of options.runs) isComplete = (await runOne(run, options)) && isComplete;
    say(`finished in ${Math.round(performance.now() / 1000)} s`);
    return isComplete;
  });
}

process.exitCode = await main();
