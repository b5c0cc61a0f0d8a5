/** Nodes with one rate limit in simulated time: the data plane's token buckets, and the real division of the limit among them. */
import { Allocator, type View } from '../../../node/shares/allocator.ts';
import { Holdings, SAMPLE_PERIOD_MS } from '../../../node/shares/holdings.ts';
import type { Report } from '../../../node/shares/messages.ts';

export const STEP_MS = 10;
const STATUS_PERIOD_MS = 2_000;
const PIECE_BYTES = 256 * 1024;

export type Limit = { readonly resource: 'requests' | 'bytes'; readonly perSecond: number };
type Body = { leftBytes: number; readonly onEnd: () => void };

export class SimulatedNode {
  holdings: Holdings = new Holdings();
  allocator: Allocator;
  /** Nodes reach each other if they are on the same side. */
  side = 0;
  granted = 0;
  refusals = 0;
  readonly phaseMs: number;
  readonly #limit: Limit;
  readonly #bodies: Body[] = [];
  #share: number | undefined;
  #tokens: number;
  #used = 0;
  /** Keys of batches that have not been reported as used yet. */
  #charged = 0;
  #isThrottled = false;

  constructor(limit: Limit, view: View, phaseMs: number) {
    this.#limit = limit;
    this.allocator = new Allocator(view);
    this.phaseMs = phaseMs;
    this.#tokens = this.#capacity();
  }

  /** Whether the request is admitted. The further keys of a batch of lookups are charged, also beyond the tokens that there are. */
  request(keys = 1): boolean {
    if (this.#tokens >= 1) {
      this.#take(1);
      this.#charge(keys - 1);
      return true;
    }
    this.#isThrottled = true;
    this.refusals += 1;
    return false;
  }

  transfer(bytes: number, onEnd: () => void): void {
    this.#bodies.push({ leftBytes: bytes, onEnd });
  }

  step(): void {
    this.#tokens = Math.min(this.#capacity(), this.#tokens + (this.#rate() * STEP_MS) / 1000);
    while (this.#tokens > 0) {
      const body = this.#bodies.shift();
      if (body === undefined) return;
      const bytes = Math.min(PIECE_BYTES, body.leftBytes);
      this.#take(bytes);
      body.leftBytes -= bytes;
      if (body.leftBytes > 0) this.#bodies.push(body);
      else body.onEnd();
    }
    this.#isThrottled ||= this.#bodies.length > 0;
  }

  sample(nowMs: number): void {
    this.#countRepaidCharges();
    const demand = { limitPerSecond: this.#limit.perSecond, used: this.#used, isThrottled: this.#isThrottled };
    this.holdings.record([{ kind: 'user', name: 'user alice', [this.#limit.resource]: demand }], nowMs);
    this.allocator.expire(nowMs);
    [this.#used, this.#isThrottled] = [0, false];
  }

  applyShares(nowMs: number): void {
    this.#share = this.holdings.shares(this.allocator.idleShare, nowMs)[0]?.[this.#limit.resource];
  }

  #take(tokens: number): void {
    this.#tokens -= tokens;
    this.#used += tokens;
    this.granted += tokens;
  }

  #charge(tokens: number): void {
    this.#tokens -= tokens;
    this.#charged += tokens;
    this.granted += tokens;
  }

  #countRepaidCharges(): void {
    const unpaid = Math.min(this.#charged, Math.ceil(Math.max(0, -this.#tokens)));
    this.#used += this.#charged - unpaid;
    this.#charged = unpaid;
    this.#isThrottled ||= unpaid > 0;
  }

  #rate(): number {
    return this.#limit.perSecond * (this.#share ?? this.allocator.idleShare);
  }

  #capacity(): number {
    const { resource, perSecond } = this.#limit;
    return Math.max(
      2 * this.#rate(),
      this.#share === undefined ? perSecond / 4 : 0,
      resource === 'requests' ? Math.min(2 * perSecond, 5) : 0,
    );
  }
}

/** Called at every step. */
export type Load = (nowMs: number) => void;

export class SimulatedCluster {
  readonly nodes: readonly SimulatedNode[];
  readonly limit: Limit;
  readonly random: () => number;
  /** Requests to other nodes. */
  messages = 0;
  #nowMs = 0;

  constructor(members: number, limit: Limit, random: () => number) {
    this.limit = limit;
    this.random = random;
    const ids = Array.from({ length: members }, (_, id) => id);
    const phaseMs = (): number => Math.floor((random() * STATUS_PERIOD_MS) / STEP_MS) * STEP_MS;
    this.nodes = ids.map((self) => new SimulatedNode(limit, { self, members, connected: ids.filter((id) => id !== self) }, phaseMs()));
  }

  node(id: number): SimulatedNode {
    const node = this.nodes[id];
    if (node === undefined) throw new Error(`There is no node ${id}`);
    return node;
  }

  /** The control plane of a node loses its memory. */
  restart(id: number): void {
    this.node(id).holdings = new Holdings();
    this.node(id).allocator = new Allocator(this.#view(id));
  }

  /** Returns the use of `nodes` in that time, as a fraction of the limit. */
  run(seconds: number, load: Load, nodes: readonly SimulatedNode[] = this.nodes): number {
    const granted = (): number => nodes.reduce((sum, node) => sum + node.granted, 0);
    const before = granted();
    for (const endMs = this.#nowMs + seconds * 1000; this.#nowMs < endMs; this.#nowMs += STEP_MS) {
      load(this.#nowMs);
      for (const [id, node] of this.nodes.entries()) {
        node.step();
        if ((this.#nowMs + node.phaseMs) % STATUS_PERIOD_MS === 0) node.allocator.see(this.#view(id));
        if ((this.#nowMs + node.phaseMs) % SAMPLE_PERIOD_MS === 0) this.#tick(id);
      }
    }
    return (granted() - before) / seconds / this.limit.perSecond;
  }

  #view(self: number): View {
    const { side } = this.node(self);
    const connected = [...this.nodes.keys()].filter((id) => id !== self && this.node(id).side === side);
    return { self, members: this.nodes.length, connected };
  }

  #tick(id: number): void {
    const node = this.node(id);
    node.sample(this.#nowMs);
    const claims = node.holdings.takeClaims(this.#nowMs);
    if (claims.length > 0) this.#report(id, claims);
    node.applyShares(this.#nowMs);
  }

  #report(id: number, claims: Report['claims']): void {
    const { allocator, holdings, side } = this.node(id);
    const elected = allocator.elect();
    if (elected === undefined) return;
    this.messages += elected === id ? 0 : 1;
    const receiver = this.node(elected);
    if (receiver.side !== side) return;
    const reply = receiver.allocator.answer({ node: id, claims }, this.#nowMs);
    if (reply !== undefined) holdings.accept(claims, reply.grants, this.#nowMs);
  }
}
