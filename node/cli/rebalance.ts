/**
 * `openlake rebalance`: the plan and the progress of a change of pools, for hosts without an operator. It changes nothing.
 *
 * Exit codes: 0 success, 1 the hosts do not answer or the plan is refused, 2 usage error.
 */

import { type HostWishes, layoutHostOf } from '../config/host/pools.ts';
import { layoutOf } from '../config/layout-record.ts';
import type { NodeConfig } from '../config/schema.ts';
import { describeMovePlan, planMoves } from '../layout/move-plan.ts';
import { poolState } from '../layout/next-layout.ts';
import { describeStuck, type RebalanceSummary, summarizeRebalance } from '../layout/progress.ts';
import { askReports, decideLayout } from '../main/hosts/layout-decision.ts';
import { formatDuration } from '../text/duration.ts';
import { formatSize, readSize, SIZE_FORMS } from '../text/size.ts';
import { textTable } from '../text/table.ts';
import { parseCommandLine, runCommand, UsageError } from './run-command.ts';
import { loadRunningConfig } from './running-config.ts';

const HELP = `Usage: openlake rebalance plan [--config FILE] [--drive-size SIZE] [--json]
       openlake rebalance status [--config FILE] [--json]

For hosts without an operator. Both commands ask the running hosts, and change nothing.

  plan    shows what the pools of FILE would move, how long it takes, and which failures the cluster tolerates meanwhile.
          Run it on an edited copy of a host's file. Exits with 1 if a move would be refused
  status  shows the state of each pool, the progress of the move, and the objects that are stuck

  --config FILE      a host's file (default: /etc/openlake/node.toml)
  --drive-size SIZE  the size of each drive of the added pools (default: that of the existing drives)
  --json             print JSON
  --help             show this help`;

const options = {
  config: { type: 'string', default: '/etc/openlake/node.toml' },
  'drive-size': { type: 'string' },
  json: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

type Output = { readonly data: object; readonly lines: readonly string[] };

async function plan(config: NodeConfig, { pools }: HostWishes, driveBytes: number | undefined): Promise<Output> {
  const drives = (await askReports(config)).flatMap((report) => report.drives);
  const wishes = pools.map((pool) => ({ ...pool, driveBytes }));
  const data = planMoves({ layout: layoutOf(config), wishes, drives, rateBytesPerSecond: config.rebalance?.rate_bytes_per_second });
  if (data.moves.some(({ refusal }) => refusal !== undefined)) process.exitCode = 1;
  return { data, lines: describeMovePlan(data) };
}

async function status(config: NodeConfig, wishes: HostWishes): Promise<Output> {
  const layout = layoutOf(config);
  const { pools: decided, reports, blocker } = await decideLayout(config, wishes);
  const unlisted = [...new Set(layout.sets.map(({ pool }) => pool))].filter((name) => !wishes.pools.some((pool) => pool.name === name));
  const pools = [...wishes.pools, ...unlisted.map((name) => ({ name, weight: 0, decommission: false }))].map((wish) => ({
    name: wish.name,
    message: 'it is not in this file',
    ...decided.find(({ name }) => name === wish.name),
    state: poolState(layout, wish),
  }));
  const layoutHost = layoutHostOf(layout, wishes);
  const isSilent = !reports.some(({ node }) => node === layoutHost);
  const waiting = isSilent ? `node ${layoutHost}, which decides the next layout, does not answer` : blocker;
  const rebalance = summarizeRebalance(layout, reports);
  const lines = [
    `layout epoch ${layout.epoch}; node ${layoutHost} decides the next one`,
    textTable([['POOL', 'STATE', 'MESSAGE'], ...pools.map(({ name, state, message }) => [name, state, message])]),
    ...(waiting === '' ? [] : [`Waiting: ${waiting}`]),
    ...(rebalance === undefined ? ['No objects are moving.'] : describeProgress(rebalance)),
  ];
  return { data: { epoch: layout.epoch, layoutHost, waiting, pools, rebalance }, lines };
}

function describeProgress({ state, message, movedBytes, plannedBytes, bytesPerSecond, secondsLeft, stuck }: RebalanceSummary): string[] {
  const left = secondsLeft === undefined ? '' : `, ${formatSize(bytesPerSecond)}/s, about ${formatDuration(secondsLeft)} left`;
  return [
    message === '' ? state : `${state}: ${message}`,
    ...(state === 'Purging' ? [] : [`${formatSize(movedBytes)} of about ${formatSize(plannedBytes)} moved${left}`]),
    ...stuck.map(describeStuck),
  ];
}

async function main(): Promise<string> {
  const { values, positionals } = parseCommandLine(options);
  if (values.help === true) return HELP;
  const command = positionals.join(' ');
  if (command !== 'plan' && command !== 'status') throw new UsageError(`the command is '${command}': expected plan or status`);
  const size = values['drive-size'];
  const driveBytes = size === undefined ? undefined : readSize(size);
  if (size !== undefined && !driveBytes) throw new UsageError(`--drive-size is '${size}': expected ${SIZE_FORMS}`);
  const { config, wishes } = await loadRunningConfig(values.config);
  if (wishes === undefined) throw new Error(`an operator manages ${values.config}: use the plan and status commands of its cluster`);
  const { data, lines } = command === 'plan' ? await plan(config, wishes, driveBytes) : await status(config, wishes);
  return values.json === true ? JSON.stringify(data, null, 2) : lines.join('\n');
}

await runCommand('rebalance', async () => console.log(await main()));
