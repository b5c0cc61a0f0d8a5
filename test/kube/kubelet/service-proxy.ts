/**
 * Takes the place of kube-proxy on a node: a port that forwards each new connection to a pod of a Service.
 *
 * It reads selector and policies of the Service itself, instead of EndpointSlices.
 */
import net from 'node:net';
import type { V1Pod, V1Service } from '@kubernetes/client-node';
import { follow } from '../api-client.ts';
import type { ControlPlane } from '../control-plane.ts';
import { connectSockets } from './connect-sockets.ts';
import { endpointsFor } from './service-endpoints.ts';

export type ServiceProxy = AsyncDisposable & {
  readonly url: string;
  /** The pods to which connections go now, as `address:port`. */
  readonly endpoints: () => readonly string[];
};

export type ProxiedService = {
  readonly namespace: string;
  readonly name: string;
  readonly port: string;
  /** The client's node. If absent, one without storage. */
  readonly nodeName?: string | undefined;
};

/** Forwards to the Service's port of this name until it is disposed of. */
export async function proxyService(plane: ControlPlane, asked: ProxiedService): Promise<ServiceProxy> {
  const place = `/api/v1/namespaces/${asked.namespace}`;
  const service = await plane.admin.must<V1Service>('GET', `${place}/services/${asked.name}`);
  const { spec } = service;
  const port = spec?.ports?.find(({ name }) => name === asked.port)?.targetPort;
  if (port === undefined || spec?.selector === undefined) throw new Error(`Service ${asked.name} has no port ${asked.port} or no selector`);
  const selector = Object.entries(spec.selector).map(([key, value]) => `${key}=${value}`);
  let endpoints: readonly string[] = [];
  const watch = follow<V1Pod>(plane.admin, {
    path: `${place}/pods`,
    query: `labelSelector=${encodeURIComponent(selector.join(','))}`,
    onChange: (pods) => {
      endpoints = endpointsFor(service, { pods: [...pods.values()], port, nodeName: asked.nodeName });
    },
  });
  let turn = 0;
  const sockets = new Set<net.Socket>();
  const server = net.createServer((client) => {
    turn += 1;
    const [host, number] = (endpoints[turn % Math.max(1, endpoints.length)] ?? '').split(':');
    if (host === undefined || number === undefined) {
      client.destroy();
      return;
    }
    sockets.add(client);
    client.once('close', () => sockets.delete(client));
    connectSockets(client, net.connect(Number(number), host));
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', resolve);
  });
  const address = server.address() as net.AddressInfo;
  return {
    url: `http://127.0.0.1:${address.port}`,
    endpoints: () => endpoints,
    [Symbol.asyncDispose]: async () => {
      watch[Symbol.dispose]();
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
