/** Measures the selected rows: starts the stores for each group of rows, and alternates between them so that drift affects all alike. */
import { statfsSync } from 'node:fs';
import { messageOf } from '../../node/text/message-of.ts';
import { type Costs, floorOf } from './floor-model.ts';
import { measuredCosts } from './floors.ts';
import { LinkedRounds } from './linked-rounds.ts';
import { type Figures, medians } from './measure.ts';
import { NEEDED_DISK_GIB, type Options } from './options.ts';
import { cancellation } from './processes.ts';
import { selectWorkloads } from './selection.ts';
import { type Role, Side } from './side.ts';
import { type RunningStore, startMinio, startOpenLake } from './stores.ts';
import type { Row } from './table.ts';
import { hasShortRounds, isPrimary, type Workload } from './workloads.ts';

type Run = {
  readonly options: Options;
  /** Holds all drives and files. */
  readonly folder: string;
  readonly say: (text: string) => void;
};

/** Returns undefined and records the failure if `step` fails, so that one store or row does not end the run. */
async function attempt<T>(failures: string[], name: string, step: () => Promise<T>): Promise<T | undefined> {
  try {
    return await step();
  } catch (error) {
    cancellation.signal.throwIfAborted();
    failures.push(`${name}: ${messageOf(error)}`);
    return undefined;
  }
}

/** `base`: the row that this one is compared with. Its rounds are repeated between this row's, so that drift affects both alike. */
async function measureRow(
  { options, folder }: Run,
  [workload, base]: readonly [Workload, Workload | undefined],
  all: readonly Side[],
  costs: Costs | undefined,
): Promise<Row> {
  const failures: string[] = [];
  const forPeer = selectWorkloads({ ...options, keys: options.peerKeys }, options).find(({ work }) => work === workload.work);
  const own = (side: Side): Workload => (side.role === 'peer' ? (forPeer ?? workload) : workload);
  const rounds = new Map<Side, Figures[]>();
  for (const side of all.filter(({ role }) => role !== 'peer' || workload.withoutPeer !== true)) {
    await attempt(failures, side.store.name, async () => {
      await side.prepare(own(side), options.fillSeconds);
      rounds.set(side, []);
    });
  }
  const isShort = hasShortRounds(workload);
  const length = { seconds: isShort ? options.seconds / 2 : options.seconds, minRequests: options.minRequests };
  const baseRounds: Figures[] = [];
  const kind = isPrimary(workload) ? 'main' : 'others';
  for (let round = 0; round < options.rounds[base === undefined ? kind : 'pairs']; round += 1) {
    for (const [side, seen] of rounds) {
      const figures = await attempt(failures, side.store.name, async () => {
        // Right before its round: MinIO closes idle connections between its servers.
        if (round === 0 && isPrimary(workload)) await side.warmUp(own(side), length, folder);
        return await side.round(own(side), length, folder);
      });
      if (figures === undefined) rounds.delete(side);
      else seen.push(figures);
      const baseFigures = base && side.role === 'ours' && (await attempt(failures, base.work, () => side.round(base, length, folder)));
      if (baseFigures) baseRounds.push(baseFigures);
    }
  }
  // The model of the floors assumes erasure coding, and no remote.
  const floor = costs && !isShort ? await attempt(failures, 'floor', () => floorOf(workload, costs)) : undefined;
  const roundsOf = (role: Role): readonly Figures[] | undefined => [...rounds].find(([side]) => side.role === role)?.[1];
  const [ours, peer, other] = [roundsOf('ours'), roundsOf('peer'), roundsOf('other')];
  const row = {
    workload,
    ours: ours && medians(ours),
    peer: peer && medians(peer),
    other: other && medians(other),
    rounds: (ours ?? []).map((figures, round) => ({ ours: figures, peer: peer?.[round], other: other?.[round] })),
    floor,
    failures,
  };
  return baseRounds.length === 0 ? row : { ...row, base: medians(baseRounds) };
}

/** Yields each row when it is measured. Throws if OpenLake does not start, or the run is cancelled. */
export async function* compare(run: Run, selected: readonly Workload[]): AsyncGenerator<Row> {
  const { options, folder, say } = run;
  const { bavail, bsize } = statfsSync(folder);
  const freeGib = Math.floor((bavail * bsize) / 1024 ** 3);
  if (freeGib < NEEDED_DISK_GIB) say(`$TMPDIR has ${freeGib} GiB free, and a full run needs ${NEEDED_DISK_GIB} GiB: large PUTs may fail`);
  const costs = options.floors ? measuredCosts(folder) : undefined;
  for (const group of Map.groupBy(selected, ({ table, setup }) => JSON.stringify(options.headline ? setup : [table, setup])).values()) {
    const setup = group[0]?.setup;
    if (setup === undefined) continue;
    await using stack = new AsyncDisposableStack();
    const sides: Side[] = [];
    const links = group[0]?.table === 'linked' ? stack.use(await LinkedRounds.start(folder)) : undefined;
    const add = (role: Role, store: RunningStore): void => {
      sides.push(new Side(role, stack.use(store), links));
      say(`${store.name} is running, process IDs ${store.pids.join(',')}`);
    };
    add('ours', await startOpenLake(folder, setup, { remotes: links?.remotes }));
    const { addon, addonPython: pythonPackage } = options;
    if (addon !== undefined && links === undefined) add('other', await startOpenLake(folder, setup, { addon, pythonPackage }));
    const startFailures: string[] = [];
    if (options.peer && group.some(({ withoutPeer }) => withoutPeer !== true)) {
      await attempt(startFailures, 'MinIO', async () => add('peer', await startMinio(folder, setup)));
    }
    for (const workload of group) {
      const { baseline, relativeFigure, relativeTo } = workload;
      const base = baseline ? { ...workload, ...baseline } : relativeFigure && group.find(({ work }) => work === relativeTo);
      const row = await measureRow(run, [workload, base], sides, costs);
      yield { ...row, failures: [...startFailures, ...row.failures] };
    }
  }
}
