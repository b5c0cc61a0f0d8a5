/** `openlake status`: shows processes, endpoints, drives and erasure sets of a local cluster. Delegates for hosts. */
import { count } from '../../node/text/count.ts';
import { formatDuration } from '../../node/text/duration.ts';
import { summarizeLink } from '../../node/text/link-summary.ts';
import { loadLines } from '../../node/text/load-summary.ts';
import { formatSize } from '../../node/text/size.ts';
import { causeOf, SLOW_REMEDIES, slowEvidence, slowPart } from '../../node/text/slow-member.ts';
import { textTable } from '../../node/text/table.ts';
import { formatTimestamp } from '../../node/text/time.ts';
import { transferLines } from '../../node/text/transfer-summary.ts';
import { mergeRoleNames, unrestrictedLines } from '../../node/text/unrestricted-roles.ts';
import { dataPaths } from '../local/directory/paths.ts';
import { type DriveReport, localStatus, type NodeReport, type StatusReport, withLoad } from '../local/status.ts';
import { type Command, DATA_OPTION, parseOptions, print, UsageError } from './command.ts';
import { hostStatus } from './pass-on.ts';
import { poolLines } from './pool-lines.ts';
import { rdmaLines } from './rdma-lines.ts';

export const status: Command = {
  name: 'status',
  summary: 'show the nodes, health and data paths of a local cluster or of hosts',
  help: `Usage: openlake status [--data DIR] [--json]
       openlake status --config FILE [--json]

Shows each node's process, endpoints, drives and restarts, and the health of each erasure set as the nodes report it.
With several pools, also shows their states and the progress of rebalancing. With linked buckets, their states and lag.
The data paths say which share of the last 15 minutes' bytes went by RDMA, and why the rest did not.
Under load, it lists the busiest users and buckets of the last 10 seconds, with their refusals and rate limits.
A set is Offline if too few of its nodes run, else Unknown until two agree on its state. Exit code 1: the cluster is not running.

  Ready        every set accepts writes
  Full         every set has write quorum, but at least one is out of space
  Failed       a set has no write quorum or cannot be read, or no node is ready

With --config, it asks the hosts of a cluster without an operator, and shows its health, problems, nodes, data paths and load.
Exit code 1: no host answers, or a set accepts no writes.

  --data DIR     the data directory (default: .openlake)
  --config FILE  a host's file, such as /etc/openlake/node.toml
  --json         print the status as JSON
  --help         show this help
`,
  run: async (args) => {
    const { values } = parseOptions(args, {
      options: { data: { type: 'string' }, config: { type: 'string' }, json: { type: 'boolean', default: false } },
    });
    if (values.config !== undefined && values.data !== undefined)
      throw new UsageError('--config and --data are given: expected one of them');
    if (values.config !== undefined) return await hostStatus.run(args);
    const paths = dataPaths(values.data ?? DATA_OPTION.data.default);
    const report = await withLoad(paths, await localStatus(paths));
    print(values.json ? JSON.stringify(report, null, 2) : describe(report));
    return report.running ? 0 : 1;
  },
};

function describe(report: StatusReport): string {
  const healthy = report.sets.filter((set) => set.state === 'Healthy').length;
  const ready = report.nodes.filter((node) => node.ready).length;
  const full = report.sets.filter((set) => set.full).map(({ id }) => id);
  const unrecoverable = report.sets.reduce((sum, set) => sum + set.unrecoverable, 0);
  const pools = poolLines(report.pools, report.rebalance);
  return [
    ...report.warnings.map((warning) => `warning: ${warning}`),
    `cluster ${report.name}: ${report.phase}, ${ready}/${report.nodes.length} nodes ready, ${healthy}/${report.sets.length} sets healthy`,
    `endpoint ${report.endpoint}, data ${report.dataDirectory}, supervisor ${report.supervisor === null ? 'none' : `pid ${report.supervisor.pid}`}`,
    ...(report.console === null ? [] : [`console ${report.console}`]),
    ...(full.length === 0
      ? []
      : [`full: ${full.length === 1 ? 'set' : 'sets'} ${full.join(', ')} cannot accept new data until objects are deleted`]),
    ...(unrecoverable === 0
      ? []
      : [
          `unrecoverable: at least ${count(unrecoverable, 'object')} cannot be read: restore from a backup what GET /v1/heal lists, and delete the listed versions`,
        ]),
    ...slowLines(report),
    ...unrestrictedLines(mergeRoleNames(report.nodes.map(({ unrestrictedRoles }) => unrestrictedRoles))),
    '',
    textTable([
      ['NODE', 'ID', 'STATE', 'PID', 'RESTARTS', 'S3', 'ENGINE', 'DRIVES'],
      ...report.nodes.map((node) => nodeRow(node, report.running)),
    ]),
    '',
    textTable([
      ['SET', 'POOL', 'CODING', 'STATE', 'VOTING', 'SHARDS', 'REASON'],
      ...report.sets.map((set) => [
        String(set.id),
        set.pool,
        `${set.data}+${set.parity}`,
        set.state,
        `${set.voting}/${set.data + set.parity} (W ${set.writeQuorum}, R ${set.readQuorum})`,
        `${set.minShards}/${set.data + set.parity}`,
        // `healing` names slots that do not serve too, so one of them is enough.
        set.reason === '' ? set.healing : set.reason,
      ]),
    ]),
    ...(pools.length === 0 ? [] : ['', ...pools]),
    ...linkLines(report.nodes),
    ...driveReasons(report.nodes),
    ...rdmaLines(report.nodes),
    ...(report.transfers === undefined ? [] : ['', ...transferLines(report.transfers)]),
    ...loadLines(report.load),
  ].join('\n');
}

