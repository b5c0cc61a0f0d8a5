/**
 * Also serves S3 and the admin API on 127.0.0.1, for `kubectl port-forward`, which dials localhost in the pod's (the host's) network.
 *
 * A wildcard address would expose the ports on every network of the host, and fail if another program has the port on any address. If
 * another program has it on 127.0.0.1, the node runs without the loopback listener.
 */
import type { Server as HttpServer } from 'node:http';
import { createServer, type Server } from 'node:net';
import { joinEndpoint, splitEndpoint } from '../../config/check.ts';
import { messageOf } from '../../text/message-of.ts';
import type { Log } from '../log.ts';
import { checkPortIsFree } from './ports.ts';

export type Loopback = {
  /** Where S3 can be served too. */
  readonly s3: string | undefined;
  /** Hands its connections to the admin API. */
  readonly admin: Server | undefined;
};

/** Opens the ports that are free, and logs the others. */
export async function openLoopback(
  listen: { readonly s3: string; readonly admin: string },
  from: { readonly admin: HttpServer; readonly log: Log },
): Promise<Loopback> {
  const free = async (purpose: string, endpoint: string): Promise<string | undefined> => {
    const loopback = loopbackOf(endpoint);
    try {
      if (loopback !== undefined) await checkPortIsFree(purpose, loopback);
      return loopback;
    } catch (error) {
      from.log.warn('port forwarding to this node is unavailable', { reason: messageOf(error) });
      return undefined;
    }
  };
  const [s3, admin] = [await free('S3', listen.s3), await free('the admin API', listen.admin)];
  return { s3, admin: admin === undefined ? undefined : handOver(admin, from) };
}

/** The same port at 127.0.0.1; undefined where that is served already, or is not this node's alone. */
export function loopbackOf(endpoint: string): string | undefined {
  const place = splitEndpoint(endpoint);
  if (place === undefined || /^(127\.|0\.0\.0\.0$|::1?$)/.test(place.address)) return undefined;
  return joinEndpoint('127.0.0.1', place.port);
}

function handOver(endpoint: string, { admin, log }: { readonly admin: HttpServer; readonly log: Log }): Server {
  const place = splitEndpoint(endpoint);
  const server = createServer((socket) => admin.emit('connection', socket));
  server.on('error', (error) => log.warn('the admin API is not served', { endpoint, reason: messageOf(error) }));
  return server.listen({ host: place?.address, port: place?.port });
}
