/** An application that a migration moves: a writer that creates, overwrites and deletes objects, and a reader that checks them. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../support/wait.ts';
import type { Bucket } from './bucket.ts';

const COUNTERS = 8;
/** Leaves most of the CPU to the stores. */
const PAUSE_MS = 10;

/** Repeats a step until `stop`, which throws what the step threw. */
class Loop {
  steps = 0;
  #isRunning = true;
  readonly #ended: Promise<void>;

  constructor(step: (count: number) => Promise<void>) {
    const repeat = async (): Promise<void> => {
      while (this.#isRunning) {
        await step(this.steps);
        this.steps += 1;
        await sleep(PAUSE_MS);
      }
    };
    this.#ended = repeat();
    this.#ended.catch(() => (this.#isRunning = false));
  }

  async advance(steps: number): Promise<void> {
    const wanted = this.steps + steps;
    await eventually(() => this.steps >= wanted || !this.#isRunning);
    if (!this.#isRunning) await this.#ended;
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#ended;
  }
}

export class Clients implements AsyncDisposable {
  /** What the acknowledged writes have left. */
  readonly objects: Record<string, string> = {};
  #bucket: Bucket;
  #sequence = 0;
  #writer: Loop;
  readonly #reader: Loop;

  private constructor(bucket: Bucket) {
    this.#bucket = bucket;
    this.#writer = new Loop(() => this.#write());
    this.#reader = new Loop((count) => this.#read(`counter/${count % COUNTERS}`));
  }

  static async start(bucket: Bucket): Promise<Clients> {
    const clients = new Clients(bucket);
    await clients.work();
    return clients;
  }

  /** Returns when every counter has been overwritten and read. */
  async work(): Promise<void> {
    await Promise.all([this.#writer.advance(2 * COUNTERS), this.#reader.advance(2 * COUNTERS)]);
  }

  stopWriter(): Promise<void> {
    return this.#writer.stop();
  }

  /** Moves the reader while it runs, and then starts the writer. */
  async moveTo(bucket: Bucket): Promise<void> {
    this.#bucket = bucket;
    await this.#reader.advance(COUNTERS + 1);
    this.#writer = new Loop(() => this.#write());
  }

  async #write(): Promise<void> {
    const sequence = this.#sequence++;
    const written = { [`counter/${sequence % COUNTERS}`]: String(sequence), [`log/${sequence}`]: String(sequence) };
    await this.#bucket.put(written);
    Object.assign(this.objects, written);
    const expired = `log/${sequence - 10}`;
    await this.#bucket.must('DELETE', expired);
    delete this.objects[expired];
  }

  async #read(key: string): Promise<void> {
    const acknowledged = this.objects[key];
    if (acknowledged === undefined) return;
    const read = await this.#bucket.text(key);
    assert.ok(Number(read) >= Number(acknowledged), `${key} is ${read} after ${acknowledged} was acknowledged`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#writer.stop(), this.#reader.stop()]);
  }
}
