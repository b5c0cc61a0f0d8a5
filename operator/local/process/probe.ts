/** Runs the HTTP probes of pods by the rules of the kubelet: a status from 200 to 399 within the timeout is a success. */

import type { V1Probe } from '@kubernetes/client-node';
import { httpRequest } from '../../../node/client/http-request.ts';
import { joinEndpoint } from '../../../node/config/check.ts';
import { messageOf } from '../../../node/text/message-of.ts';

export type ProbeResult = { readonly ok: boolean; readonly detail: string };

export type HttpProbe = {
  readonly address: string;
  readonly port: number;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly periodMs: number;
  readonly timeoutMs: number;
  readonly failureThreshold: number;
};

/** The probe of a container that listens at `address`. Throws if it is not an HTTP probe with a port number. */
export function httpProbe(probe: V1Probe, address: string, portOffset = 0): HttpProbe {
  const { httpGet } = probe;
  if (httpGet?.path === undefined || typeof httpGet.port !== 'number') {
    throw new Error(`Cannot run probe ${JSON.stringify(probe)}: expected httpGet with a path and a port number`);
  }
  return {
    address,
    port: httpGet.port + portOffset,
    path: httpGet.path,
    headers: Object.fromEntries((httpGet.httpHeaders ?? []).map(({ name, value }) => [name, value])),
    periodMs: (probe.periodSeconds ?? 10) * 1000,
    timeoutMs: (probe.timeoutSeconds ?? 1) * 1000,
    failureThreshold: probe.failureThreshold ?? 3,
  };
}

/** Runs the probe once. Never throws. */
export async function runProbe({ address, port, path, headers, timeoutMs }: HttpProbe): Promise<ProbeResult> {
  try {
    const { status } = await httpRequest(`http://${joinEndpoint(address, port)}${path}`, { headers, idleTimeoutMs: timeoutMs });
    return { ok: status >= 200 && status < 400, detail: `${path} returned status ${status}` };
  } catch (error) {
    return { ok: false, detail: `${path}: ${messageOf(error)}` };
  }
}
