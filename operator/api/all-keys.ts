/**
 * `allKeys`, which says that a rule or a link is meant for all keys.
 *
 * An absent or empty prefix cannot say that: it is also what a template leaves of an unset value, and what a merge patch leaves of a null.
 * The operator checks this instead of the API server, which cannot tell a restored resource from a new one.
 */
import { Type } from 'typebox';
import type { Problem } from '../../node/config/check.ts';

export const AllKeys = (description: string) => Type.Optional(Type.Boolean({ description }));

type Scope = { readonly prefix?: string | undefined; readonly allKeys?: boolean | undefined };

/** `path` is that of the object with both fields. `isLimited`: whether it covers fewer than all keys, or needs no `allKeys` otherwise. */
export function checkScope({ prefix, allKeys }: Scope, { path, isLimited }: { path: string; isLimited: boolean }): readonly Problem[] {
  if (allKeys === true) return prefix ? [{ path: `${path}.prefix`, value: prefix, expected: 'none, because allKeys is true' }] : [];
  return isLimited ? [] : [{ path: `${path}.prefix`, value: prefix, expected: 'a prefix, or allKeys: true in its place to mean all keys' }];
}
