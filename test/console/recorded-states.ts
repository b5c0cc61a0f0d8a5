/** The status of realistic clusters, made by the real assessment from seeded reports. */
import type { ClusterStatus } from '../../node/cluster-api/contract.ts';
import { withHash, withMove } from '../../node/layout/moves.ts';
import { assess, type Observed } from '../../node/overview/assess.ts';
import type { Interval, LoadReport, Observation } from '../../node/overview/report.ts';
import { HISTORY_MS, mergeTraffic, STEP_MS } from '../../node/overview/traffic.ts';
import { DRIVE_BYTES, healthyCluster, NOW_MS, withDrive, withNodeDown, withReport } from '../node/overview/observations.ts';
import { random } from '../support/random.ts';

const USED_BYTES = 0.41 * DRIVE_BYTES;
/** Of 256 nodes, the last 32 are an added pool. */
const OLD_SETS = 112;

export function recordedStatus(nodes: 4 | 256, condition: 'empty' | 'healthy' | 'degraded'): ClusterStatus {
  const next = random(nodes);
  // Four nodes need this much parity to accept writes without a node and a further drive.
  const small = condition === 'degraded' ? { data: 6, parity: 10 } : { data: 8, parity: 8 };
  const empty = healthyCluster(nodes, 8, nodes === 4 ? small : { data: 12, parity: 4 });
  const inUse = { ...empty, members: empty.members.map((member) => used(member, next)) };
  const idle = { ...empty, members: empty.members.map((member) => ({ ...member, traffic: intervals(() => ({})) })) };
  const cluster = { empty: idle, healthy: inUse, degraded: degraded(inUse) }[condition];
  const all = cluster.members.flatMap(({ traffic }) => traffic);
  return assess({ ...cluster, traffic: mergeTraffic(all, { untilMs: HISTORY_MS, wallOffsetMs: NOW_MS - HISTORY_MS }) });
}

function intervals(at: (step: number) => Partial<Interval>): Interval[] {
  return Array.from({ length: HISTORY_MS / STEP_MS }, (_, step) => {
    return { startMs: step * STEP_MS, endMs: (step + 1) * STEP_MS, readBytes: 0, writeBytes: 0, errors: 0, latencies: [], ...at(step) };
  });
}

/** Training jobs that read all the time, and write a checkpoint every 100 seconds. */
function used(member: Observation, next: () => number): Observation {
  const traffic = intervals((step) => {
    const checkpoint = Math.exp(-((((step + 15) % 50) - 25) ** 2) / 14);
    const load = (1 + 0.14 * Math.sin(step / 9) + 0.06 * Math.sin(step * 1.3) - 0.35 * checkpoint) * (0.85 + 0.3 * next());
    const requests = (share: number): number => Math.round(5200 * load * share * (0.8 + 0.4 * next()));
    const latencies: Interval['latencies'] = [
      [1000, requests(0.3)],
      [2500, requests(0.45)],
      [5000, requests(0.2 + 0.2 * checkpoint)],
      [10_000, requests(0.04 + 0.1 * checkpoint)],
      [25_000, requests(0.004 + 0.04 * checkpoint)],
    ];
    return { readBytes: 11e9 * load, writeBytes: (0.5e9 + 8e9 * checkpoint) * (0.85 + 0.3 * next()), latencies };
  });
  const growth = { bytesPerSecond: 420_000, windowSeconds: 86_400 };
  const report = member.report && {
    ...member.report,
    load: recordedLoad(),
    transfers: [
      { flow: 'client', path: 'rdma', reason: '', bytes: 4.6e12 },
      { flow: 'client', path: 'direct', reason: '', bytes: 0.7e12 },
      { flow: 'client', path: 'http', reason: 'not_requested', bytes: 0.3e12 },
      { flow: 'delivery', path: 'holder', reason: '', bytes: 4.1e12 },
      { flow: 'delivery', path: 'relayed', reason: 'small_object', bytes: 0.02e12 },
      { flow: 'peer', path: 'rdma_encrypted', reason: '', bytes: 0.9e12 },
      { flow: 'peer', path: 'tcp', reason: 'small_message', bytes: 0.01e12 },
    ],
    drives: member.report.drives.map((drive) => ({
      ...drive,
      usedBytes: Math.round(USED_BYTES * (0.98 + 0.02 * next())),
      cacheBytes: 0.06 * DRIVE_BYTES,
      growth,
    })),
  };
  return { ...member, report, traffic };
}

/** A runaway lister at its rate limit, a dataset and a checkpoint. */
function recordedLoad(): LoadReport {
  const idle = { readBytes: 0, writeBytes: 0, refusals: 0 };
  const lister = { ...idle, requests: 14_200, refusals: 13_900 };
  const dataset = { ...idle, requests: 9100, readBytes: 52e9 };
  const checkpoint = { ...idle, requests: 310, readBytes: 0.4e9, writeBytes: 21e9 };
  return {
    seconds: 10,
    users: [
      { name: 'user search.indexer', ...lister, requestsPerSecondLimit: 120 },
      { name: 'user vision.loader', ...dataset },
      { name: 'role trainer', ...checkpoint, bytesPerSecondLimit: 2 ** 40 },
      { name: 'root', ...idle, requests: 12 },
    ],
    buckets: [
      { name: 'crawl', ...lister },
      { name: 'datasets', ...dataset },
      { name: 'checkpoints', ...checkpoint },
    ],
  };
}

function degraded(cluster: Observed): Observed {
  const isLarge = cluster.members.length > 4;
  const [down, failed, replaced] = isLarge ? [16, 90, 141] : [2, 0, 3];
  const healing = { doneBytes: 0.62 * USED_BYTES, leftBytes: 0.38 * USED_BYTES, secondsLeft: 1260, waitsFor: '' };
  const members = cluster.members.map((member) => (member.id === down ? { ...member, traffic: member.traffic.slice(0, -40) } : member));
  let next = withNodeDown({ ...cluster, members }, down);
  next = withDrive(next, [failed, 5], { state: 'Failed', reason: 'two writes failed within a minute: Input/output error' });
  next = withDrive(next, [replaced, 2], { redundancy: 'Backfilling', usedBytes: healing.doneBytes, healing });
  return isLarge ? rebalancing(next) : next;
}

function rebalancing(cluster: Observed): Observed {
  const { sets } = cluster.layout;
  const before = withHash({ epoch: 2, sets: sets.map((set) => (set.id < OLD_SETS ? set : { ...set, pool: 'gpu-2', weight: 0 })) });
  const layout = withMove(before, new Map(sets.slice(OLD_SETS).map(({ id }) => [id, 100])));
  const rebalance = sets.slice(0, OLD_SETS).map(({ id }) => ({
    id,
    sequence: 1,
    placementEpoch: layout.epoch,
    complete: false,
    needsPurge: false,
    message: '',
    movedKeys: 410_000,
    movedBytes: 1.7e12,
    plannedBytes: 4.7e12,
    bytesPerSecond: 3.1e8,
    stuck: [],
  }));
  return withReport({ ...cluster, layout }, 0, { rebalance });
}
