/** Which member is the allocator as one node sees it, and that node's accounts while it is the allocator itself. */
import { Account } from './account.ts';
import type { Reply, Report } from './messages.ts';

/** The members of the layout, and those among them to which `self` has a peer connection. */
export type View = { readonly self: number; readonly members: number; readonly connected: readonly number[] };

export class Allocator {
  readonly #accounts = new Map<string, Account>();
  #view: View;

  constructor(view: View) {
    this.#view = view;
  }

  get idleShare(): number {
    return 1 / this.#view.members;
  }

  see(view: View): void {
    this.#view = view;
  }

  expire(nowMs: number): void {
    for (const [limit, account] of this.#accounts) if (account.isAbandoned(nowMs)) this.#accounts.delete(limit);
  }

  /** Undefined without a majority of the members: each side of a partition would hand out the whole limit. */
  elect(): number | undefined {
    const { self, members, connected } = this.#view;
    if ((connected.length + 1) * 2 <= members) return undefined;
    return Math.min(self, ...connected);
  }

  /** Undefined if this node is not the allocator. */
  answer({ node, claims }: Report, nowMs: number): Reply | undefined {
    const { self, members } = this.#view;
    if (this.elect() !== self) return undefined;
    const grants = claims.map((claim) => {
      const account = this.#accounts.get(claim.limit) ?? new Account(nowMs);
      this.#accounts.set(claim.limit, account);
      return account.grant(claim, { node, members, nowMs });
    });
    return { grants };
  }
}
