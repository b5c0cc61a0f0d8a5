/** All operations on identities. Names and parameters come from these lists; their order does not matter. */
import type { Operation } from './operation.ts';
import { absent } from './operations/absent.ts';
import { accessKeys } from './operations/access-keys.ts';
import { accountSummary } from './operations/account-summary.ts';
import { attachedPolicies } from './operations/attached-policies.ts';
import { authorizationDetails } from './operations/authorization-details.ts';
import { callerIdentity } from './operations/caller-identity.ts';
import { groups } from './operations/groups.ts';
import { inlinePolicies } from './operations/inline-policies.ts';
import { listNamespaceUsers } from './operations/namespace-users.ts';
import { policies } from './operations/policies.ts';
import { policyVersions } from './operations/policy-versions.ts';
import { providers } from './operations/providers.ts';
import { rateLimits } from './operations/rate-limits.ts';
import { roles } from './operations/roles.ts';
import { sessions } from './operations/sessions.ts';
import { tags } from './operations/tags.ts';
import { users } from './operations/users.ts';

/** One of AWS's APIs. Requests name its version; its documents have the namespace. */
type Api = { readonly version: string; readonly namespace: string; readonly operations: readonly Operation[] };

export const iamOperations: readonly Operation[] = [
  ...users,
  ...accessKeys,
  ...groups,
  ...roles,
  ...inlinePolicies,
  ...policies,
  ...policyVersions,
  ...attachedPolicies,
  ...tags,
  ...providers,
  authorizationDetails,
  ...absent,
  listNamespaceUsers,
  ...rateLimits,
  accountSummary,
];

export const apis: readonly Api[] = [
  { version: '2010-05-08', namespace: 'https://iam.amazonaws.com/doc/2010-05-08/', operations: iamOperations },
  { version: '2011-06-15', namespace: 'https://sts.amazonaws.com/doc/2011-06-15/', operations: [callerIdentity, ...sessions] },
];
