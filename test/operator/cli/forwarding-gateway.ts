/**
 * An API server address for `kubectl openlake`. Reads go to the test's API server. Port forwarding, which needs a kubelet, is
 * served here with the kubelet's WebSocket protocol.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { createRequire } from 'node:module';
import net from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Duplex } from 'node:stream';
import { fileURLToPath } from 'node:url';

type Channel = {
  send: (data: Buffer) => void;
  close: () => void;
  on: (event: 'message' | 'close' | 'error', listener: (data: Buffer) => void) => void;
};
type Upgrader = { handleUpgrade: (...args: [http.IncomingMessage, Duplex, Buffer, (channel: Channel) => void]) => void };

/** The WebSocket library of the Kubernetes client. */
const { WebSocketServer } = createRequire(import.meta.resolve('@kubernetes/client-node'))('ws') as {
  readonly WebSocketServer: new (options: { noServer: true; handleProtocols: () => string }) => Upgrader;
};

export type Backend = {
  readonly namespace: string;
  readonly get: (path: string) => Promise<unknown>;
  /** Where a port of a pod is reached. */
  readonly locate: (pod: string, port: number) => Promise<{ readonly host: string; readonly port: number }>;
};

export type RunningPlugin = AsyncDisposable & {
  /** The URL that it printed; undefined if it ended instead. */
  readonly url: URL | undefined;
  readonly output: () => string;
  /** Sends SIGINT if it still runs, and returns the exit code. */
  readonly interrupt: () => Promise<number | null>;
};

export async function openGateway(backend: Backend): Promise<Disposable & { readonly kubeconfig: string }> {
  const gateway = await startGateway(backend);
  const folder = mkdtempSync(path.join(tmpdir(), 'openlake-console-plugin-'));
  const kubeconfig = path.join(folder, 'kubeconfig');
  const cluster = { server: `http://127.0.0.1:${(gateway.address() as net.AddressInfo).port}`, 'insecure-skip-tls-verify': true };
  const contexts = [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: backend.namespace } }];
  const users = [{ name: 'test', user: {} }];
  writeFileSync(kubeconfig, JSON.stringify({ clusters: [{ name: 'test', cluster }], users, contexts, 'current-context': 'test' }));
  const close = (): void => {
    gateway.close();
    rmSync(folder, { recursive: true, force: true });
  };
  return { kubeconfig, [Symbol.dispose]: close };
}

/** Runs the command, without a browser, until it has printed its URL or has ended. */
export async function startConsolePlugin(backend: Backend): Promise<RunningPlugin> {
  const gateway = await openGateway(backend);
  const { kubeconfig } = gateway;
  const main = fileURLToPath(new URL('../../../operator/cli/main.ts', import.meta.url));
  const child = spawn(process.execPath, [main, 'kube', 'console', '--no-browser', '--kubeconfig', kubeconfig]);
  const ended = once(child, 'close');
  const printed = Promise.withResolvers<void>();
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk.toString();
      if (output.includes('Ctrl-C')) printed.resolve();
    });
  }
  await Promise.race([printed.promise, ended]);
  const url = /http:\/\/127\.0\.0\.1:\d+\/\?s3Port=\d+/.exec(output)?.[0];
  return {
    url: url === undefined ? undefined : new URL(url),
    output: () => output,
    interrupt: async () => {
      child.kill('SIGINT');
      await ended;
      return child.exitCode;
    },
    [Symbol.asyncDispose]: async () => {
      child.kill('SIGKILL');
      await ended;
      gateway[Symbol.dispose]();
    },
  };
}

async function startGateway(backend: Backend): Promise<http.Server> {
  const server = http.createServer((request, response) => {
    backend.get(request.url ?? '').then(
      (object) => response.end(JSON.stringify(object)),
      (error: unknown) => response.writeHead(404).end(String(error)),
    );
  });
  const upgrader = new WebSocketServer({ noServer: true, handleProtocols: () => 'v4.channel.k8s.io' });
  server.on('upgrade', (request, socket, head) => {
    const [, pod = '', port = ''] = /\/pods\/([^/]+)\/portforward\?ports=(\d+)$/.exec(request.url ?? '') ?? [];
    backend.locate(pod, Number(port)).then(
      (place) => upgrader.handleUpgrade(request, socket, head, (channel) => forward(channel, net.connect(place), Number(port))),
      () => socket.end('HTTP/1.1 404 Not Found\r\n\r\n'),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server;
}

/** Stream 0 carries data and stream 1 errors. Each begins with the port number. */
function forward(channel: Channel, socket: net.Socket, port: number): void {
  const send = (stream: number, data: Buffer): void => channel.send(Buffer.concat([Buffer.of(stream), data]));
  for (const stream of [0, 1]) send(stream, Buffer.of(port & 0xff, port >> 8));
  socket.on('data', (data: Buffer) => send(0, data));
  socket.on('error', (error) => send(1, Buffer.from(error.message)));
  socket.on('close', () => channel.close());
  channel.on('message', (data) => socket.write(data.subarray(1)));
  for (const event of ['close', 'error'] as const) channel.on(event, () => socket.destroy());
}
