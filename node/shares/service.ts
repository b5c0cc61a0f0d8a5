/** Runs the division of rate limits on a node (rate-limits.md): samples the data plane, reports to the allocator, and serves as one. */
import type { FastifyInstance } from 'fastify';
import { Compile } from 'typebox/compile';
import { askNode, type NodeReply } from '../admin/ask-node.ts';
import type { NodeState } from '../admin/node-state.ts';
import { acceptProvenPosts } from '../admin/server.ts';
import { keepAliveAgents } from '../client/http-request.ts';
import type { PeerStatus } from '../engine/addon.ts';
import { every, monotonicMs } from '../engine/clock.ts';
import type { Engine } from '../engine/engine.ts';
import { parseJson } from '../text/json.ts';
import { messageOf } from '../text/message-of.ts';
import { Allocator, type View } from './allocator.ts';
import { Holdings, SAMPLE_PERIOD_MS } from './holdings.ts';
import { type Claim, MAX_REPORT_BYTES, type Reply, ReplySchema, ReportSchema, SHARES_ROUTE } from './messages.ts';

const TIMEOUT_MS = 2_000;
const IDLE_CONNECTION_MS = 15_000;
/** A change of the allocator takes a few seconds, and is no reason to warn. */
const WARN_AFTER_MS = 15_000;

type Log = { readonly [Level in 'info' | 'warn']: (event: string, fields: Readonly<Record<string, string>>) => void };
type DataPlane = Pick<Engine, 'takeRateDemands' | 'setRateShares'>;
type Peer = Pick<PeerStatus, 'node' | 'connected'>;

export class ShareService {
  readonly #state: NodeState;
  readonly #log: Log;
  readonly #holdings = new Holdings();
  readonly #allocator: Allocator;
  readonly #agents = keepAliveAgents(IDLE_CONNECTION_MS);
  readonly #reports = Compile(ReportSchema);
  readonly #replies = Compile(ReplySchema);
  #sampling: Disposable | undefined;
  #isReporting = false;
  /** The last arguments of `setRateShares`, which mostly stay the same. */
  #applied = '';
  #failure: { readonly sinceMs: number; isLogged: boolean } | undefined;

  constructor(state: NodeState, log: Log) {
    this.#state = state;
    this.#log = log;
    this.#allocator = new Allocator(this.#view([]));
  }

  async addRoute(server: FastifyInstance): Promise<void> {
    await server.register(async (scope) => {
      acceptProvenPosts(scope, this.#state);
      scope.post(SHARES_ROUTE, { schema: { hide: true }, bodyLimit: MAX_REPORT_BYTES }, async ({ body }, reply) => {
        const report = parseJson(String(body));
        if (!this.#reports.Check(report)) {
          const [problem] = this.#reports.Errors(report);
          return await reply.code(400).send({ error: `body${problem?.instancePath} ${problem?.message}` });
        }
        return this.#allocator.answer(report, monotonicMs()) ?? (await reply.code(409).send({ error: 'This node is not the allocator' }));
      });
    });
  }

  start(engine: DataPlane): void {
    this.#apply(engine);
    const sample = (): void => void this.#sample(engine).catch((error: unknown) => this.#noteFailure(messageOf(error)));
    this.#sampling = every(SAMPLE_PERIOD_MS, sample, { background: true });
  }

  seePeers(peers: readonly Peer[]): void {
    this.#allocator.see(this.#view(peers));
  }

  close(): void {
    this.#sampling?.[Symbol.dispose]();
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  #view(peers: readonly Peer[]): View {
    const { node: own, nodes } = this.#state.config();
    const members = new Set([own.id, ...nodes.map(({ id }) => id)]);
    const connected = peers.filter((peer) => peer.connected && peer.node !== own.id && members.has(peer.node)).map(({ node }) => node);
    return { self: own.id, members: members.size, connected };
  }

  async #sample(engine: DataPlane): Promise<void> {
    const nowMs = monotonicMs();
    this.#holdings.record(engine.takeRateDemands(), nowMs);
    this.#allocator.expire(nowMs);
    this.#apply(engine);
    if (this.#holdings.isEmpty && this.#failure?.isLogged === false) this.#failure = undefined;
    const claims = this.#isReporting ? [] : this.#holdings.takeClaims(nowMs);
    if (claims.length === 0) return;
    this.#isReporting = true;
    const { grants } = await this.#report(claims).finally(() => {
      this.#isReporting = false;
    });
    this.#holdings.accept(claims, grants, monotonicMs());
    this.#apply(engine);
    if (this.#failure?.isLogged === true) this.#log.info('rate limits are divided among the nodes again', {});
    this.#failure = undefined;
  }

  /** Rejects with the reason why there are no grants. */
  async #report(claims: readonly Claim[]): Promise<Reply> {
    const config = this.#state.config();
    const report = { node: config.node.id, claims };
    const own = this.#allocator.answer(report, monotonicMs());
    if (own !== undefined) return own;
    const elected = this.#allocator.elect();
    const member = config.nodes.find(({ id }) => id === elected);
    if (member === undefined) throw new Error('this node is not connected to a majority of the members');
    // An allocator of 0.6.0 requires `unsupported`.
    const body = JSON.stringify({ ...report, unsupported: [] });
    const call = { member, route: SHARES_ROUTE, body, timeoutMs: TIMEOUT_MS, agents: this.#agents };
    const response = await askNode(config, call);
    const reply = response.status === 200 ? parseJson(response.text) : undefined;
    if (this.#replies.Check(reply) && reply.grants.length === claims.length) return reply;
    throw new Error(`the admin port of node ${member.id}: ${describe(response)}`);
  }

  #apply(engine: DataPlane): void {
    const { idleShare } = this.#allocator;
    const shares = this.#holdings.shares(idleShare, monotonicMs());
    const applied = JSON.stringify([idleShare, shares]);
    if (applied !== this.#applied) engine.setRateShares(idleShare, shares);
    this.#applied = applied;
  }

  #noteFailure(reason: string): void {
    this.#failure ??= { sinceMs: monotonicMs(), isLogged: false };
    if (this.#failure.isLogged || monotonicMs() - this.#failure.sinceMs < WARN_AFTER_MS) return;
    this.#failure.isLogged = true;
    this.#log.warn('rate limits cannot be divided among the nodes: this node keeps its last shares', { reason });
  }
}

function describe({ status, text }: NodeReply): string {
  return status === 0 ? text : `status ${status}: ${text.slice(0, 200)}`;
}
