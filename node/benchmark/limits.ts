/** Decides what limits a measurement, and what to change. The first rule that applies decides. Pure. */
import { count } from '../text/count.ts';
import { formatSize } from '../text/size.ts';
import { type Core, coresOf, describeCores, isSaturated, nameOf, percent, SATURATED_SHARE } from './cores.ts';
import { highest, type Measurement, type NodeResult, secondsOf, sumOf } from './measurement.ts';
import { isLarge } from './options.ts';
import type { Plan } from './plan.ts';
import type { Ranked, Ranking } from './slowest.ts';

const THROTTLED_SHARE = 0.25;
/** Of the time that requests took. */
const DRIVE_TIME_SHARE = 0.5;
/** If the other cores of a node are this busy on average, more cores would take work from a saturated one. */
const CROWDED_SHARE = 0.5;
/** More than one noisy row makes of a healthy node. */
const UNEXPLAINED_SLOWDOWN = 4;

export type Limit = {
  readonly resource:
    | 'errors'
    | 'CPU limit'
    | 'slow drive'
    | 'slow node'
    | 'slow link'
    | 'network'
    | 'CPU'
    | 'data plane threads'
    | 'control plane thread'
    | 'load generator'
    | 'drives'
    | 'concurrency';
  /** The slow drive, node or link, or the busiest core. */
  readonly part?: string;
  readonly evidence: string;
  readonly advice: string;
};

export type Platform = 'kubernetes' | 'hosts';

/** `ranking` and `starved` are those of the whole run. */
export type Context = {
  readonly platform: Platform;
  readonly plan: Pick<Plan, 'shortOfMemory'>;
  readonly ranking: Ranking;
  readonly starved: readonly Ranked[];
  readonly rowRankings: readonly Ranking[];
  /** That of the measurement alone. */
  readonly ownRanking: Ranking;
};

type Rule = (measurement: Measurement, context: Context) => Limit | undefined;

function isRelayed({ workload, transport }: Measurement): boolean {
  return transport === 'http' && isLarge(workload);
}

/** Added drives and nodes form new sets, which have nothing of an existing object. */
function scaleOut({ workload }: Measurement, parts: 'drives' | 'nodes'): string {
  return workload === 'shared' ? 'split the object, because only one erasure set serves it' : `add ${parts}`;
}

/** The node with the largest share, if that reaches `least`. */
function busiest(
  { nodes }: Measurement,
  shareOf: (node: NodeResult) => number,
  least = SATURATED_SHARE,
): (NodeResult & { readonly share: string }) | undefined {
  const node = highest(nodes, shareOf);
  return node !== undefined && shareOf(node) >= least ? { ...node, share: percent(Math.min(1, shareOf(node))) } : undefined;
}

const errors: Rule = ({ nodes }) => {
  const failed = sumOf(nodes, ({ load }) => load.errors);
  if (failed === 0) return undefined;
  const evidence = `${count(failed, 'request')} failed, such as: ${nodes.flatMap(({ load }) => load.failures)[0]}`;
  return { resource: 'errors', evidence, advice: 'Check the status of the cluster and the logs of its nodes.' };
};

const cpuLimit: Rule = (measurement, { platform }) => {
  const node = busiest(measurement, ({ usage }) => usage.throttledShare, THROTTLED_SHARE);
  const setting = platform === 'kubernetes' ? 'spec.pod.resources.limits.cpu' : 'the CPU quota of its service';
  return (
    node && {
      resource: 'CPU limit',
      evidence: `${node.profile.name} was throttled in ${node.share} of the scheduler's periods.`,
      advice: `Raise or remove ${setting}. The load generator counts against it too.`,
    }
  );
};

const OUTLIER_ADVICE = {
  drives: ['slow drive', 'Check its temperature, wear and PCIe link, whether anything else uses it, and that its node has CPU time.'],
  nodes: ['slow node', 'Compare its other workloads, CPU frequency and NIC with those of the other nodes.'],
  links: ['slow link', 'Check the cables, switch ports and MTU between these nodes.'],
} as const;

/** The slowest part that is an outlier in one measurement and in the whole run. */
function outlier(kind: keyof Ranking, { ranking, ownRanking }: Context): Ranked | undefined {
  return ownRanking[kind].find(({ name, isOutlier }) => isOutlier && ranking[kind].some((part) => part.name === name && part.isOutlier));
}

function slowPart(kind: keyof Ranking, part: Ranked | undefined): Limit | undefined {
  const [resource, advice] = OUTLIER_ADVICE[kind];
  return (
    part && { resource, part: part.name, evidence: `${part.name} took ${part.slowdown.toFixed(1)} times as long as the others.`, advice }
  );
}

