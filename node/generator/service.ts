/** Serves the routes of a benchmark on the admin port (node/benchmark/contract.ts), for one run at a time. */
import type { FastifyInstance } from 'fastify';
import { Compile } from 'typebox/compile';
import { type NodeState, NotStartedError } from '../admin/node-state.ts';
import { acceptProvenPosts } from '../admin/server.ts';
import { BENCH_ROUTE, bucketOf, LEASE_MS, REQUESTS, type Replies, type Requests } from '../benchmark/contract.ts';
import { every, monotonicMs } from '../engine/clock.ts';
import { parseJson } from '../text/json.ts';
import { createBucket } from './bucket.ts';
import { ownProfile } from './profile.ts';
import { Conflict, Share } from './share.ts';

/** Ended runs are remembered, so that a replayed request starts no load. */
const KEPT_RUNS = 256;

type Log = { readonly [Level in 'info' | 'warn']: (event: string, fields: Readonly<Record<string, string>>) => void };
type Known = { readonly share: Share; heardMs: number };
type Handlers = { readonly [Action in keyof Requests]: (request: Requests[Action]) => Promise<Replies[Action]> };

export class GeneratorService {
  readonly #state: NodeState;
  readonly #log: Log;
  readonly #runs = new Map<string, Known>();

  constructor(state: NodeState, log: Log) {
    this.#state = state;
    this.#log = log;
  }

  async addRoutes(server: FastifyInstance): Promise<void> {
    await server.register(async (scope) => {
      acceptProvenPosts(scope, this.#state);
      scope.get(BENCH_ROUTE, { schema: { hide: true } }, () => {
        this.#requireReady();
        return ownProfile(this.#state);
      });
      for (const [action, handle] of Object.entries(this.#handlers()) as [keyof Requests, (request: unknown) => Promise<unknown>][]) {
        let validator: ReturnType<typeof Compile> | undefined;
        scope.post(`${BENCH_ROUTE}/${action}`, { schema: { hide: true } }, async ({ body }, reply) => {
          const request = parseJson(String(body));
          validator ??= Compile(REQUESTS[action]);
          const [problem] = validator.Errors(request);
          if (problem === undefined) return await handle(request);
          return await reply.code(400).send({ error: `body${problem.instancePath} ${problem.message}` });
        });
      }
    });
  }

  /** The other nodes delete this node's objects. */
  async close(): Promise<void> {
    await Promise.all([...this.#runs.values()].map(({ share }) => share.stopLoad()));
  }

  #handlers(): Handlers {
    return {
      open: async ({ run, createsBucket }) => {
        if (!this.#runs.has(run)) this.#admit(run);
        const share = this.#open(run);
        if (createsBucket) await createBucket(this.#state, bucketOf(run));
        return share.state;
      },
      generator: async ({ run }) => {
        const share = this.#open(run);
        await share.restartGenerator();
        return share.state;
      },
      step: async ({ run, step }) => {
        const share = this.#open(run);
        share.begin(step);
        return share.state;
      },
      state: async ({ run }) => this.#heard(run).state,
      result: ({ run }) => this.#open(run).result(),
      // A node that has restarted can still delete what it wrote.
      close: async ({ run, removesBucket }) => {
        const { share } = this.#runs.get(run) ?? this.#remember(run);
        void share.close({ removesBucket });
        return share.state;
      },
    };
  }

  #requireReady(): void {
    const { ready, reason } = this.#state.readiness();
    if (!ready) throw new NotStartedError(reason);
  }

  #admit(run: string): void {
    this.#requireReady();
    const [other] = [...this.#runs].find(([, { share }]) => share.state.phase !== 'closed') ?? [];
    if (other !== undefined)
      throw new Conflict(
        `another benchmark is running, in bucket ${bucketOf(other)}. It ends ${LEASE_MS / 1000} s after its command at the latest`,
      );
    const known = this.#remember(run);
    this.#log.info('a benchmark begins', { bucket: bucketOf(run) });
    const watch = every(
      1000,
      () => {
        if (monotonicMs() - known.heardMs < LEASE_MS) return;
        watch[Symbol.dispose]();
        void this.#finishAlone(run, known.share);
      },
      { background: true },
    );
  }

  /** Also after a regular end, because the command may have been killed between the two phases of its cleanup. */
  async #finishAlone(run: string, share: Share): Promise<void> {
    const bucket = bucketOf(run);
    if (!share.isClosing) {
      this.#log.warn('the command of a benchmark is silent: stopping its load and removing its bucket', { bucket });
      await share.close({ removesBucket: false });
    }
    const problem = await share.removeBucket();
    if (problem !== '') this.#log.warn('the bucket of a benchmark was not removed', { bucket, reason: problem });
  }

  #remember(run: string): Known {
    const known = { share: new Share(this.#state, run), heardMs: monotonicMs() };
    this.#runs.set(run, known);
    const ended = [...this.#runs].filter(([, { share }]) => share.state.phase === 'closed');
    for (const [old] of ended.slice(0, -KEPT_RUNS)) this.#runs.delete(old);
    return known;
  }

  #heard(run: string): Share {
    const known = this.#runs.get(run);
    if (known === undefined) throw new Conflict('it has restarted since the benchmark began');
    known.heardMs = monotonicMs();
    return known.share;
  }

  #open(run: string): Share {
    const share = this.#heard(run);
    if (share.isClosing) throw new Conflict(`it has ended the benchmark, after ${LEASE_MS / 1000} s without a request of this command`);
    return share;
  }
}
