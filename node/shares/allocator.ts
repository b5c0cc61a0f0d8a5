/** Which member is the allocator as one node sees it, and that node's accounts while it is the allocator itself. */
import { Account } from './account.ts';
import type { Reply, Report } from './messages.ts';

/** An upgrade shows as a lost peer connection. This covers one that was too quick to be seen. */
const UNSUPPORTED_MS = 30_000;

/** The members of the layout, and those among them to which `self` has a peer connection. */
export type View = { readonly self: number; readonly members: number; readonly connected: readonly number[] };

export class Allocator {
  readonly #accounts = new Map<string, Account>();
  /** The members that lack the route, each with the time of its 404. */
  readonly #unsupported = new Map<number, number>();
  #view: View;

  constructor(view: View) {
    this.#view = view;
  }

  get idleShare(): number {
    return 1 / this.#view.members;
  }

  get unsupported(): number[] {
    return [...this.#unsupported.keys()];
  }

  see(view: View): void {
    this.#view = view;
    for (const node of this.#unsupported.keys()) if (!view.connected.includes(node)) this.#unsupported.delete(node);
  }

  noteUnsupported(node: number, nowMs: number): void {
    this.#unsupported.set(node, nowMs);
  }

  expire(nowMs: number): void {
    for (const [node, notedMs] of this.#unsupported) if (nowMs - notedMs > UNSUPPORTED_MS) this.#unsupported.delete(node);
    for (const [limit, account] of this.#accounts) if (account.isAbandoned(nowMs)) this.#accounts.delete(limit);
  }

  /** Undefined without a majority of the members: each side of a partition would hand out the whole limit. */
  elect(unsupported: readonly number[] = this.unsupported): number | undefined {
    const { self, members, connected } = this.#view;
    if ((connected.length + 1) * 2 <= members) return undefined;
    const skipped = new Set(unsupported);
    return connected.reduce((lowest, node) => (node < lowest && !skipped.has(node) ? node : lowest), self);
  }

  /** Undefined if this node is not the allocator. */
  answer({ node, unsupported, claims }: Report, nowMs: number): Reply | undefined {
    const { self, members } = this.#view;
    if (this.elect(unsupported) !== self) return undefined;
    const grants = claims.map((claim) => {
      const account = this.#accounts.get(claim.limit) ?? new Account(nowMs);
      this.#accounts.set(claim.limit, account);
      return account.grant(claim, { node, members, nowMs });
    });
    return { grants };
  }
}
