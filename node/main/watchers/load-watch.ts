/** Takes the load of users and buckets from the data plane, which keeps it until then. A process needs exactly one such watch. */
import type { RawLoad } from '../../engine/addon.ts';
import { every } from '../../engine/clock.ts';
import type { Engine } from '../../engine/engine.ts';

const TAKE_EVERY_MS = 2_000;

/** Watches until the result is disposed. The first call of `onLoad` is immediate, and marks the start. */
export function watchLoad(engine: Pick<Engine, 'takeLoad'>, onLoad: (loads: readonly RawLoad[]) => void): Disposable {
  const take = (): void => onLoad(engine.takeLoad());
  take();
  return every(TAKE_EVERY_MS, take, { background: true });
}
