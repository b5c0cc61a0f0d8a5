/** `openlake bench cluster`: benchmarks the cluster of a node's file, through the admin ports of its nodes. */
import { parseArgs } from 'node:util';
import { askNode } from '../admin/ask-node.ts';
import { benchmarkCluster } from '../benchmark/command.ts';
import type { Channel } from '../benchmark/members.ts';
import { BENCHMARK_HELP, BENCHMARK_OPTIONS, readBenchmarkOptions } from '../benchmark/options.ts';
import { keepAliveAgents } from '../client/http-request.ts';
import { every, pause, wallMs } from '../engine/clock.ts';
import { exitAfterOutput } from '../runtime/exit.ts';
import { printable } from '../text/escape.ts';
import { messageOf } from '../text/message-of.ts';
import { asUsage } from './run-command.ts';
import { loadRunningConfig } from './running-config.ts';

const IDLE_CONNECTION_MS = 15_000;

const HELP = `Usage: openlake bench cluster [--config FILE | --data DIR] [OPTIONS]

Measures a whole cluster with load from all of its nodes at once: small reads, batches, large reads, checkpoints, reads of one
shared object, and listings. Reports throughput, IOPS at a p99 of 1 ms, CPU time, the slowest node, drive and link, saturated cores,
and what limits each result. It takes about two minutes, slows other clients, and uses a temporary bucket. On Kubernetes, use
'kubectl openlake bench'.

  --config FILE      the file of any host (default: /etc/openlake/node.toml, unless there is a local cluster)
  --data DIR         the data directory of a local cluster (default: .openlake)
${BENCHMARK_HELP}

Exit codes: 0 success, 1 a request, a node or the cleanup failed, or the cluster lacks space or memory, 2 usage error.`;

/** The `openlake` command cannot pass on a SIGKILL, after which this process would keep the load running. */
function endWithCommand(): void {
  const parent = process.ppid;
  if (process.env['OPENLAKE_COMMAND_PID'] !== String(parent)) return;
  const watch = every(1000, () => {
    if (process.ppid === parent) return;
    watch[Symbol.dispose]();
    process.kill(process.pid, 'SIGTERM');
  });
}

/** Runs the command with the arguments after `bench cluster`; returns the exit code. `openlake` has replaced `--data` by `--config`. */
export async function benchCluster(words: readonly string[]): Promise<number> {
  if (words.includes('--help') || words.includes('-h')) {
    console.log(HELP);
    return 0;
  }
  const known = { ...BENCHMARK_OPTIONS, config: { type: 'string', default: '/etc/openlake/node.toml' } } as const;
  const { values } = asUsage(() => parseArgs({ args: [...words], options: known }));
  const options = asUsage(() => readBenchmarkOptions(values));
  const { config } = await loadRunningConfig(values.config).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT' && error.code !== 'EACCES') throw error;
    throw new Error(`${error.message}: expected a host's file that you can read (--config), or a local cluster (--data)`);
  });
  endWithCommand();
  const agents = keepAliveAgents(IDLE_CONNECTION_MS);
  const channels = config.nodes.map(
    (member): Channel => ({
      label: `node ${member.id} at ${member.address}`,
      send: (request) => askNode(config, { member, agents, ...request }),
    }),
  );
  const exitCode = await benchmarkCluster({ platform: 'hosts', channels, clock: { nowMs: wallMs, pause } }, options).catch(
    (error: unknown) => {
      console.error(`openlake bench cluster: ${printable(messageOf(error))}`);
      return 1;
    },
  );
  // Requests to a node that hangs, and the renewals of leases, would keep the process.
  return await exitAfterOutput(exitCode);
}