/** The node of a drive, if it was slow in a row in which that drive was not. */
function slowWithoutDrive(drive: Ranked, { rowRankings }: Context): Ranked | undefined {
  return rowRankings
    .filter(({ drives }) => !drives.some(({ name, isOutlier }) => name === drive.name && isOutlier))
    .flatMap(({ nodes }) => nodes)
    .find(({ name, slowdown }) => drive.nodes.includes(name) && slowdown >= UNEXPLAINED_SLOWDOWN);
}

/**
 * A slow drive makes its node look slow, and a node without CPU time its drives. The scheduler's statistics tell them apart. The other rows
 * cannot always, since background writes keep a drive in all of them, but only they show a paused process or a slow CPU.
 */
const slowNodeOrDrive: Rule = (_, context) => {
  const [node, drive] = [outlier('nodes', context), outlier('drives', context)];
  if (drive === undefined || (node !== undefined && !drive.nodes.includes(node.name))) return slowPart('nodes', node);
  const owner = context.starved.find(({ name }) => drive.nodes.includes(name)) ?? slowWithoutDrive(drive, context);
  return owner === undefined ? slowPart('drives', drive) : slowPart('nodes', node ?? owner);
};

const slowLink: Rule = (_, context) => slowPart('links', outlier('links', context));

const network: Rule = (measurement) => {
  const seconds = secondsOf(measurement);
  const node = busiest(measurement, ({ profile, usage }) => usage.nicBytes / seconds / (profile.nic?.bytesPerSecond ?? Infinity));
  const nic = node?.profile.nic;
  if (node === undefined || nic === undefined) return undefined;
  const direct = isRelayed(measurement) ? 'direct transfers or RDMA, which do not relay bytes between nodes; or ' : '';
  return {
    resource: 'network',
    evidence: `${nic.name} of ${node.profile.name} carried ${node.share} of its ${formatSize(nic.bytesPerSecond)}/s.`,
    advice: `Use ${direct}faster NICs, or ${scaleOut(measurement, 'nodes')}.`,
  };
};

const machineCpu: Rule = (measurement) => {
  const node = busiest(measurement, ({ usage }) => usage.machineBusyShare);
  if (node === undefined) return undefined;
  const neighbors = measurement.nodes.filter(({ profile }) => profile.machine === node.profile.machine);
  const cpus = (cpuSecondsOf: (node: NodeResult) => number): string => (sumOf(neighbors, cpuSecondsOf) / secondsOf(measurement)).toFixed(1);
  return {
    resource: 'CPU',
    evidence:
      `The machine of ${node.profile.name} was ${node.share} busy: storage used ${cpus(({ usage }) => usage.cpuSeconds)} CPUs, ` +
      `and generating the load ${cpus(({ load }) => load.cpuSeconds)}.`,
    advice:
      neighbors.length > 1
        ? 'Give each node a machine of its own.'
        : `Stop other workloads, add CPUs, or ${scaleOut(measurement, 'nodes')}.`,
  };
};

/** A cpuset may leave a node only some CPUs of an idle machine. */
const ownCpus: Rule = (measurement, { platform }) => {
  const node = busiest(
    measurement,
    ({ profile, usage, load }) => (usage.cpuSeconds + load.cpuSeconds) / secondsOf(measurement) / profile.cpus,
  );
  return (
    node && {
      resource: 'CPU',
      evidence: `${node.profile.name} and its load generator kept their ${count(node.profile.cpus, 'CPU')} ${node.share} busy.`,
      advice: `Give ${platform === 'kubernetes' ? 'the pods' : 'the service'} more CPUs.`,
    }
  );
};

function moreCores({ platform }: Context): string {
  return `Raise ${platform === 'kubernetes' ? 'spec.io.cores and the CPU request' : 'io.cores'}.`;
}

function coreAdvice({ drives }: Core, measurement: Measurement, context: Context): string {
  if (drives.length === 0) return `A few connections kept it busy, and more would spread over the cores. ${moreLoad(measurement, context)}`;
  const direct = isRelayed(measurement) ? 'use direct transfers, which run on all cores, or ' : '';
  return `One core does the lookups and I/O of a drive, so more cores gain little: ${direct}${scaleOut(measurement, 'drives')}.`;
}

