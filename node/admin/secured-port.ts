/**
 * Serves TLS on the admin port with the S3 server certificate. The first byte of a connection distinguishes TLS from plain HTTP.
 *
 * Probes and metrics are available over plain HTTP even if TLS is required. Routes that need the admin token are not (`isRefused`).
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import tls from 'node:tls';
import type { S3Tls } from '../config/s3-tls.ts';
import { later } from '../engine/clock.ts';

/** The first byte of a TLS handshake; no HTTP request begins with it. */
const HANDSHAKE = 22;
/** The callers are an operator and a scraper. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

type Listener = (this: Server, socket: Socket) => void;

/**
 * Makes `server` accept TLS while there is a certificate. `current` is called for each connection, so rotation takes effect immediately.
 */
export function takeTls(server: Server, current: () => S3Tls | undefined): void {
  const plain = server.listeners('connection') as Listener[];
  const serve = (socket: Socket): void => {
    for (const listener of plain) listener.call(server, socket);
  };
  const secured = tls.createServer({ ALPNProtocols: ['http/1.1'], minVersion: 'TLSv1.2', handshakeTimeout: HANDSHAKE_TIMEOUT_MS }, serve);
  let shown: S3Tls | undefined;
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    const wanted = current();
    if (wanted === undefined) return serve(socket);
    if (wanted !== shown) secured.setSecureContext({ cert: wanted.certificate, key: wanted.key });
    shown = wanted;
    lookAtFirstByte(socket, (byte) => {
      if (byte !== HANDSHAKE) return serve(socket);
      // HTTP servers close half-open connections themselves, but nothing would if a TLS client leaves right after its handshake.
      socket.allowHalfOpen = false;
      secured.emit('connection', socket);
    });
  });
}

/** Peeks at the byte. A connection that ends, fails or stays silent before it is destroyed. */
function lookAtFirstByte(socket: Socket, take: (byte: number) => void): void {
  let isTaken = false;
  const end = (): void => void socket.destroy();
  const look = (): void => {
    const first = socket.read(1) as Buffer | null;
    if (first === null) return;
    isTaken = true;
    socket.off('readable', look).off('error', end).off('end', end);
    socket.unshift(first);
    take(first[0] ?? 0);
  };
  socket.on('readable', look).on('error', end).on('end', end);
  later(HANDSHAKE_TIMEOUT_MS, () => isTaken || end());
}

/** Whether a request that needs the admin token came without TLS where that is required. */
export function isRefused({ socket }: Pick<IncomingMessage, 'socket'>, current: S3Tls | undefined): boolean {
  return current?.required === true && !('encrypted' in socket);
}
