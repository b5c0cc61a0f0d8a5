/**
 * Real storage nodes as processes on this machine: a configuration in a folder of their own, node/main.ts run over it.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3';
import { layoutKeysOf } from '../../../node/config/layout-record.ts';
import { renderNodeConfig } from '../../../node/config/render.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { layoutPool } from '../../../node/layout/layout.ts';
import { withHash } from '../../../node/layout/moves.ts';
import type { Coding } from '../../../node/layout/quorum.ts';
import { reservePorts } from '../../support/ports.ts';
import { WAIT_TIMEOUT_MS, waitUntil } from '../../support/wait.ts';
import { sampleConfig } from '../config/sample-config.ts';

const MAIN = fileURLToPath(new URL('../../../node/main.ts', import.meta.url));
/** Long enough for a loaded machine; a node that is ready earlier is noticed earlier. */
const READY_TIMEOUT_MS = 60_000;
const POLL_MS = 50;
const HOUR_MS = 3_600_000;

export type ClusterShape = {
  readonly nodes: number;
  readonly drivesPerNode: number;
  readonly engine?: 'auto' | 'uring' | 'poll';
  readonly cores?: number;
  /** Of each drive. */
  readonly capacityBytes?: number;
  readonly pool?: string;
  /** The ID of the first node. */
  readonly firstId?: number;
  /** Absent: 2+2. */
  readonly coding?: Coding;
};

/** Configurations of a whole cluster on 127.0.0.1, below `folder`. */
export async function clusterConfigs(folder: string, shape: ClusterShape): Promise<NodeConfig[]> {
  const { pool = 'p0', firstId = 0, coding = { data: 2, parity: 2 } } = shape;
  const base = sampleConfig();
  const ports = await reservePorts(shape.nodes * 3);
  const nodes = Array.from({ length: shape.nodes }, (_, index) => {
    const [s3_port = 0, peer_port = 0, admin_port = 0] = ports.slice(index * 3);
    return { id: firstId + index, address: '127.0.0.1', s3_port, peer_port, admin_port };
  });
  const sets = layoutPool({
    pool,
    nodes: nodes.map((node) => ({ id: node.id, zone: 'z' })),
    drivesPerNode: shape.drivesPerNode,
    ...coding,
    weight: 100,
    firstSetId: 0,
  });
  return nodes.map(({ id, s3_port, peer_port, admin_port }) => ({
    ...base,
    ...layoutKeysOf(withHash({ epoch: 1, sets })),
    node: { id, name: `${pool}-${id - firstId}`, address: '127.0.0.1' },
    listen: { s3: `127.0.0.1:${s3_port}`, peer: `127.0.0.1:${peer_port}`, admin: `127.0.0.1:${admin_port}` },
    nodes,
    drives: Array.from({ length: shape.drivesPerNode }, (_, drive) => {
      const place = path.join(folder, `node${id}`, `d${drive}`);
      mkdirSync(place, { recursive: true });
      return { path: place, mount_check: 'directory' as const, capacity_bytes: shape.capacityBytes ?? 1024 ** 3 };
    }),
    io: { ...base.io, engine: shape.engine ?? 'auto', cores: shape.cores ?? 1 },
  }));
}

/** Options of a test that uses `withoutTimeouts`: they end it with a message if it hangs. */
export const UNLESS_HUNG = { timeout: 2 * WAIT_TIMEOUT_MS };

/** Sets every timeout to an hour, so that none expires on a slow machine, and none frees what a test expects to be freed otherwise. */
export function withoutTimeouts(config: NodeConfig, limits: Partial<NodeConfig['limits']> = {}): NodeConfig {
  const timeouts = {
    head_timeout_ms: HOUR_MS,
    idle_timeout_ms: HOUR_MS,
    body_timeout_ms: HOUR_MS,
    peer_timeout_ms: HOUR_MS,
    drain_timeout_ms: HOUR_MS,
  };
  return { ...config, limits: { ...config.limits, ...timeouts, ...limits } };
}

