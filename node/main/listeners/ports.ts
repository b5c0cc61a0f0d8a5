/**
 * Checks that a port is free before the data plane listens on it.
 *
 * The data cores share their ports with SO_REUSEPORT, so the kernel would let a second process of the same user share them too, and half of
 * the requests would reach another cluster. An exclusive listener detects that.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { splitEndpoint } from '../../config/check.ts';
import { messageOf } from '../../text/message-of.ts';

/** Rejects with what could not be served where and why. */
export async function checkPortIsFree(purpose: string, endpoint: string): Promise<void> {
  const place = splitEndpoint(endpoint);
  const server = createServer();
  try {
    server.listen({ host: place?.address, port: place?.port, exclusive: true });
    await once(server, 'listening');
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(`Cannot serve ${purpose} on ${endpoint}: ${reason}`, { cause: error });
  }
  server.close();
  await once(server, 'close');
}
