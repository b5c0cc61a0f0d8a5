/** Waits for a condition, not for a fixed time. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Only ends a test that would hang. It is far above what any condition takes on a slow machine. */
export const WAIT_TIMEOUT_MS = 300_000;
const LONGEST_PAUSE_MS = 250;

/** Polls until `probe` returns something other than false or undefined. The error of a timeout ends with what `explain` returns. */
export async function waitUntil<T>(
  what: string,
  probe: () => T | false | undefined | Promise<T | false | undefined>,
  explain: () => string | Promise<string> = () => '',
): Promise<T> {
  const startedMs = performance.now();
  for (;;) {
    const found = await probe();
    if (found !== false && found !== undefined) return found;
    const waitedMs = performance.now() - startedMs;
    if (waitedMs > WAIT_TIMEOUT_MS) throw new Error(`Timed out waiting for ${what}\n${await explain()}`);
    // Polling adds at most a tenth to a wait, and long waits leave the CPU to what they wait for.
    await sleep(Math.min(LONGEST_PAUSE_MS, 5 + waitedMs / 10));
  }
}

/** The same for a condition whose source text describes it. */
export async function eventually(holds: () => boolean | Promise<boolean>, what: () => string = () => ''): Promise<void> {
  await waitUntil(holds.toString(), holds, what);
}

/** Polls a value until it is as wanted. The error of a timeout shows the last one. */
export async function waitForValue<T>(what: string, read: () => Promise<T>, isWanted: (value: T) => boolean): Promise<T> {
  let value = await read();
  const probe = async (): Promise<boolean> => isWanted((value = await read()));
  if (!isWanted(value)) await waitUntil(what, probe, () => JSON.stringify(value, null, 1));
  return value;
}
