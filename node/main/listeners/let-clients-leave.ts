/** The first step of a graceful shutdown. */
import type { NodeConfig } from '../../config/schema.ts';
import { within } from '../../engine/clock.ts';
import type { Engine } from '../../engine/engine.ts';
import type { Log } from '../log.ts';

type Options = { readonly limits: NodeConfig['limits'] /** Ends the delay early. */; readonly hurry: Promise<void>; readonly log: Log };

/** Requests that come while clients learn that the node is unready are answered; then the port is closed. */
export async function letClientsLeave(engine: Engine, { limits, hurry, log }: Options): Promise<void> {
  const { drain_delay_ms: delayMs, drain_timeout_ms: timeoutMs } = limits;
  engine.leave();
  const hasTime = (await within(delayMs, hurry)) === 'timeout';
  const drained = await within(
    timeoutMs,
    engine.drain(hasTime ? delayMs : 0).catch(() => undefined),
  );
  if (drained === 'timeout') log.warn('requests were still in flight when the drain timeout expired');
}
