/**
 * Reserves loopback addresses for the nodes: the first block of consecutive addresses 127.0.0.x on which all ports are free. macOS has
 * only 127.0.0.1, so there each node gets an offset for its ports instead.
 *
 * While it runs, the supervisor holds a control port at each node's address. So two clusters that start concurrently never get the same
 * addresses.
 */
import { createServer, type Server } from 'node:http';
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenLakeCluster } from '../api/cluster.ts';
import { type ConsoleSpec, consolePortOf } from '../api/console.ts';

/** Where a node listens: its address, and what is added to each port of the resource. */
export type Placement = { readonly address: string; readonly portOffset: number };

export type Reservation = {
  readonly placements: readonly Placement[];
  /** One for each node. */
  readonly servers: readonly Server[];
};

/** The highest x that is tried, as 127.0.0.255 is a broadcast address. */
const LAST = 254;
/** The number of attempts over all addresses, and the maximum delay between them. */
const ROUNDS = 6;
const PAUSE_MS = 300;

/** The parts of the resource that name ports. */
type Ports = {
  readonly network: Pick<OpenLakeCluster['spec']['network'], 's3Port' | 'peerPort' | 'adminPort'>;
  readonly console: Pick<ConsoleSpec, 'enabled' | 'port'>;
};

/** The supervisor's port: the first above those of `network` that the console does not use, or else the first such port below. */
export function controlPort(spec: Ports): number {
  const { s3Port, peerPort, adminPort } = spec.network;
  const taken = [s3Port, peerPort, adminPort, consolePortOf(spec), consolePortOf(spec, 0)];
  let port = Math.max(s3Port, peerPort, adminPort);
  while (taken.includes(port)) port += 1;
  if (port <= 65535) return port;
  port = Math.min(s3Port, peerPort, adminPort);
  while (taken.includes(port)) port -= 1;
  return port;
}

/** Reserves a block for `count` nodes, `preferred` if it is free. Throws if there is none. */
export async function reserveAddresses(count: number, from: Ports & { readonly preferred: readonly Placement[] }): Promise<Reservation> {
  const { network, preferred } = from;
  const hasRange = (await firstTaken(`127.0.0.${LAST}`, [0])) === undefined;
  const consolePort = consolePortOf(from, hasRange ? undefined : 0);
  const others = [network.s3Port, network.peerPort, network.adminPort, ...(consolePort === undefined ? [] : [consolePort])];
  const ports = { control: controlPort(from), others };
  // The smallest step with which no two nodes of the block share a port.
  const all = [...new Set([ports.control, ...others])];
  let step = 10;
  while (all.some((high) => all.some((low) => high > low && (high - low) % step === 0 && (high - low) / step < count))) step += 1;
  if (preferred.length === count && preferred.every(({ portOffset }) => portOffset % step === 0)) {
    const block = await tryBlock(preferred, ports);
    if ('servers' in block) return block;
  }
  const placement = (x: number): Placement =>
    hasRange ? { address: `127.0.0.${x}`, portOffset: 0 } : { address: '127.0.0.1', portOffset: (x - 1) * step };
  // Two clusters that start concurrently may block each other. A pause of random length separates them.
  let reason = '';
  for (let round = 0; round < ROUNDS; round += 1) {
    for (let first = 1; first + count - 1 <= LAST;) {
      const placements = Array.from({ length: count }, (_, index) => placement(first + index));
      const block = await tryBlock(placements, ports);
      if ('servers' in block) return block;
      reason = block.reason;
      first += block.index + 1;
    }
    await sleep(Math.random() * PAUSE_MS);
  }
  const wanted = hasRange ? 'consecutive addresses 127.0.0.x' : `port offsets in steps of ${step} on 127.0.0.1`;
  throw new Error(`Cannot find ${count} ${wanted} with ports ${ports.others.join(', ')} and ${ports.control} free (last tried: ${reason})`);
}

async function tryBlock(
  placements: readonly Placement[],
  ports: { readonly control: number; readonly others: readonly number[] },
): Promise<Reservation | { readonly index: number; readonly reason: string }> {
  const servers: Server[] = [];
  for (const [index, { address, portOffset }] of placements.entries()) {
    const server = createServer();
    servers.push(server);
    const others = ports.others.map((port) => port + portOffset);
    const reason = (await listen(server, address, ports.control + portOffset)) ?? (await firstTaken(address, others));
    if (reason === undefined) continue;
    for (const held of servers) held.close();
    return { index, reason };
  }
  return { placements, servers };
}

async function firstTaken(address: string, ports: readonly number[]): Promise<string | undefined> {
  for (const port of ports) {
    const server = net.createServer();
    const reason = await listen(server, address, port);
    if (reason !== undefined) return reason;
    await new Promise((resolve) => server.close(resolve));
  }
  return undefined;
}

/** Why the server can't listen; undefined if it does. */
function listen(server: net.Server, host: string, port: number): Promise<string | undefined> {
  if (port > 65535) return Promise.resolve(`port ${port} is out of range`);
  return new Promise((resolve) => {
    server.once('error', (error) => resolve(error.message));
    server.listen({ host, port, exclusive: true }, () => resolve(undefined));
  });
}
