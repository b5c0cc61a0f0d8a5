/** Decides the next step of a creation that makes several writes (protocol.md, "Creating a bucket"). Pure. */
import type { Claim } from './claims.ts';

/** From this cluster version on, every node reads the claim on a name before it creates a bucket. */
export const CLAIMS_VERSION = 7;
/** How long the writes of a request may still arrive. For so long, its claim keeps others from creating the bucket. */
export const LEASE_MS = 60_000;

export type Claimant = Pick<Claim, 'creator' | 'request'>;
/** Undefined where nothing is recorded. */
export type Ownership = { readonly creator: string | undefined; readonly namespace: string | undefined };

/** The claim must have been read before the bucket. */
export type Observation = {
  readonly claim: Claim | undefined;
  /** Undefined if the name is free. */
  readonly bucket: Ownership | undefined;
  readonly clusterVersion: number;
  readonly nowMs: number;
};

export type Step =
  /** Store this claim, and observe again. */
  | { readonly kind: 'claim'; readonly claim: Claim }
  /** `resume`: an earlier attempt has created the bucket. `taken`: none has. `withdraw`: the same, and the claim is of no more use. */
  | { readonly kind: 'create' | 'resume' | 'wait' | 'taken' | 'withdraw' };

export function nextStep(claimant: Claimant, { claim, bucket, clusterVersion, nowMs }: Observation): Step {
  const store = (isConfirmed: boolean): Step => ({ kind: 'claim', claim: { ...claimant, isConfirmed, renewedMs: nowMs } });
  if (claim?.creator !== claimant.creator || claim.request !== claimant.request) {
    if (bucket !== undefined) return { kind: 'taken' };
    return excludes(claim, claimant.creator, nowMs) ? { kind: 'wait' } : store(false);
  }
  const isExpiring = ageMs(claim, nowMs) > LEASE_MS / 2;
  if (bucket === undefined) {
    const isConfirmed = claim.isConfirmed || clusterVersion >= CLAIMS_VERSION;
    return isExpiring || isConfirmed !== claim.isConfirmed ? store(isConfirmed) : { kind: 'create' };
  }
  if (bucket.namespace !== undefined || (bucket.creator ?? claimant.creator) !== claimant.creator) return { kind: 'withdraw' };
  // The claim stays, because a concurrent attempt may be about to record the creator.
  if (bucket.creator === undefined && !claim.isConfirmed) return { kind: 'taken' };
  return isExpiring ? store(claim.isConfirmed) : { kind: 'resume' };
}

/** Whether the claim keeps this creator from using the name. */
export function excludes(claim: Claim | undefined, creator: string, nowMs: number): boolean {
  return claim !== undefined && claim.creator !== creator && ageMs(claim, nowMs) < LEASE_MS;
}

/** A claim from a clock that was far ahead must expire too. */
function ageMs({ renewedMs }: Claim, nowMs: number): number {
  return Math.abs(nowMs - renewedMs);
}
