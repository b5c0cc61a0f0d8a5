/**
 * Ranks nodes, drives and links by how much slower they are than the others. Pure.
 *
 * In each measurement, a time is divided by the median of the others' times. The slowdown is the geometric mean of these ratios over all
 * measurements, so that one noisy step decides little.
 */
import { highest, type Measurement, type NodeResult, nodeBytesPerSecond, sumOf } from './measurement.ts';

/** Equal hardware under equal load stays well below this. */
const OUTLIER_SLOWDOWN = 2;
/** The mean of fewer operations says little about a drive. */
const LEAST_OPERATIONS = 10;

export type Ranked = {
  readonly name: string;
  /** The node; for a link, both. */
  readonly nodes: readonly string[];
  /** 1: as fast as the median of the others. */
  readonly slowdown: number;
  readonly isOutlier: boolean;
};

/** Each with the slowest first. */
export type Ranking = Readonly<Record<'nodes' | 'drives' | 'links', readonly Ranked[]>>;

type Timed = Pick<Ranked, 'name' | 'nodes'> & { readonly value: number };

function median(values: readonly number[]): number {
  return values.toSorted((left, right) => left - right)[Math.floor((values.length - 1) / 2)] ?? 0;
}

/** Replaces each time by its ratio to the median of the others. */
function ratios(times: readonly Timed[]): Timed[] {
  const sorted = times.filter(({ value }) => value > 0 && Number.isFinite(value)).toSorted((left, right) => left.value - right.value);
  if (sorted.length < 2) return [];
  const middle = Math.floor((sorted.length - 2) / 2);
  return sorted.map((timed, index) => ({ ...timed, value: timed.value / (sorted[index <= middle ? middle + 1 : middle]?.value ?? 1) }));
}

/** In a direct transfer, nodes hardly talk to each other, so their round trips are those of an earlier step. */
function roundTrips({ transport, nodes }: Measurement): Timed[] {
  if (transport === 'direct') return [];
  const names = new Map(nodes.map(({ profile }) => [profile.id, profile.name]));
  return nodes.flatMap(({ profile, usage }) =>
    usage.peers.flatMap(({ id, roundTripUs }) => {
      const peer = names.get(id);
      return peer === undefined ? [] : [{ name: `${profile.name} to ${peer}`, nodes: [profile.name, peer], value: roundTripUs }];
    }),
  );
}

/** The largest of three ratios: how long a node's own load took, how long it took to serve the others' load, and to answer its peers. */
function nodeRatios(measurement: Measurement): Timed[] {
  const { nodes } = measurement;
  const served = Map.groupBy(
    nodes.flatMap(({ load, targets }) => load.served.map(({ index, meanUs }) => ({ id: targets[index], meanUs }))),
    ({ id }) => id,
  );
  const answered = Map.groupBy(roundTrips(measurement), (link) => link.nodes[1]);
  const signals: readonly ((node: NodeResult) => number)[] = [
    // A node that completed nothing must not drop out.
    (node) => 1 / nodeBytesPerSecond(measurement, { ...node, load: { ...node.load, requests: node.load.requests || 0.1 } }),
    ({ profile }) => median((served.get(profile.id) ?? []).map(({ meanUs }) => meanUs)),
    ({ profile }) => median((answered.get(profile.name) ?? []).map(({ value }) => value)),
  ];
  const all = signals.flatMap((timeOf) =>
    ratios(nodes.map((node) => ({ name: node.profile.name, nodes: [node.profile.name], value: timeOf(node) }))),
  );
  return [...Map.groupBy(all, ({ name }) => name).values()].flatMap((own) => highest(own, ({ value }) => value) ?? []);
}

function driveRatios({ nodes }: Measurement): Timed[] {
  return ratios(
    nodes.flatMap(({ profile, usage }) =>
      usage.drives
        .filter(({ operations }) => operations >= LEAST_OPERATIONS)
        .map(({ index, operations, seconds }) => ({
          name: `${profile.name} drive ${index} (${profile.drives.find((drive) => drive.index === index)?.path})`,
          nodes: [profile.name],
          value: seconds / operations,
        })),
    ),
  );
}

function rank(all: readonly Timed[]): Ranked[] {
  const ranked = [...Map.groupBy(all, ({ name }) => name)].map(([name, own]) => {
    const slowdown = Math.exp(sumOf(own, ({ value }) => Math.log(value)) / own.length);
    return { name, nodes: own[0]?.nodes ?? [], slowdown, isOutlier: slowdown >= OUTLIER_SLOWDOWN };
  });
  return ranked.toSorted((left, right) => right.slowdown - left.slowdown);
}

export function rankParts(measurements: readonly Measurement[]): Ranking {
  return {
    nodes: rank(measurements.flatMap(nodeRatios)),
    drives: rank(measurements.flatMap(driveRatios)),
    links: rank(measurements.flatMap((measurement) => ratios(roundTrips(measurement)))),
  };
}