export function slowLines({
  slowMembers = [],
  nodes,
}: Pick<StatusReport, 'slowMembers'> & { readonly nodes: readonly Pick<NodeReport, 'id' | 'name'>[] }): string[] {
  const nameOf = (node: number): string => nodes.find(({ id }) => id === node)?.name ?? `node ${node}`;
  return slowMembers.map((slow) => {
    const what = `${slowPart(slow)} has been slow for ${formatDuration(slow.seconds)}`;
    return `${nameOf(slow.node)}: ${what} (${slowEvidence(slow, nameOf)}): ${SLOW_REMEDIES[causeOf(slow)]}`;
  });
}

function linkLines(nodes: readonly NodeReport[]): string[] {
  // Two nodes may report a link while its leader changes.
  const byBucket = new Map(nodes.flatMap(({ links = [] }) => links).map((link) => [link.bucket, link]));
  const rows = [...byBucket.values()]
    .toSorted((left, right) => left.bucket.localeCompare(right.bucket))
    .map(({ bucket, state, lagSeconds, pendingObjects, pendingDeletes, pendingBytes, verifiedMs, ...faults }) => [
      bucket,
      state,
      formatDuration(lagSeconds),
      `${count(pendingObjects, 'object')} (${formatSize(pendingBytes)}), ${count(pendingDeletes, 'delete')}`,
      verifiedMs === 0 ? '-' : formatTimestamp(verifiedMs),
      summarizeLink({ state, ...faults }, Date.now()),
    ]);
  return rows.length === 0 ? [] : ['', textTable([['LINKED BUCKET', 'STATE', 'LAG', 'PENDING', 'VERIFIED', 'REASON'], ...rows])];
}

/** A line for each problem or risk of a drive. */
function driveReasons(nodes: readonly NodeReport[]): string[] {
  const running = nodes.filter((node) => node.pid !== null);
  const lines = running.flatMap(({ name, drives }) =>
    drives.flatMap(({ index, state, reason, warnings }) => [
      ...(reason === null ? [] : [`${name} drive ${index}: ${state}: ${reason}`]),
      ...warnings.map((warning) => `${name} drive ${index}: warning: ${warning}`),
    ]),
  );
  return lines.length === 0 ? [] : ['', ...lines];
}

function nodeRow(node: NodeReport, isRunning: boolean): string[] {
  const state = node.ready ? 'Ready' : node.stoppedOnPurpose && isRunning ? 'Stopped (on purpose)' : node.phase;
  const drives = node.drives.map((drive) => `${drive.index}:${drive.state}${usedShare(drive)}`).join(' ');
  return [
    node.name,
    String(node.id),
    state,
    node.pid === null ? '-' : String(node.pid),
    String(node.restarts),
    node.endpoints.s3,
    node.engine ?? '-',
    drives,
  ];
}

function usedShare({ capacityBytes, usedBytes, full }: DriveReport): string {
  if (full) return ' (full)';
  return capacityBytes === null || usedBytes === null || capacityBytes === 0
    ? ''
    : ` (${Math.round((usedBytes / capacityBytes) * 100)} % used)`;
}
