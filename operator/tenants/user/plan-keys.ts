/**
 * Plans the rotation of a user's access keys: which to keep, which to revoke, and whether to create one. Pure.
 *
 * A user has at most two. The operator may be killed between any two steps: the plan depends only on the keys in the cluster, the key in
 * the Secret, and the last key in the status.
 */

export type KeysSeen = {
  /** Access keys that the cluster knows. */
  readonly known: readonly string[];
  /** Those of them that are inactive, and so get no grace period. */
  readonly inactive?: readonly string[];
  /** The access key in the Secret, if the Secret is as it was written, and what `keys.rotation` was then. */
  readonly held: { readonly accessKeyId: string; readonly rotation: string } | undefined;
  /** From the status. */
  readonly last: string | undefined;
  readonly old: OldKey | undefined;
  readonly rotation: string;
  readonly gracePeriodMs: number;
  readonly nowMs: number;
};

export type OldKey = { readonly accessKeyId: string; readonly untilMs: number };

export type KeysPlan = {
  /** Revoked immediately. */
  readonly remove: readonly string[];
  readonly isNewWanted: boolean;
  /** The previous key, valid until the end of its grace period. */
  readonly old: OldKey | undefined;
  /** A rotation was requested, and waits for the previous key's grace period to end. */
  readonly isWaiting: boolean;
};

export function planKeys(seen: KeysSeen): KeysPlan {
  const { known, nowMs } = seen;
  const held = seen.held !== undefined && known.includes(seen.held.accessKeyId) ? seen.held : undefined;
  const others = known.filter((key) => key !== held?.accessKeyId && seen.inactive?.includes(key) !== true);
  // A resource that was recreated over drives that have the user has no status yet.
  const last = seen.last ?? others.at(-1);
  const isOther = (key: string | undefined): key is string => key !== undefined && others.includes(key);
  const ending = isOther(seen.old?.accessKeyId) && (seen.old?.untilMs ?? 0) > nowMs ? seen.old : undefined;
  // It was in the Secret until just now, or the Secret was lost.
  const replaced = isOther(last) && last !== seen.old?.accessKeyId ? { accessKeyId: last, untilMs: nowMs + seen.gracePeriodMs } : undefined;
  const isRotated = held !== undefined && held.rotation !== seen.rotation;
  // There is room for one old key. Pods may have taken the newer one a moment ago.
  const old = [replaced ?? ending].find((key) => key !== undefined && key.untilMs > nowMs);
  const stays = [held?.accessKeyId, old?.accessKeyId];
  return {
    remove: known.filter((key) => !stays.includes(key)),
    old,
    // The status has to name the keys first, or they would be forgotten too early. Its change brings the next pass.
    isNewWanted: held === undefined || (isRotated && old === undefined && seen.last === held.accessKeyId),
    isWaiting: isRotated && old !== undefined,
  };
}
