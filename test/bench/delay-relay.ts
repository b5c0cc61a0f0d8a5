/** A TCP relay that stands for the way to a distant store: it delays bytes in both directions, and a new connection by a round trip. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { reservePort } from '../support/ports.ts';

/** What one connection has in flight, like a TCP window. Linux allows a sender 4 MiB by default. */
const WINDOW_BYTES = 4 * 1024 ** 2;

export type Relay = Disposable & {
  readonly endpoint: string;
  /** Refuses connections until `listen`. */
  readonly close: () => void;
  readonly listen: () => Promise<void>;
};

function carry(from: Socket, to: Socket, delayMs: number): void {
  let flyingBytes = 0;
  from.on('data', (chunk: Buffer) => {
    flyingBytes += chunk.length;
    if (flyingBytes >= WINDOW_BYTES) from.pause();
    const delivered = (): void => {
      flyingBytes -= chunk.length;
      if (flyingBytes < WINDOW_BYTES) from.resume();
    };
    // Timers of one duration fire in the order of their creation.
    setTimeout(() => to.write(chunk, delivered), delayMs);
  });
  from.on('close', () => setTimeout(() => to.end(), delayMs));
}

export async function startRelay(target: string, roundTripMs: number): Promise<Relay> {
  const { hostname: host, port: targetPort } = new URL(target);
  const sockets = new Set<Socket>();
  const track = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on('error', () => socket.destroy()).on('close', () => sockets.delete(socket));
  };
  const server = createServer({ noDelay: true, pauseOnConnect: true }, (client) => {
    const store = track(connect({ host, port: Number(targetPort), noDelay: true }));
    carry(track(client), store, roundTripMs / 2);
    carry(store, client, roundTripMs / 2);
    setTimeout(() => client.resume(), roundTripMs);
  });
  const port = await reservePort();
  const listen = async (): Promise<void> => {
    await once(server.listen({ host: '127.0.0.1', port, backlog: 4096 }), 'listening');
  };
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  await listen();
  return { endpoint: `http://127.0.0.1:${port}`, close, listen, [Symbol.dispose]: close };
}
