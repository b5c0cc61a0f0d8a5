/**
 * Does what `kubectl port-forward` does, which needs a container runtime: connections to 127.0.0.1 are forwarded to localhost in the
 * network of the pod. A pod on the host's network must therefore listen on loopback too. It ends when a connection is refused there, as the
 * real command does.
 *
 *     node port-forward.ts [-n NAMESPACE] port-forward service/NAME|pod/NAME [LOCAL:]PORT
 *
 * The variable KUBECTL names the real kubectl, and HOLDERS a file with the process that holds each node's network.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { V1Pod, V1PodList, V1Service } from '@kubernetes/client-node';
import { connectSockets } from './connect-sockets.ts';
import { inNetworkOf } from './pod-network.ts';
import { isReady, portOf } from './service-endpoints.ts';

const words = process.argv.slice(2);
if (words[0] === '--inside') serveInside(words[1] ?? '', Number(words[2]));
else await forward(words);

/** The half in the network of the pod. It takes connections from a socket in the filesystem, which all networks share. */
function serveInside(socketFile: string, port: number): void {
  const server = net.createServer((client) => {
    const socket = net.connect(port, '127.0.0.1');
    socket.once('error', (error) => {
      process.stderr.write(`error forwarding port ${port} to pod: failed to connect to localhost:${port}: ${error.message}\n`);
      process.exit(1);
    });
    connectSockets(client, socket);
  });
  server.listen(socketFile, () => process.stdout.write('ready\n'));
}

async function forward(args: readonly string[]): Promise<void> {
  const [target = '', ports = ''] = args.slice(args.indexOf('port-forward') + 1);
  const [local = '', port = local] = ports.split(':');
  const socketFile = join(tmpdir(), `openlake-forward-${process.pid}`);
  process.on('exit', () => rmSync(socketFile, { force: true }));
  // Clients may connect at once, while this program is still starting.
  const way = Promise.withResolvers<void>();
  const server = net.createServer((client) => void way.promise.then(() => connectSockets(client, net.connect(socketFile))));
  server.once('error', (error) => {
    process.stderr.write(`Unable to listen on port ${local}: ${error.message}\n`);
    process.exit(1);
  });
  server.listen(Number(local), '127.0.0.1');
  await once(server, 'listening');
  const inside = await reachPod(socketFile, { namespace: args[args.indexOf('-n') + 1] ?? 'default', target, port: Number(port) });
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => inside.kill('SIGKILL'));
  inside.once('exit', () => {
    process.stderr.write('error: lost connection to pod\n');
    process.exit(1);
  });
  way.resolve();
}

type Asked = { readonly namespace: string; readonly target: string; readonly port: number };

/** Starts the other half in the network of the pod. For a Service, of one that is ready. */
async function reachPod(socketFile: string, { namespace, target, port }: Asked): Promise<ChildProcess> {
  const get = async (...what: readonly string[]): Promise<unknown> => {
    const { stdout } = await promisify(execFile)(process.env['KUBECTL'] ?? 'kubectl', ['-n', namespace, 'get', ...what, '-o', 'json']);
    return JSON.parse(stdout);
  };
  const [kind, name = ''] = target.split('/');
  let pod: V1Pod | undefined;
  let inPod: string | number = port;
  if (kind === 'pod') pod = (await get('pod', name)) as V1Pod;
  else {
    const { spec } = (await get('service', name)) as V1Service;
    const selector = Object.entries(spec?.selector ?? {}).map(([key, value]) => `${key}=${value}`);
    const { items } = (await get('pods', '--selector', selector.join(','))) as V1PodList;
    pod = items.find(isReady) ?? items[0];
    inPod = spec?.ports?.find((candidate) => candidate.port === port)?.targetPort ?? port;
  }
  const holders = JSON.parse(readFileSync(process.env['HOLDERS'] ?? '', 'utf8')) as Readonly<Record<string, number>>;
  const holder = holders[pod?.status?.podIP ?? ''];
  if (pod === undefined || holder === undefined) throw new Error(`Cannot forward to ${target}: it has no pod that runs`);
  const program = [import.meta.filename, '--inside', socketFile, String(portOf(pod, inPod))];
  const { file, args } = inNetworkOf(holder, { file: process.execPath, args: program });
  const inside = spawn(file, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(inside.stdout, 'data');
  return inside;
}