const saturatedCores: Rule = (measurement, context) => {
  const cores = coresOf(measurement);
  const [first] = cores;
  if (first === undefined || !isSaturated(first)) return undefined;
  const others = cores.filter((core) => core.node === first.node && core !== first);
  const othersShare = sumOf(others, ({ busyShare }) => busyShare) / others.length;
  const comparison = others.length === 0 ? '' : ` The other cores of ${first.node} were ${percent(othersShare)} busy on average.`;
  const needsCores = others.length === 0 || othersShare >= CROWDED_SHARE || first.drives.length > 1;
  return {
    resource: 'data plane threads',
    part: nameOf(first),
    evidence: `Saturated: ${describeCores(cores.filter(isSaturated))}.${comparison}`,
    advice: needsCores ? moreCores(context) : coreAdvice(first, measurement, context),
  };
};

/** For nodes that do not report their threads. */
const meanOfCores: Rule = (measurement, context) => {
  const node = busiest(measurement, ({ profile, usage }) =>
    usage.threads === undefined ? usage.cpuSeconds / secondsOf(measurement) / profile.cores : 0,
  );
  return (
    node && {
      resource: 'data plane threads',
      evidence: `${node.profile.name} kept its ${count(node.profile.cores, 'data plane thread')} ${node.share} busy.`,
      advice: moreCores(context),
    }
  );
};

const controlPlane: Rule = (measurement) => {
  const node = busiest(measurement, ({ usage }) => (usage.threads?.controlCpuSeconds ?? 0) / secondsOf(measurement));
  return (
    node && {
      resource: 'control plane thread',
      evidence: `${node.profile.name} kept its JavaScript thread ${node.share} busy.`,
      advice: 'One thread serves the listings of a node, so more cores gain nothing: add nodes, or list once for all ranks of a job.',
    }
  );
};

function moreLoad({ workload }: Measurement, { plan }: Context): string {
  if (workload === 'small') return 'Raise --threads, or the memory limit if the sweep ended below 1,024 connections.';
  return plan.shortOfMemory === undefined
    ? 'Raise --concurrency.'
    : `Give ${plan.shortOfMemory} more memory, which limits the concurrency of the load generator.`;
}

const generator: Rule = (measurement, context) => {
  const node = busiest(measurement, ({ load, threads }) => load.cpuSeconds / secondsOf(measurement) / threads);
  return (
    node && {
      resource: 'load generator',
      evidence: `The load generator on ${node.profile.name} kept its ${count(node.threads, 'thread')} ${node.share} busy, so the cluster may be faster.`,
      advice: moreLoad(measurement, context),
    }
  );
};

const drives: Rule = (measurement) => {
  const all = measurement.nodes.flatMap(({ usage }) => usage.drives);
  const [seconds, operations] = [sumOf(all, (drive) => drive.seconds), sumOf(all, (drive) => drive.operations)];
  const kind = measurement.workload === 'checkpoint' ? 'written' : 'read';
  const fanOut = Math.max(1, ...measurement.nodes.flatMap(({ profile }) => profile.drives.map(({ shards }) => shards?.[kind] ?? 1)));
  if (seconds / fanOut < DRIVE_TIME_SHARE * secondsOf(measurement) * measurement.streams * measurement.nodes.length) return undefined;
  const setWidth = Math.max(1, ...measurement.nodes.flatMap(({ profile }) => profile.drives.map(({ shards }) => shards?.written ?? 1)));
  const depth = seconds / secondsOf(measurement) / (measurement.workload === 'shared' ? setWidth : all.length);
  return {
    resource: 'drives',
    evidence: `Requests mostly waited for drives, which took ${((seconds / operations) * 1000).toFixed(2)} ms for an operation at a queue depth of ${depth.toFixed(1)}.`,
    advice: `${measurement.workload === 'small' ? 'Use' : 'If a higher --concurrency gains nothing, use'} faster drives, or ${scaleOut(measurement, 'drives')}. 'openlake bench drive' measures one alone.`,
  };
};

/** Round trips include the waits of a saturated node, so they blame a link only if no node is. */
const RULES: readonly Rule[] = [
  errors,
  cpuLimit,
  slowNodeOrDrive,
  network,
  machineCpu,
  ownCpus,
  saturatedCores,
  meanOfCores,
  controlPlane,
  slowLink,
  generator,
  drives,
];

export function limitOf(measurement: Measurement, context: Context): Limit {
  for (const rule of RULES) {
    const limit = rule(measurement, context);
    if (limit !== undefined) return limit;
  }
  return {
    resource: 'concurrency',
    evidence: `No measured resource was saturated with ${count(measurement.streams, 'request')} in flight on each node.`,
    advice: `${moreLoad(measurement, context)} If that gains nothing, check the switches and RDMA NICs, which are not observed.`,
  };
}
