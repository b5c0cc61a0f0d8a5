/**
 * Keeps a node running after an uncaught exception, which affects only one request, timer or reload.
 *
 * The control plane holds no state that such an error could corrupt: objects, buckets and uploads belong to the data plane, which continues
 * to serve. Fatal conditions are reported separately, by NodeOptions.onFatal or by a rejected start.
 */
import type { Log } from './log.ts';

/** The number of stack frames to log. */
const FRAMES = 4;

type Emitter = {
  on(event: 'uncaughtException', listener: (error: unknown, origin: string) => void): unknown;
};

/** Logs uncaught exceptions and unhandled rejections instead of exiting. */
export function surviveFaults(process: Emitter, log: Log): void {
  process.on('uncaughtException', (error, origin) => {
    log.error('unexpected error in the control plane; the node continues to run, please report this bug', {
      origin,
      ...describeFault(error),
    });
  });
}

function describeFault(error: unknown): { readonly error: string; readonly at?: string } {
  if (!(error instanceof Error)) return { error: String(error) };
  const places = (error.stack ?? '').split('\n').filter((line) => /^\s+at /.test(line));
  const at = places.slice(0, FRAMES).map((line) => line.trim().replace(/^at /, ''));
  return { error: `${error.name}: ${error.message}`, at: at.join(' < ') };
}
