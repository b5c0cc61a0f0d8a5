/** Logs how the data plane runs, and then the changes of its drives, CPUs, RDMA devices and networks, and of slow members. */
import { availableParallelism } from 'node:os';
import { shortageOf } from '../../admin/memory-advice.ts';
import { describeShortage } from '../../config/memory-need.ts';
import type { NodeConfig } from '../../config/schema.ts';
import { every } from '../../engine/clock.ts';
import type { Engine } from '../../engine/engine.ts';
import type { Overview } from '../../overview/overview.ts';
import type { ShareService } from '../../shares/service.ts';
import type { Log } from '../log.ts';
import type { StorageNetwork } from '../storage-network/storage-network.ts';
import { cpuWatch } from './cpu-watch.ts';
import { driveWatch } from './drive-watch.ts';
import { watchLoad } from './load-watch.ts';
import { rdmaWatch } from './rdma-watch.ts';
import { slowWatch } from './slow-watch.ts';

const LOOK_EVERY_MS = 2_000;

type Watchers = {
  readonly log: Log;
  readonly network: StorageNetwork;
  /** It goes on after the watch has ended, because a node that drains still serves. */
  readonly shares: ShareService;
  readonly overview: Pick<Overview, 'sample' | 'sampleLoad'>;
};

/** Watches until the result is disposed. `overview` gets every status that is read, and the load. */
export async function watchStatus(engine: Engine, config: NodeConfig, { log, network, shares, overview }: Watchers): Promise<Disposable> {
  const first = await engine.status();
  await network.update(engine, first.peers);
  overview.sample(first);
  shares.seePeers(first.peers);
  shares.start(engine);
  const { engineKind, engineReason: reason, cores, boot, drives } = first;
  log.info('data plane runs', { engine: engineKind, reason, cores, processors: availableParallelism(), boot });
  const shortage = shortageOf(config, first);
  if (shortage !== undefined) log.warn('the memory budget is too small', { reason: describeShortage('io.memory_bytes', shortage) });
  const watchDrives = driveWatch(log);
  watchDrives(drives);
  const watchCpus = cpuWatch(log, { cores, isAuto: config.io.cores === 'auto' });
  const watchRdma = rdmaWatch(log);
  const watchSlow = slowWatch(log);
  const look = async (): Promise<void> => {
    watchCpus();
    const now = await engine.status();
    watchDrives(now.drives);
    watchRdma(now.rdma);
    watchSlow(now.slowMembers ?? []);
    overview.sample(now);
    shares.seePeers(now.peers);
    await network.update(engine, now.peers);
  };
  const watches = [
    // An engine that is ending answers nothing any more.
    every(LOOK_EVERY_MS, () => void look().catch(() => undefined), { background: true }),
    watchLoad(engine, (loads) => overview.sampleLoad(loads)),
  ];
  return {
    [Symbol.dispose]: () => {
      for (const watch of watches) watch[Symbol.dispose]();
    },
  };
}
