/**
 * Emulates a kube-proxy Service: a new connection goes to a node that was ready at the last probe, and stays pinned to it for its lifetime,
 * regardless of the node's readiness.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** How often readiness is looked at: a node that leaves gets new connections for a while. */
const PERIOD_MS = 250;

export type ServiceNode = {
  /** `address:port` */
  readonly s3: string;
  /** URL that answers 200 while the node is ready. */
  readonly readiness: string;
};

export type PinnedService = Disposable & { readonly endpoint: string };

/** Listens on 127.0.0.1 until disposed of. */
export async function startService(nodes: readonly ServiceNode[]): Promise<PinnedService> {
  let ready: readonly ServiceNode[] = nodes;
  const look = async (): Promise<void> => {
    const answers = await Promise.all(nodes.map(async ({ readiness }) => (await fetch(readiness).catch(() => undefined))?.ok === true));
    ready = nodes.filter((_, index) => answers[index]);
  };
  const timer = setInterval(() => void look(), PERIOD_MS);
  const sockets = new Set<Socket>();
  let turn = 0;
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    turn += 1;
    const [host = '', port = ''] = ready[turn % ready.length]?.s3.split(':') ?? [];
    const node = connect({ host, port: Number(port), allowHalfOpen: true, noDelay: true });
    for (const [from, to] of [
      [client, node],
      [node, client],
    ] as const) {
      sockets.add(from);
      from.pipe(to);
      // A reset is forwarded as a reset.
      from.on('error', () => to.resetAndDestroy());
      from.on('close', () => sockets.delete(from));
    }
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => {
      clearInterval(timer);
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
