/** The steps of a benchmark, in order: writes the data of each workload, and measures it over each transport. */
import { count } from '../text/count.ts';
import { formatSize } from '../text/size.ts';
import { LARGE_BYTES, MAX_STEP_MS, type Step, type Transport } from './contract.ts';
import { type Measurement, sumOf, totalsOf } from './measurement.ts';
import type { Member } from './members.ts';
import type { BenchmarkOptions, Workload } from './options.ts';
import { BenchmarkError, type Plan, type Skipped } from './plan.ts';
import { type Run, StepError } from './run.ts';
import { nextConcurrency } from './sweep.ts';

const MAX_WARM_UP_MS = 1000;
/** A transport that fell back to HTTP for more of its bytes was not measured. */
export const MAX_FALLBACK_SHARE = 0.1;

export const TITLES: Readonly<Record<Workload, string>> = {
  small: 'small reads',
  batch: 'batches',
  large: 'large reads',
  checkpoint: 'checkpoint',
  shared: 'shared object',
  list: 'listings',
};

const STEPS: Readonly<Record<Workload, Pick<Step, 'work' | 'data'>>> = {
  small: { work: 'get', data: 'small' },
  batch: { work: 'batch', data: 'small' },
  large: { work: 'read', data: 'large' },
  checkpoint: { work: 'checkpoint', data: 'checkpoint' },
  shared: { work: 'ranges', data: 'shared' },
  list: { work: 'list', data: 'small' },
};

export type Progress = {
  /** Of the step that runs. */
  readonly update: (title: string, detail: string) => void;
  readonly measured: (measurement: Measurement) => void;
};

type Setting = { readonly run: Run; readonly options: BenchmarkOptions; readonly plan: Plan; readonly progress: Progress };
type Load = Pick<Measurement, 'workload' | 'transport' | 'streams'> & { readonly objects: (member: Member) => number };

/** Returns how many objects or parts each node can read. An amount that the user asked for has no time limit. */
async function writeObjects({ run, options, plan, progress }: Setting, data: 'small' | 'large' | 'shared'): Promise<Load['objects']> {
  const { amount, ...step } = (
    {
      // A small write mostly waits for its quorum, and needs little memory.
      small: { senders: 'all', work: 'write', streams: Math.min(64, 8 * plan.streams), amount: plan.objects },
      large: { senders: 'all', work: 'write', streams: plan.streams, amount: plan.parts },
      // Each stream of a checkpoint saves one object.
      shared: { senders: 'first', work: 'checkpoint', streams: 1, amount: plan.sharedParts },
    } as const
  )[data];
  const isAsked = (data === 'small' ? options.objects : options.sizeBytes) !== undefined;
  const nodes = await run.step({
    ...step,
    data,
    transport: 'http',
    warmUpMs: 0,
    durationMs: isAsked ? MAX_STEP_MS : 2 * options.durationMs,
    objects: () => amount,
    threads: () => 1,
    onProgress: (_, written) =>
      data === 'shared'
        ? progress.update('writing the shared object', formatSize(written * LARGE_BYTES))
        : progress.update(`writing ${data} objects`, count(written, 'object')),
  });
  const failed = nodes.find(({ load }) => load.errors > 0);
  if (failed !== undefined) throw new BenchmarkError(`${failed.profile.name} cannot write: ${failed.load.failures[0]}`);
  if (data === 'shared') return () => nodes[0]?.load.written ?? 1;
  const written = new Map(nodes.map(({ profile, load }) => [profile.id, load.written]));
  return ({ profile }) => written.get(profile.id) ?? 1;
}

async function measure({ run, options, plan, progress }: Setting, { workload, transport, streams, objects }: Load): Promise<Measurement> {
  const saves = workload === 'checkpoint';
  const title = `${TITLES[workload]} over ${transport}, ${streams} in flight on each node`;
  const nodes = await run.step({
    ...STEPS[workload],
    senders: 'all',
    transport,
    streams,
    warmUpMs: saves ? 0 : Math.min(MAX_WARM_UP_MS, options.durationMs / 2),
    durationMs: saves && options.sizeBytes !== undefined ? MAX_STEP_MS : options.durationMs,
    objects,
    threads: ({ profile }) => (workload === 'small' ? Math.min(streams, plan.threads.get(profile.id) ?? 1) : streams),
    onProgress: (timeShare, written) =>
      progress.update(title, saves ? formatSize(written * LARGE_BYTES) : `${Math.floor(timeShare * 100)}%`),
  });
  return { workload, transport, streams, durationMs: options.durationMs, nodes };
}

/** Why a measurement says nothing about its transport. */
function unavailability({ transport, nodes }: Measurement): string | undefined {
  if (transport === 'http') return undefined;
  const broken = nodes.find(({ load }) => load.errors > 0 && load.requests === 0);
  if (broken !== undefined) return `${broken.profile.name}: ${broken.load.failures[0]}`;
  if (sumOf(nodes, ({ load }) => load.fallbackShare) / nodes.length <= MAX_FALLBACK_SHARE) return undefined;
  return `it fell back to http: ${nodes.find(({ load }) => load.fallbackReason !== '')?.load.fallbackReason ?? 'no reason was given'}`;
}

export async function measureWorkloads(setting: Setting): Promise<{ measurements: Measurement[]; skipped: Skipped[] }> {
  const { plan, progress } = setting;
  const wants = (workload: Workload): boolean => plan.workloads.includes(workload);
  const measurements: Measurement[] = [];
  const skipped = [...plan.skipped];
  const add = async (load: Load): Promise<void> => {
    const { workload, transport } = load;
    try {
      const measurement = await measure(setting, load);
      const reason = unavailability(measurement);
      if (reason !== undefined) return void skipped.push({ workload, transport, reason });
      measurements.push(measurement);
      progress.measured(measurement);
    } catch (error) {
      if (!(error instanceof StepError) || transport === 'http') throw error;
      skipped.push({ workload, transport, reason: error.message });
    }
  };
  const addEach = async (workload: Workload, transports: readonly Transport[], objects: Load['objects']): Promise<void> => {
    for (const transport of transports) await add({ workload, transport, streams: plan.streams, objects });
  };
  const small = plan.workloads.some((workload) => STEPS[workload].data === 'small') ? await writeObjects(setting, 'small') : undefined;
  if (small !== undefined) {
    const next = (): number | undefined => (wants('small') ? nextConcurrency(measurements.map(totalsOf), plan.maxConnections) : undefined);
    for (let streams = next(); streams !== undefined; streams = next())
      await add({ workload: 'small', transport: 'http', streams, objects: small });
    if (wants('batch')) await addEach('batch', ['http'], small);
  }
  if (wants('large') && plan.transports.length > 0) await addEach('large', plan.transports, await writeObjects(setting, 'large'));
  if (wants('checkpoint')) await addEach('checkpoint', plan.transports, () => plan.parts);
  if (wants('shared') && plan.transports.length > 0) await addEach('shared', plan.transports, await writeObjects(setting, 'shared'));
  if (wants('list') && small !== undefined) await addEach('list', ['http'], small);
  return { measurements, skipped };
}
