/**
 * Ports for servers that must know their port before they start.
 *
 * A port that was bound and released can be taken at any moment, as the kernel assigns it to other listeners and to outgoing connections.
 * These ports are below the range that the kernel assigns from, and each stays reserved against other tests until this process ends: it
 * holds the UDP port of the same number.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { CONSOLE_PORT_OFFSET } from '../../node/config/defaults.ts';

const FIRST_PORT = 20_000;
/** Linux assigns from 32768 upward, macOS from 49152. */
const LAST_PORT = 32_767 - CONSOLE_PORT_OFFSET;

let next = FIRST_PORT;

async function tryReserve(port: number): Promise<boolean> {
  const lock = createSocket('udp4').unref();
  try {
    await once(lock.bind({ address: '127.0.0.1', port, exclusive: true }), 'listening');
    // Outside of a network namespace, an unrelated program may listen there.
    const probe = createServer().listen(port, '127.0.0.1');
    await once(probe, 'listening');
    await once(probe.close(), 'close');
    return true;
  } catch {
    lock.close();
    return false;
  }
}

export async function reservePort(): Promise<number> {
  while (next <= LAST_PORT) {
    const port = next++;
    // Every other block is left to the consoles of nodes whose S3 port is in the block before it.
    if (Math.floor((port - FIRST_PORT) / CONSOLE_PORT_OFFSET) % 2 === 1) continue;
    if (await tryReserve(port)) return port;
  }
  throw new Error(`No port from ${FIRST_PORT} to ${LAST_PORT} is free`);
}

export function reservePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, reservePort));
}
