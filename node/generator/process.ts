/** The process that generates this node's load (node/cli/bench-generator.ts). Its CPU time, memory and faults are apart from the node's. */
import { type ChildProcess, fork } from 'node:child_process';
import path from 'node:path';
import type { LoadFigures } from '../benchmark/contract.ts';
import type { LoadConfig } from '../engine/addon.ts';
import { applicationRoot, programFile } from '../runtime/installation.ts';

export type Order = { readonly load: LoadConfig; readonly memoryBytes: number };

export type Message =
  | { readonly kind: 'ready' }
  | { readonly kind: 'progress'; readonly written: number }
  | { readonly kind: 'done'; readonly figures: LoadFigures }
  | { readonly kind: 'failed'; readonly problem: string };

export class GeneratorProcess {
  /** Objects or parts that the current load has stored. */
  written = 0;
  /** Rejects if the process ends before. */
  readonly ready: Promise<void>;
  readonly #child: ChildProcess;
  /** Rejects when the process has ended. */
  readonly #ended: Promise<never>;
  #load = Promise.withResolvers<LoadFigures>();

  constructor() {
    const program = path.join(applicationRoot, programFile('node/cli/bench-generator.ts'));
    const child = fork(program, { execArgv: [], stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
    const ready = Promise.withResolvers<void>();
    this.#child = child;
    this.#ended = new Promise((_, reject) => {
      child.on('error', reject);
      child.once('exit', (code, signal) => reject(new Error(`the load generator ended with ${signal ?? code}: see the node's log`)));
    });
    this.ready = Promise.race([ready.promise, this.#ended]);
    child.on('message', (message: Message) => {
      if (message.kind === 'ready') ready.resolve();
      else if (message.kind === 'progress') this.written = message.written;
      else if (message.kind === 'done') this.#load.resolve(message.figures);
      else this.#load.reject(new Error(message.problem));
    });
  }

  run(order: Order): Promise<LoadFigures> {
    [this.written, this.#load] = [0, Promise.withResolvers()];
    this.#child.send(order);
    return Promise.race([this.#load.promise, this.#ended]);
  }

  /** Stops the load at once. */
  async end(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended.catch(() => undefined);
  }
}
