/** The rows of the table `linked`. Each alternates with its baseline: an ordinary bucket, s5cmd, or a smaller bucket. Pure. */
import { KIB, type Load, load, MIB, type Objects } from './loads.ts';

export const ROUND_TRIP_MS = 50;

/** `gone` refuses connections while a round runs. */
export type RemoteName = 'near' | 'far' | 'gone';

/** What a round of linked-rounds.ts does. */
export type LinkedWork =
  /** The row's load, in a bucket that is linked to `remote`, or else in an ordinary one. */
  | { readonly kind: 'requests'; readonly remote?: RemoteName }
  /** Copies the row's objects once. */
  | { readonly kind: 'upload' | 'warm'; readonly remote: RemoteName; readonly tool: 'link' | 's5cmd' }
  /** Overwrites a few of the row's objects and flushes, repeatedly. */
  | { readonly kind: 'flushes' };

type Measured = Load & Objects & { readonly linked: LinkedWork; readonly withoutPeer: true };

export type LinkedRow = Measured & {
  readonly baseline: Measured;
  readonly relativeTo: string;
  readonly relativeFigure: 'processorUs' | 'perSecond';
};

/** Pending keys of each flush. */
export const FLUSHED_KEYS = 20;

const UNSIGNED = ['--payload', 'unsigned'];

function row(own: Load & Objects, linked: LinkedWork, base: Partial<Measured> & { readonly work: string }): LinkedRow {
  const measured = { ...own, linked, withoutPeer: true } as const;
  const relativeFigure = 'tool' in linked ? 'perSecond' : 'processorUs';
  return { ...measured, baseline: { ...measured, ...base }, relativeTo: base.work, relativeFigure };
}

function requests(own: Load & Objects, remote: RemoteName): LinkedRow {
  return row(own, { kind: 'requests', remote }, { work: 'an ordinary bucket', linked: { kind: 'requests' } });
}

function transfers(name: string, objects: Objects): readonly LinkedRow[] {
  return (['upload', 'warm'] as const).flatMap((kind) =>
    (['near', 'far'] as const).map((remote) => {
      const work = `${kind === 'warm' ? 'Warm' : 'Upload'} ${name}${remote === 'far' ? `, ${ROUND_TRIP_MS} ms away` : ''}`;
      const base = { work: 's5cmd, in two passes through memory', linked: { kind, remote, tool: 's5cmd' } } as const;
      return row(load(work, 'get', objects), { kind, remote, tool: 'link' }, base);
    }),
  );
}

function flushes(objects: Objects): Load & Objects {
  return { ...load(`Flush ${FLUSHED_KEYS} of ${objects.objects.toLocaleString('en-US')} keys`, 'get', objects), unit: 'key' };
}

export function linkedRows({ quick }: { readonly quick: boolean }): readonly LinkedRow[] {
  const scaled = (count: number): number => (quick ? count / 4 : count);
  const small = { prefix: '4k/', sizeBytes: 4 * KIB, concurrency: 64, objects: 256 };
  const large = { prefix: '16m/', sizeBytes: 16 * MIB, concurrency: 8, objects: 16 };
  const newKeys = { objects: 1_000_000 };
  const clean = { prefix: 'clean/', sizeBytes: 64, concurrency: 1, objects: scaled(2000) };
  return [
    requests(load('GET 4 KiB, hit', 'get', small), 'near'),
    requests(load('GET 16 MiB, hit', 'get', large), 'near'),
    requests(load('PUT 4 KiB, remote down', 'put', { ...small, ...newKeys }, UNSIGNED), 'gone'),
    requests(load('PUT 16 MiB, remote down', 'put', large, UNSIGNED), 'gone'),
    // New keys, because a version that is overwritten early is never uploaded.
    requests({ ...load('PUT 4 KiB, with its upload', 'put', { ...small, ...newKeys }, UNSIGNED), count: scaled(3000) }, 'near'),
    requests({ ...load('PUT 16 MiB, with its upload', 'put', { ...large, ...newKeys }, UNSIGNED), count: scaled(12) }, 'near'),
    ...transfers('16 KiB', { prefix: 'small/', sizeBytes: 16 * KIB, concurrency: 256, objects: scaled(2000) }),
    ...transfers('64 MiB', { prefix: 'large/', sizeBytes: 64 * MIB, concurrency: 256, objects: scaled(4) }),
    row(flushes({ ...clean, objects: 10 * clean.objects }), { kind: 'flushes' }, flushes(clean)),
  ];
}
