/** Waits until a cluster has healed, for as long as healing makes progress. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { HealView } from '../../node/admin/schemas.ts';
import type { FaultCluster } from './fault-cluster.ts';

/** Healing counts as stalled after this time without progress. */
const STALL_TIMEOUT_MS = 120_000;

const isWhole = (view: HealView): boolean =>
  view.fullyRedundant && view.hintsHeld === 0 && view.drives.every((drive) => drive.hintsWaiting + drive.damagedWaiting === 0);

/** Waits until every drive is fully redundant and no node holds hints; returns the last status of each node. */
export async function waitWhole(on: FaultCluster): Promise<readonly HealView[]> {
  let progress = '';
  let movedMs = performance.now();
  for (;;) {
    const views = await on.heal();
    if (views.every(isWhole)) return views;
    const now = JSON.stringify(views);
    if (now !== progress) [progress, movedMs] = [now, performance.now()];
    if (performance.now() - movedMs > STALL_TIMEOUT_MS) throw new Error(`healing is stalled: ${JSON.stringify(views, null, 1)}`);
    await sleep(500);
  }
}
