/** The steps of a benchmark, in order: writes the data of each workload, and measures it over each transport. */
import { count } from '../text/count.ts';
import { formatSize } from '../text/size.ts';
import { LARGE_BYTES, MAX_STEP_MS, type Transport } from './contract.ts';
import { type Measurement, sumOf, totalsOf } from './measurement.ts';
import type { Member } from './members.ts';
import type { BenchmarkOptions, Workload } from './options.ts';
import { BenchmarkError, type Plan } from './plan.ts';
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
};

const READS = { small: 'get', batch: 'batch', large: 'read' } as const;

export type Skipped = { readonly workload?: Workload; readonly transport: Transport; readonly reason: string };

export type Progress = {
  /** Of the step that runs. */
  readonly update: (title: string, detail: string) => void;
  readonly measured: (measurement: Measurement) => void;
};

type Setting = { readonly run: Run; readonly options: BenchmarkOptions; readonly plan: Plan; readonly progress: Progress };
type Load = Pick<Measurement, 'workload' | 'transport' | 'streams'> & { readonly objects: (member: Member) => number };

/** Returns how many objects each node has. An amount that the user asked for has no time limit. */
async function writeObjects({ run, options, plan, progress }: Setting, data: 'small' | 'large'): Promise<Load['objects']> {
  const isSmall = data === 'small';
  const isAsked = (isSmall ? options.objects : options.sizeBytes) !== undefined;
  await run.restartGenerators();
  const nodes = await run.step({
    work: 'write',
    data,
    transport: 'http',
    // A small write mostly waits for its quorum, and needs little memory.
    streams: isSmall ? Math.min(64, 8 * plan.streams) : plan.streams,
    warmUpMs: 0,
    durationMs: isAsked ? MAX_STEP_MS : 2 * options.durationMs,
    objects: () => (isSmall ? plan.objects : plan.parts),
    threads: () => 1,
    onProgress: (_, written) => progress.update(`writing ${data} objects`, count(written, 'object')),
  });
  const failed = nodes.find(({ load }) => load.errors > 0);
  if (failed !== undefined) throw new BenchmarkError(`${failed.profile.name} cannot write: ${failed.load.failures[0]}`);
  const written = new Map(nodes.map(({ profile, load }) => [profile.id, load.written]));
  return ({ profile }) => written.get(profile.id) ?? 1;
}

async function measure({ run, options, plan, progress }: Setting, { workload, transport, streams, objects }: Load): Promise<Measurement> {
  const saves = workload === 'checkpoint';
  const title = `${TITLES[workload]} over ${transport}, ${streams} in flight on each node`;
  const nodes = await run.step({
    work: saves ? 'checkpoint' : READS[workload],
    data: workload === 'batch' ? 'small' : workload,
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
  const { run, options, plan, progress } = setting;
  const wants = (workload: Workload): boolean => options.workloads.includes(workload);
  const measurements: Measurement[] = [];
  const skipped: Skipped[] = wants('large') || wants('checkpoint') ? [...plan.skipped] : [];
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
    for (const transport of transports) {
      await run.restartGenerators();
      await add({ workload, transport, streams: plan.streams, objects });
    }
  };
  if (wants('small') || wants('batch')) {
    const objects = await writeObjects(setting, 'small');
    const next = (): number | undefined => (wants('small') ? nextConcurrency(measurements.map(totalsOf), plan.maxConnections) : undefined);
    for (let streams = next(); streams !== undefined; streams = next())
      await add({ workload: 'small', transport: 'http', streams, objects });
    if (wants('batch')) await addEach('batch', ['http'], objects);
  }
  if (wants('large') && plan.transports.length > 0) await addEach('large', plan.transports, await writeObjects(setting, 'large'));
  if (wants('checkpoint')) await addEach('checkpoint', plan.transports, () => plan.parts);
  return { measurements, skipped };
}
