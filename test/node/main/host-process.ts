/** Hosts of a cluster without an operator, as processes on addresses of this machine that no other test has. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { S3Client } from '@aws-sdk/client-s3';
import { waitForValue, waitUntil } from '../../support/wait.ts';
import { hostText } from '../config/host-text.ts';

const MAIN = fileURLToPath(new URL('../../../node/main.ts', import.meta.url));
const NETWORK = `127.${100 + (process.pid % 100)}.${(process.pid >> 8) % 256}`;

export type Credential = readonly [access: string, secret: string];
export const FIRST_CREDENTIAL: Credential = ['openlake', 'secret-of-the-hosts'];

export type HostWish = {
  /** Values of keys, as TOML, other than the usual ones. */
  readonly top?: Readonly<Record<string, string>>;
  readonly order?: readonly number[];
  readonly credentials?: readonly Credential[];
  /** By id. Each incarnation has its own address. */
  readonly incarnations?: Readonly<Record<number, number>>;
  /** By id. */
  readonly pools?: Readonly<Record<number, string>>;
  /** Further tables, as TOML. */
  readonly tables?: string;
  /** Another place than the host's own file. */
  readonly file?: string;
};

const addressOf = (id: number, incarnation = 0): string => `${NETWORK}.${id + 1 + 10 * incarnation}`;

export class Host implements AsyncDisposable {
  readonly id: number;
  readonly address: string;
  readonly folder: string;
  readonly file: string;
  #child: ChildProcess | undefined;
  #log = '';

  /** With two disks, as plain folders that share one filesystem. */
  constructor(folder: string, id: number, incarnation = 0) {
    this.id = id;
    this.address = addressOf(id, incarnation);
    this.folder = path.join(folder, `host${id}${incarnation === 0 ? '' : `.${incarnation}`}`);
    this.file = path.join(this.folder, 'node.toml');
    for (const disk of [0, 1]) mkdirSync(this.disk(disk), { recursive: true });
    this.write();
  }

  disk(index: number): string {
    return path.join(this.folder, `disk${index}`);
  }

  /** Writes the file of this host. */
  write(wish: HostWish = {}): void {
    const { top = {}, order = [0, 1, 2, 3], credentials = [FIRST_CREDENTIAL], incarnations = {}, pools = {}, tables = '' } = wish;
    const own = { data_dirs: JSON.stringify([this.disk(0), this.disk(1)]), capacity_bytes: '268435456' };
    const text = hostText({
      self: this.id,
      disks: Array(8).fill(2),
      order,
      pools,
      address: (id) => `${addressOf(id, incarnations[id])}:9100`,
      incarnations,
      top: { ...own, ...top },
      credentials,
      tables: `[io]\ncores = 1\nmemory_bytes = 134217728\nspare_delay_ms = 0\n[limits]\ndrain_delay_ms = 0\n${tables}`,
    });
    writeFileSync(wish.file ?? this.file, text);
  }

  /** `program` is a script with its first arguments. */
  start(program: readonly string[] = [MAIN, '--config']): void {
    this.#log = '';
    this.#child = spawn(process.execPath, [...program, this.file], { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#child.stderr?.on('data', (chunk: Buffer) => {
      this.#log += chunk.toString();
    });
  }

  /** What it has written since it was started. */
  get log(): string {
    return this.#log;
  }

  /** Waits until the log holds this. */
  async says(pattern: RegExp): Promise<void> {
    await waitUntil(
      `host ${this.id} to log ${pattern}`,
      () => pattern.test(this.#log),
      () => this.#log,
    );
  }

  /** Waits until a route of the admin port that needs no token returns this. */
  async reports(route: string, pattern: RegExp): Promise<void> {
    const ask = (): Promise<string> => fetch(`http://${this.address}:9101${route}`).then((response) => response.text(), String);
    await waitForValue(`host ${this.id} to return ${pattern} for ${route}`, ask, (text) => pattern.test(text));
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Sends a signal; resolves with the exit code, null where the signal ended it. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    this.#child?.kill(signal);
    return await this.exit();
  }

  async exit(): Promise<number | null> {
    const child = this.#child;
    if (child !== undefined && child.exitCode === null && child.signalCode === null) await once(child, 'exit');
    return child?.exitCode ?? null;
  }

  client([accessKeyId, secretAccessKey]: Credential = FIRST_CREDENTIAL): S3Client {
    return new S3Client({
      endpoint: `http://${this.address}:9000`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId, secretAccessKey },
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end('SIGKILL');
  }
}
