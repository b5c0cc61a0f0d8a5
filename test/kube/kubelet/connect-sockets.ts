/** Connects two sockets: what arrives at one is sent to the other, and both end together. */
import type { Socket } from 'node:net';

export function connectSockets(one: Socket, other: Socket): void {
  const end = (): void => {
    one.destroy();
    other.destroy();
  };
  for (const socket of [one, other]) socket.on('error', end).on('close', end);
  one.pipe(other).pipe(one);
}
