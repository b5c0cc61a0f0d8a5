/**
 * Hosts of 0.2.0 reject proofs, and poll the others with the admin token. While one does, the token is on the network anyway, so this host
 * may send it too. An impostor cannot cause that: it would need the token.
 */
import { wallMs } from '../engine/clock.ts';

/** Each of 128 hosts is polled within half of this. */
const PRESENT_MS = 10 * 60_000;

let lastPolledMs = Number.NEGATIVE_INFINITY;

/** For each request that carries the token. Newer hosts and the tools of administrators send a User-Agent. */
export function noteTokenRequest(url: string, userAgent: string | undefined): void {
  if (userAgent === undefined && (url === '/v1/host' || url === '/v1/config')) lastPolledMs = wallMs();
}

export function isOldHostPresent(): boolean {
  return wallMs() - lastPolledMs < PRESENT_MS;
}
