/**
 * Ranks nodes, drives and links by how much slower they are than the others. Pure.
 *
 * In each measurement, a time is divided by the median of the others' times. The slowdown is the geometric mean of these ratios over all
 * measurements, so that one noisy step decides little.
 */
import { highest, isSmall, type Measurement, nodeRates, sumOf } from './measurement.ts';

/** Equal hardware under equal load stays well below this. */
const OUTLIER_SLOWDOWN = 2;
/** Round trips vary more, and there are many more links of which one can be unlucky. */
const LINK_OUTLIER_SLOWDOWN = 4;
/** A thread that often sleeps waits longer for each second of work, also on an equal machine. */
const STARVED_SLOWDOWN = 4;
/** The unit in which Linux counts a thread's CPU time. */
const CPU_TICK_SECONDS = 0.01;
/** The mean of fewer operations says little about a drive. */
const MIN_OPERATIONS = 10;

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

/** Unless they relay bytes, nodes hardly talk to each other, so their round trips are stale. A checkpoint has only one sample of them. */
function roundTrips({ workload, transport, nodes }: Measurement): Timed[] {
  if (transport !== 'http' || workload === 'checkpoint') return [];
  const names = new Map(nodes.map(({ profile }) => [profile.id, profile.name]));
  return nodes.flatMap(({ profile, usage }) =>
    usage.peers.flatMap(({ id, roundTripUs }) => {
      const peer = names.get(id);
      return peer === undefined ? [] : [{ name: `${profile.name} to ${peer}`, nodes: [profile.name, peer], value: roundTripUs }];
    }),
  );
}

/** How long each node's own load took for an object. A node that completed nothing must not drop out. */
function ownLoadTimes(measurement: Measurement): Timed[] {
  return measurement.nodes.map((node) => {
    const load = { ...node.load, requests: node.load.requests || 0.1, listedKeys: node.load.listedKeys || 0.1 };
    return { name: node.profile.name, nodes: [node.profile.name], value: 1 / nodeRates(measurement, { ...node, load }).objectsPerSecond };
  });
}

/** For each node, the median of the times that others have observed of it. */
function observedTimes(observations: readonly { readonly name: string | undefined; readonly value: number }[]): Timed[] {
  return [...Map.groupBy(observations, ({ name }) => name)].flatMap(([name, own]) =>
    name === undefined ? [] : [{ name, nodes: [name], value: median(own.map(({ value }) => value)) }],
  );
}

function servingTimes({ nodes }: Measurement): Timed[] {
  const names = new Map(nodes.map(({ profile }) => [profile.id, profile.name]));
  return observedTimes(
    nodes.flatMap(({ load, targets }) =>
      load.served.map(({ index, meanUs }) => ({ name: names.get(targets[index] ?? -1), value: meanUs })),
    ),
  );
}

/** Round trips of large reads vary tenfold between equal nodes, with what happens to be queued. */
function answerTimes(measurement: Measurement): Timed[] {
  if (!isSmall(measurement.workload)) return [];
  return observedTimes(roundTrips(measurement).map(({ nodes, value }) => ({ name: nodes[1], value })));
}

function driveTimes({ nodes }: Measurement): Timed[] {
  return nodes.flatMap(({ profile, usage }) =>
    usage.drives
      .filter(({ operations }) => operations >= MIN_OPERATIONS)
      .map(({ index, operations, seconds }) => ({
        name: `${profile.name} drive ${index} (${profile.drives.find((drive) => drive.index === index)?.path})`,
        nodes: [profile.name],
        value: seconds / operations,
      })),
  );
}

/** How long the cores that own a node's drives took for a second of CPU time, with their waits for a CPU. */
function schedulingTimes({ nodes }: Measurement): Timed[] {
  return nodes.flatMap(({ profile, usage }) => {
    const cores = (usage.threads?.cores ?? []).filter(({ drives, cpuWaitSeconds }) => drives.length > 0 && cpuWaitSeconds !== undefined);
    if (cores.length === 0) return [];
    const runningSeconds = sumOf(cores, ({ cpuSeconds }) => Math.max(CPU_TICK_SECONDS, cpuSeconds));
    const waitingSeconds = sumOf(cores, ({ cpuWaitSeconds = 0 }) => cpuWaitSeconds);
    return [{ name: profile.name, nodes: [profile.name], value: (runningSeconds + waitingSeconds) / runningSeconds }];
  });
}

const rank = (parts: readonly Timed[], outlierSlowdown: number): Ranked[] =>
  parts
    .toSorted((left, right) => right.value - left.value)
    .map(({ name, nodes, value }) => ({ name, nodes, slowdown: value, isOutlier: value >= outlierSlowdown }));

function slowdowns(measurements: readonly Measurement[], timesOf: (measurement: Measurement) => readonly Timed[]): Timed[] {
  const all = measurements.flatMap((measurement) => ratios(timesOf(measurement)));
  return [...Map.groupBy(all, ({ name }) => name)].map(([name, own]) => ({
    name,
    nodes: own[0]?.nodes ?? [],
    value: Math.exp(sumOf(own, ({ value }) => Math.log(value)) / own.length),
  }));
}

export function rankParts(measurements: readonly Measurement[]): Ranking {
  // A node is as slow as the worst of its three times shows.
  const nodeSlowdowns = [ownLoadTimes, servingTimes, answerTimes].flatMap((timesOf) => slowdowns(measurements, timesOf));
  const byNode = Map.groupBy(nodeSlowdowns, ({ name }) => name);
  const nodes = [...byNode.values()].flatMap((own) => highest(own, ({ value }) => value) ?? []);
  return {
    nodes: rank(nodes, OUTLIER_SLOWDOWN),
    drives: rank(slowdowns(measurements, driveTimes), OUTLIER_SLOWDOWN),
    links: rank(slowdowns(measurements, roundTrips), LINK_OUTLIER_SLOWDOWN),
  };
}

/** The nodes that waited far longer for CPUs than the others. These waits count into the times of their drives. */
export function starvedNodes(measurements: readonly Measurement[]): Ranked[] {
  return rank(slowdowns(measurements, schedulingTimes), STARVED_SLOWDOWN).filter(({ isOutlier }) => isOutlier);
}
