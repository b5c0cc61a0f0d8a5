/**
 * What a node and the allocator exchange (rate-limits.md). Rates are fractions of their limit, and amounts are seconds of it, so one rule
 * serves requests and bytes, and a changed limit needs no message.
 */
import { Type } from 'typebox';

export const SHARES_ROUTE = '/rate-shares';
/** A node with more limits in use reports them in turns. */
export const MAX_CLAIMS = 2_000;
export const MAX_REPORT_BYTES: number = MAX_CLAIMS * 512;

export type Grant = {
  readonly share: number;
  /** Applies while the allocator does not answer: `share` without the part that was granted only because it goes unused. */
  readonly fallbackShare: number;
  /** Nodes return it, so that the next allocator continues from it. */
  readonly balanceSeconds: number;
};

/** The use of one limit on one node since its last report. */
export type Claim = {
  readonly limit: string;
  readonly usedSeconds: number;
  readonly elapsedSeconds: number;
  readonly isThrottled: boolean;
  /** Absent while the node has the idle share. */
  readonly held?: Grant | undefined;
};

export type Report = {
  readonly node: number;
  readonly claims: readonly Claim[];
};

const Amount = Type.Number({ minimum: 0 });
const GrantSchema = Type.Object({ share: Amount, fallbackShare: Amount, balanceSeconds: Type.Number() });
const ClaimSchema = Type.Object({
  limit: Type.String(),
  usedSeconds: Amount,
  elapsedSeconds: Type.Number({ exclusiveMinimum: 0 }),
  isThrottled: Type.Boolean(),
  held: Type.Optional(GrantSchema),
});

export const ReportSchema: Type.TUnsafe<Report> = Type.Unsafe<Report>(
  Type.Object({ node: Type.Integer(), claims: Type.Array(ClaimSchema) }),
);

/** One grant for each claim, in their order. */
export type Reply = { readonly grants: readonly Grant[] };

export const ReplySchema: Type.TUnsafe<Reply> = Type.Unsafe<Reply>(Type.Object({ grants: Type.Array(GrantSchema) }));
