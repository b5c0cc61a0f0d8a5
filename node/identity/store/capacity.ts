/** Every node keeps the identities in memory, so their total size is limited. The limit never blocks the withdrawal of permissions. */
import type { AccessKey, Difference, Entity, PolicyText, Tag } from '../identities.ts';

/** Of the JSON of all entities. */
export const DEFAULT_LIMIT_BYTES = 128 << 20;
/** The share of the limit by which changes that may restrict can exceed it. */
const RESERVE = 0.25;
/** Enough for the status or the expiration of a key, a membership or an attachment. Quotas bound how many of these an entity has. */
const SMALL_GROWTH_BYTES = 64;

/** The identities have reached their size limit. */
export class IdentitiesFullError extends Error {
  constructor(bytes: number, limitBytes: number) {
    super(`The identities would take ${bytes} bytes, and the limit is ${limitBytes}. Changes that remove or restrict still succeed.`);
  }
}

type AnyEntity = Entity & {
  readonly keys?: readonly AccessKey[];
  readonly tags?: readonly Tag[];
  readonly inline?: readonly (PolicyText & { readonly name: string })[];
  readonly versions?: readonly PolicyText[];
};

export function sizeOf(value: unknown): number {
  return value === undefined ? 0 : JSON.stringify(value).length;
}

/** Whether a difference adds something that cannot withdraw a permission. A new group can: it may get a Deny for its members. */
export function isAddition({ kind, ...entities }: Difference): boolean {
  const { before, after }: { readonly before: AnyEntity | undefined; readonly after: AnyEntity | undefined } = entities;
  if (after === undefined) return false;
  if (before === undefined) return kind === 'policies' ? after.versions?.some(denies) !== true : kind !== 'groups';
  const isNewGrant = (policy: PolicyText & { readonly name: string }): boolean =>
    !denies(policy) && before.inline?.some(({ name }) => name === policy.name) !== true;
  const hasMoreKeys = (after.keys?.length ?? 0) > (before.keys?.length ?? 0);
  return hasMoreKeys || sizeOf(after.tags) > sizeOf(before.tags) || after.inline?.some(isNewGrant) === true;
}

function denies({ document }: PolicyText): boolean {
  return /"Effect"\s*:\s*"Deny"/.test(document);
}

export const isSmall = ({ before, after }: Difference): boolean => sizeOf(after) - sizeOf(before) <= SMALL_GROWTH_BYTES;

/** Throws IdentitiesFullError. `bytes`: the total after these differences. */
export function requireCapacity(differences: readonly Difference[], bytes: number, limitBytes: number): void {
  if (bytes <= limitBytes) return;
  const hasReserve = bytes <= limitBytes * (1 + RESERVE);
  if (differences.some(isAddition) || !(hasReserve || differences.every(isSmall))) throw new IdentitiesFullError(bytes, limitBytes);
}
