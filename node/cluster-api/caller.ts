/** What the operations of the cluster API work with: the node's services, and the authenticated caller. */
import { evaluate } from '../engine/access.ts';
import type { AccessTerms, ContextEntries } from '../engine/addon.ts';
import type { Primitives } from '../engine/primitives.ts';
import type { IamService } from '../iam/calls.ts';
import { IamError } from '../iam/errors.ts';
import type { Caller } from '../iam/operation.ts';
import type { ClusterStatus } from './contract.ts';

export type ClusterService = Pick<IamService, 'identities' | 'account'> & {
  readonly primitives: Primitives;
  readonly clusterStatus: () => Promise<ClusterStatus>;
};

/** A principal, with its policies and the condition keys of the request. */
export type Principal = { readonly caller: Caller; readonly terms: AccessTerms; readonly isSession: boolean };

/** Throws AccessDenied. */
export function requirePermission({ terms }: Principal, action: string, resource: string, contextEntries: ContextEntries = []): void {
  const [decision] = evaluate(terms, [{ action, resource, contextEntries }]);
  if (decision?.outcome === 'allow') return;
  throw new IamError(
    'AccessDenied',
    `User: ${terms.arn} is not authorized to perform: ${action} on resource: ${resource} ${decision?.reason}`,
  );
}
