/** One fault on a new cluster: measures the member sound, slow and dead, and reports the comparison. */
import type { SlowCause } from '../../../node/text/slow-member.ts';
import { textTable } from '../../../node/text/table.ts';
import { startLightLoad } from '../../faults/light-load.ts';
import { breakFirstDrive, type Member, NODE_IDS, type SlowCluster } from '../../faults/slow-cluster.ts';
import { slowDrive, slowLink, starveNode } from '../../faults/slowness.ts';
import { shareOf, transfersDuring } from '../../rdma/transfers.ts';
import { median } from '../median.ts';
import { pause } from '../processes.ts';
import { measure, type PythonOptions, pythonOperations, type Samples, s3Operations } from './operations.ts';
import { type Change, followStatus, type StatusHistory, titlesOf } from './status-history.ts';

/** It holds data shards, which every large read wants. */
const SLOW = 2;
const SOUND = NODE_IDS.filter((id) => id !== SLOW);
const GOAL = { ratio: 1.5, extraMs: 5, fromMs: 10_000, namedMs: 60_000, usedAgainMs: 120_000 };
/** Until every node has noticed a dead member. */
const DEAD_FROM_MS = 5000;
const HEALING_LIMIT_MS = 60_000;

export type Fault = {
  readonly title: string;
  readonly cause: SlowCause;
  readonly begin: (member: Member) => Disposable | AsyncDisposable;
  readonly kill: (member: Member) => unknown;
};

const killNode: Fault['kill'] = (member) => member.process().end('SIGKILL');

export const FAULTS: Readonly<Record<string, Fault>> = {
  node: { title: 'A node runs for 10 ms of every 190', cause: 'Node', begin: starveNode, kill: killNode },
  link: { title: 'A link carries 6 Mbit/s', cause: 'Link', begin: slowLink, kill: killNode },
  drive: { title: 'A drive transfers 1 MiB/s', cause: 'Drive', begin: slowDrive, kill: breakFirstDrive },
};

type Phases = Readonly<Record<'sound' | 'slow' | 'dead', Samples>>;
type Times = Readonly<Record<'slowMs' | 'recoveredMs' | 'killedMs', number>>;

const namesIt = ({ named }: Change): boolean => named.some(({ node }) => node === SLOW);
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const verdict = (isMet: boolean): string => (isMet ? 'met' : 'MISSED');

/** Gives up at `endMs`: the report then shows what did not happen. */
async function awaitStatus({ changes }: StatusHistory, holds: (last: Change) => boolean, endMs: number): Promise<void> {
  while (!changes.slice(-1).some(holds) && performance.now() < endMs) await pause(100);
}

function latencyTable(phases: Phases): string {
  const rows = Array.from(phases.slow, ([name, samples]) => {
    const timesOf = (phase: keyof Phases): number[] => phases[phase].get(name)?.map(({ ms }) => ms) ?? [];
    const pathsOf = (phase: keyof Phases): string =>
      [...new Set(phases[phase].get(name)?.flatMap(({ paths }) => paths))].toSorted().join('+');
    const [slow, dead] = [median(timesOf('slow')), median(timesOf('dead'))];
    const goal = GOAL.ratio * dead + GOAL.extraMs;
    return [
      name,
      ...[median(timesOf('sound')), slow, dead].map((ms) => ms.toFixed(1)),
      (slow / dead).toFixed(2),
      `${goal.toFixed(1)} ${verdict(slow <= goal)}`,
      Math.max(...timesOf('slow')).toFixed(0),
      String(samples.length),
      `${pathsOf('slow')}, ${pathsOf('dead')}`,
    ];
  });
  return textTable([['median, ms', 'sound', 'slow', 'dead', 'slow/dead', 'goal', 'slowest', 'samples', 'paths slow, dead'], ...rows]);
}

