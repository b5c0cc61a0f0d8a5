/** Hosts of a cluster without an operator, as processes on addresses of this machine that no other test has. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { S3Client } from '@aws-sdk/client-s3';
import { waitUntil } from '../../support/wait.ts';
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
};

export class Host implements AsyncDisposable {
  readonly id: number;
  readonly folder: string;
  readonly file: string;
  #child: ChildProcess | undefined;
  #log = '';

  /** With two disks, as plain folders that share one filesystem. */
  constructor(folder: string, id: number) {
    this.id = id;
    this.folder = path.join(folder, `host${id}`);
    this.file = path.join(this.folder, 'node.toml');
    for (const disk of [0, 1]) mkdirSync(this.disk(disk), { recursive: true });
    this.write();
  }

  disk(index: number): string {
    return path.join(this.folder, `disk${index}`);
  }

  /** Writes the file of this host. */
  write({ top = {}, order = [0, 1, 2, 3], credentials = [FIRST_CREDENTIAL] }: HostWish = {}): void {
    const own = { data_dirs: JSON.stringify([this.disk(0), this.disk(1)]), capacity_bytes: '268435456' };
    const text = hostText({
      self: this.id,
      order,
      address: (id) => `${NETWORK}.${id + 1}:9100`,
      top: { ...own, ...top },
      credentials,
      tables: '[io]\ncores = 1\nmemory_bytes = 134217728\n[limits]\ndrain_delay_ms = 0\n',
    });
    writeFileSync(this.file, text);
  }

  start(): void {
    this.#log = '';
    this.#child = spawn(process.execPath, [MAIN, '--config', this.file], { stdio: ['ignore', 'ignore', 'pipe'] });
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
      endpoint: `http://${NETWORK}.${this.id + 1}:9000`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId, secretAccessKey },
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end('SIGKILL');
  }
}