/** A folder that is removed when disposed. */
export function temporaryFolder(): Disposable & { readonly path: string } {
  const folder = mkdtempSync(path.join(tmpdir(), 'openlake-node-'));
  return { path: folder, [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
}

/** Waits until `check` holds; fails with `what` when that takes too long. */
export async function until(check: () => Promise<boolean>, what: string): Promise<void> {
  await waitUntil(what, check);
}

/** An SDK client, with its defaults, of the node that listens as `config` says. */
export function clientOf(config: NodeConfig, options: S3ClientConfig = {}): S3Client {
  const [credential] = config.credentials;
  return new S3Client({
    endpoint: `http://${config.listen.s3}`,
    region: config.cluster.region,
    forcePathStyle: true,
    credentials: { accessKeyId: credential?.access_key ?? '', secretAccessKey: credential?.secret_key ?? '' },
    ...options,
  });
}

export type NodeOptions = {
  /** The caller has written the configuration file. */
  readonly written?: boolean;
  /** A command that runs the node. */
  readonly under?: readonly string[];
  /** The `node/main.ts` of another release. */
  readonly main?: string;
};

/** One node's process. Disposing kills it. */
export class NodeProcess implements AsyncDisposable {
  readonly config: NodeConfig;
  readonly file: string;
  readonly #child: ChildProcess;
  #log = '';

  constructor(folder: string, config: NodeConfig, options: NodeOptions = {}) {
    this.config = config;
    this.file = path.join(folder, `${config.node.name}.toml`);
    if (options.written !== true) this.writeConfig(config);
    const [program, ...words] = [...(options.under ?? []), process.execPath, options.main ?? MAIN, '--config', this.file];
    this.#child = spawn(program, words, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#child.stderr?.on('data', (chunk: Buffer) => {
      this.#log += chunk.toString();
    });
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error(`Node ${this.config.node.name} did not start`);
    return this.#child.pid;
  }

  /** What it has written to standard error. */
  get log(): string {
    return this.#log;
  }

  /** Writes another content of the configuration file. */
  writeConfig(config: NodeConfig): void {
    writeFileSync(this.file, renderNodeConfig(config), { mode: 0o600 });
  }

  /** Resolves once /readyz says so; rejects with the log when the process ends or time is up. */
  async ready(): Promise<void> {
    const endMs = performance.now() + READY_TIMEOUT_MS;
    for (;;) {
      const reply = await fetch(`http://${this.config.listen.admin}/readyz`).catch(() => undefined);
      if (reply?.status === 200) return;
      const hasEnded = this.#child.exitCode !== null || this.#child.signalCode !== null;
      if (hasEnded || performance.now() > endMs) {
        throw new Error(`Node ${this.config.node.name} is not ready: ${(await reply?.text()) ?? 'no answer'}\n${this.#log}`);
      }
      await sleep(POLL_MS);
    }
  }

  /** GET of the admin API with the token, as JSON. */
  async admin(route: string): Promise<unknown> {
    const headers = { authorization: `Bearer ${this.config.secrets.admin_token}` };
    return await (await fetch(`http://${this.config.listen.admin}${route}`, { headers })).json();
  }

  /** Sends a signal that does not end it. */
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Sends a signal; resolves with the exit code, or the signal that ended it. */
  async end(signal: NodeJS.Signals): Promise<number | NodeJS.Signals | null> {
    this.#child.kill(signal);
    return await this.exit();
  }

  /** Resolves when the process has ended. */
  async exit(): Promise<number | NodeJS.Signals | null> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) await once(this.#child, 'exit');
    return this.#child.exitCode ?? this.#child.signalCode;
  }

  /** An SDK client with its defaults. */
  client(credentials: NodeConfig['credentials'] = this.config.credentials): S3Client {
    return clientOf({ ...this.config, credentials });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end('SIGKILL');
  }
}
