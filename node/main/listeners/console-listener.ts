/** Keeps the console's ports as the configuration says. A port that cannot be opened is logged and tried again: S3 does not depend on it. */
import { createServer, type Server, type Socket } from 'node:net';
import type { FastifyInstance } from 'fastify';
import { joinEndpoint, splitEndpoint } from '../../config/check.ts';
import { consoleOf } from '../../config/console.ts';
import type { NodeConfig } from '../../config/schema.ts';
import { type ConsoleSource, createConsoleServer } from '../../console/server.ts';
import { every } from '../../engine/clock.ts';
import { messageOf } from '../../text/message-of.ts';
import type { Log } from '../log.ts';
import { loopbackOf } from './loopback.ts';

const RETRY_MS = 2_000;
/** For each address. Browsers open six each, and the data plane needs the remaining descriptors. */
const MAX_CONNECTIONS = 512;

type Port = { readonly server: Server; readonly sockets: Set<Socket> };
type Options = { readonly loopback: boolean; readonly log: Log; readonly bundleFile?: string };

export class ConsoleListener {
  readonly #source: ConsoleSource;
  readonly #options: Options;
  /** By endpoint. */
  readonly #ports = new Map<string, Port>();
  /** Endpoints whose failure was logged. */
  readonly #failed = new Set<string>();
  #routes: Promise<FastifyInstance> | undefined;
  #isClosed = false;
  /** Set while it runs. */
  #retries: Disposable | undefined;

  constructor(source: ConsoleSource, options: Options) {
    this.#source = source;
    this.#options = options;
  }

  start(): void {
    if (this.#isClosed) return;
    this.#retries = every(RETRY_MS, () => this.update(), { background: true });
    this.update();
  }

  /** Opens and closes ports to match the current configuration. */
  update(): void {
    const config = this.#source.config();
    const wanted = this.#retries === undefined ? [] : endpointsOf(config, this.#options);
    for (const [endpoint, { server, sockets }] of this.#ports) {
      if (wanted.includes(endpoint)) continue;
      server.close();
      for (const socket of sockets) socket.destroy();
      this.#ports.delete(endpoint);
    }
    for (const endpoint of this.#failed) if (!wanted.includes(endpoint)) this.#failed.delete(endpoint);
    for (const endpoint of wanted) if (!this.#ports.has(endpoint)) this.#open(endpoint, config);
  }

  close(): void {
    this.#isClosed = true;
    this.#retries?.[Symbol.dispose]();
    this.#retries = undefined;
    this.update();
  }

  #open(endpoint: string, config: NodeConfig): void {
    const { address: host, port } = splitEndpoint(endpoint) ?? {};
    // A member that starts later must find its ports free.
    const neighbors = config.nodes.filter(({ address }) => address === config.node.address);
    const owner = neighbors.find((member) => [member.s3_port, member.peer_port, member.admin_port].some((own) => own === port));
    if (owner !== undefined) return this.#fail(endpoint, `node ${owner.id} has this port`);
    const sockets = new Set<Socket>();
    const server = createServer({ noDelay: true }, (socket) => {
      sockets.add(socket.on('close', () => sockets.delete(socket)).on('error', () => socket.destroy()));
      void this.#serve(socket);
    });
    server.maxConnections = MAX_CONNECTIONS;
    server.on('error', (error) => {
      if (!server.listening && this.#ports.get(endpoint)?.server === server) this.#ports.delete(endpoint);
      this.#fail(endpoint, messageOf(error));
    });
    this.#ports.set(endpoint, { server, sockets });
    server.listen({ host, port }, () => {
      this.#failed.delete(endpoint);
      this.#options.log.info('serving the console', { endpoint });
    });
  }

  async #serve(socket: Socket): Promise<void> {
    try {
      this.#routes ??= createConsoleServer(this.#source, this.#options.bundleFile);
      const { server } = await this.#routes;
      if (!socket.destroyed) server.emit('connection', socket);
    } catch (error) {
      this.#options.log.error(messageOf(error));
      socket.destroy();
    }
  }

  #fail(endpoint: string, reason: string): void {
    const event = 'the console is unavailable until its port is free; console.port selects another';
    if (!this.#failed.has(endpoint)) this.#options.log.warn(event, { endpoint, reason });
    this.#failed.add(endpoint);
  }
}

function endpointsOf(config: NodeConfig, { loopback }: Options): string[] {
  const { enabled, port } = consoleOf(config);
  const own = joinEndpoint(splitEndpoint(config.listen.s3)?.address ?? '', port);
  const forwarded = loopback ? loopbackOf(own) : undefined;
  return enabled ? [own, ...(forwarded === undefined ? [] : [forwarded])] : [];
}
