/** What the benchmarks need of the data plane's load generator. It needs no running engine. */
import { loadAddon } from './addon.ts';

export type { BenchFigures, DriveBenchReport } from './addon.ts';

/** Starts the baseline of HTTP measurements: a server that answers every GET with `bodyBytes` from memory. Returns `address:port`. */
export function startResponder(address: string, bodyBytes: number): string {
  return loadAddon().startResponder(address, bodyBytes);
}