function statusLines(changes: readonly Change[], { slowMs, recoveredMs, killedMs }: Times, cause: SlowCause): string[] {
  const within = (change: Change | undefined, fromMs: number, goalMs: number): string => {
    const ms = (change?.timeMs ?? Number.POSITIVE_INFINITY) - fromMs;
    return `${change === undefined ? 'never' : `after ${seconds(ms)}`}, goal ${seconds(goalMs)} ${verdict(ms <= goalMs)}`;
  };
  const alive = changes.filter(({ timeMs }) => timeMs >= slowMs && timeMs < killedMs);
  const named = alive.find(namesIt);
  const cleared = named && alive[alive.findLastIndex(namesIt) + 1];
  const causes = [...new Set(alive.flatMap((change) => change.named.filter(({ node }) => node === SLOW).map((one) => one.cause)))];
  const others = changes.flatMap((change) => change.named.filter(({ node }) => node !== SLOW));
  const timeline = [
    ...changes.map(({ timeMs, state, named: all }) => ({ timeMs, text: `${state}  ${titlesOf(all)}` })),
    { timeMs: slowMs, text: '(becomes slow)' },
    { timeMs: recoveredMs, text: '(recovers)' },
    { timeMs: killedMs, text: '(dies)' },
  ].toSorted((one, other) => one.timeMs - other.timeMs);
  return [
    `Named: ${within(named, slowMs, GOAL.namedMs)}`,
    `Cause: ${causes.join(', ') || 'none'}, goal ${cause} ${verdict(causes.join() === cause)}`,
    `No longer avoided after its recovery: ${within(cleared, recoveredMs, GOAL.usedAgainMs)}`,
    `Sound members named: ${titlesOf(others) || 'none'}`,
    'Status:',
    ...timeline.map(({ timeMs, text }) => `${seconds(timeMs - slowMs).padStart(10)}  ${text}`.trimEnd()),
  ];
}

/** Prints the report, and returns whether all requests succeeded. */
export async function runFault(cluster: SlowCluster, fault: Fault, python: PythonOptions): Promise<boolean> {
  await using stack = new AsyncDisposableStack();
  const members = SOUND.map(cluster.member);
  const operations = [...(await s3Operations(stack, members)), ...(await pythonOperations(stack, cluster.member(0), python))];
  const load = stack.use(startLightLoad(members));
  const history = stack.use(followStatus(cluster));
  const failures: string[] = [];
  const sound = await measure(operations, failures);

  const slowMs = performance.now();
  const slowness = stack.use(new AsyncDisposableStack());
  slowness.use(fault.begin(cluster.member(SLOW)));
  await pause(GOAL.fromMs);
  let slow: Samples = new Map();
  const configs = members.map(({ config }) => config);
  const transfers = await transfersDuring(configs, async () => void (slow = await measure(operations, failures)));
  await awaitStatus(history, namesIt, slowMs + GOAL.namedMs);

  await slowness.disposeAsync();
  const recoveredMs = performance.now();
  await awaitStatus(history, (last) => !namesIt(last), recoveredMs + GOAL.usedAgainMs);
  // Healing would slow the next measurement, and so flatter the ratios.
  await awaitStatus(history, (last) => last.state === 'Healthy', performance.now() + HEALING_LIMIT_MS);

  const killedMs = performance.now();
  await fault.kill(cluster.member(SLOW));
  await pause(DEAD_FROM_MS);
  const dead = await measure(operations, failures);
  const { state } = await cluster.status();
  if (state !== 'Degraded') throw new Error(`the cluster is ${state} with a dead member: expected Degraded`);
  await stack.disposeAsync();

  failures.push(...load.failures);
  const byRdma = shareOf(transfers, 'peer', 'rdma') + shareOf(transfers, 'peer', 'rdma_encrypted');
  const lines = [
    latencyTable({ sound, slow, dead }),
    `Bulk bytes between nodes by RDMA while it was slow: ${(100 * byRdma).toFixed(1)} %`,
    ...statusLines(history.changes, { slowMs, recoveredMs, killedMs }, fault.cause),
    `Failed requests: ${failures.length}`,
    ...[...new Set(failures)].slice(0, 10).map((failure) => `  ${failure}`),
  ];
  console.log(lines.join('\n'));
  return failures.length === 0;
}
