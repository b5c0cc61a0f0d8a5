/** Builds what a collector would observe of a healthy cluster, for tests to change. */
import { layoutPool } from '../../../node/layout/layout.ts';
import { withHash } from '../../../node/layout/moves.ts';
import type { Coding } from '../../../node/layout/quorum.ts';
import type { Observed } from '../../../node/overview/assess.ts';
import type { DriveReport, Observation, Report } from '../../../node/overview/report.ts';

export const NOW_MS = Date.UTC(2026, 11, 1, 14, 30);
export const DRIVE_BYTES = 7.68e12;

export function healthyReport(node: number, drives: number): Report {
  return {
    node,
    name: `gpu-${String(node + 1).padStart(3, '0')}`,
    version: '0.6.1',
    run: 'first',
    wallMs: NOW_MS,
    monotonicMs: 0,
    uptimeSeconds: 1_040_000 + 97 * node,
    waitsFor: '',
    ioEngine: 'uring',
    cores: 8,
    rdma: { state: 'hardware', devices: ['mlx5_0', 'mlx5_1'], reason: 'libfabric 2.1' },
    s3Tls: 'required',
    peerTls: 'required',
    certificates: [{ fromMs: NOW_MS - 19 * 86_400_000, untilMs: NOW_MS + 71 * 86_400_000 }],
    configRefusal: '',
    restartKeys: [],
    lostPeers: [],
    drives: Array.from({ length: drives }, (_, index) => ({
      index,
      path: `/dev/nvme${index}n1`,
      state: 'Healthy',
      reason: '',
      warnings: [],
      redundancy: 'Redundant',
      capacityBytes: DRIVE_BYTES,
      usedBytes: 0,
      cacheBytes: 0,
      isFull: false,
      unrecoverableObjects: 0,
    })),
    rebalance: [],
    traffic: [],
  };
}

export function healthyCluster(nodes: number, drivesPerNode: number, coding: Coding): Observed {
  const ids = Array.from({ length: nodes }, (_, id) => id);
  const sets = layoutPool({
    pool: 'gpu',
    nodes: ids.map((id) => ({ id, zone: '' })),
    drivesPerNode,
    ...coding,
    weight: 100,
    firstSetId: 0,
  });
  return {
    nowMs: NOW_MS,
    site: { platform: 'kubernetes', namespace: 'openlake', cluster: 'lake' },
    layout: withHash({ epoch: 1, sets }),
    members: ids.map((id) => ({
      id,
      address: `10.40.${id >> 6}.${11 + (id % 64)}`,
      report: healthyReport(id, drivesPerNode),
      isCurrent: true,
      clockOffsetMs: 0,
      traffic: [],
    })),
    traffic: [],
  };
}

export function withMember(cluster: Observed, id: number, change: Partial<Observation>): Observed {
  return { ...cluster, members: cluster.members.map((member) => (member.id === id ? { ...member, ...change } : member)) };
}

export function withReport(cluster: Observed, id: number, change: Partial<Report>): Observed {
  const report = cluster.members[id]?.report;
  return withMember(cluster, id, { report: report && { ...report, ...change } });
}

export function withDrive(cluster: Observed, [id, index]: readonly [node: number, drive: number], change: Partial<DriveReport>): Observed {
  const drives = cluster.members[id]?.report?.drives ?? [];
  return withReport(cluster, id, { drives: drives.map((drive) => (drive.index === index ? { ...drive, ...change } : drive)) });
}

export function withNodeDown(cluster: Observed, id: number): Observed {
  return withMember(cluster, id, { linkFailure: 'connection refused', failure: 'silent', isCurrent: false });
}
