/** The operations on roles themselves. */
import { rootArn } from '../../identity/arns.ts';
import { listEntities, type Role, withEntity, withoutEntity } from '../../identity/identities.ts';
import { findPrincipal, legacyFields } from '../../identity/people.ts';
import { readNewTrustPolicy } from '../../policy/federated-trust.ts';
import { parseName } from '../../policy/principals.ts';
import { formatTimestamp } from '../../text/time.ts';
import { roleContent, tagsContent } from '../contents.ts';
import { lengthOf, readDocument } from '../documents.ts';
import { IamError, limitExceeded } from '../errors.ts';
import { findRole, requireFree, requireNoPolicies } from '../find.ts';
import { type Context, operation } from '../operation.ts';
import { pageFrom, pageParameters } from '../pages.ts';
import {
  demanded,
  description,
  document,
  numberFrom,
  optional,
  path,
  pathPrefix,
  required,
  roleName,
  tags,
  withDefault,
} from '../parameters.ts';
import { QUOTAS } from '../quotas.ts';

/** Of a trust policy. */
const MAX_BYTES = QUOTAS.AssumeRolePolicySizeQuota;
const HOUR = 3600;

export const roles = [
  operation({
    name: 'CreateRole',
    subject: 'role',
    parameters: {
      RoleName: required(roleName),
      Path: withDefault(path, '/'),
      AssumeRolePolicyDocument: required(document),
      Description: withDefault(description, ''),
      MaxSessionDuration: numberFrom(HOUR, 12 * HOUR, HOUR),
      Tags: tags,
    },
    run: (input, context) => {
      const { identities, nowMs, fresh } = context;
      const trust = readTrust(input.AssumeRolePolicyDocument, context);
      requireFree(identities, 'roles', input.RoleName);
      const entity = { id: `AROA${fresh.letters}`, name: input.RoleName, path: input.Path, createdMs: nowMs };
      const { Tags, Description, MaxSessionDuration } = input;
      const role: Role = {
        ...entity,
        inline: [],
        attached: [],
        tags: Tags,
        description: Description,
        ...trust,
        ...legacyFields(),
        sessionSeconds: MaxSessionDuration,
      };
      return {
        identities: withEntity(identities, 'roles', role),
        result: { Role: { ...roleContent(context, role), ...tagsContent(Tags), RoleLastUsed: {} } },
      };
    },
  }),
  operation({
    name: 'GetRole',
    subject: 'role',
    showsUse: true,
    parameters: { RoleName: demanded(roleName) },
    run: ({ RoleName }, context) => {
      const { identities, uses } = context;
      const role = findRole(identities, RoleName);
      const use = uses.get(role.id);
      const RoleLastUsed = use === undefined ? {} : { LastUsedDate: formatTimestamp(use.atSeconds * 1000), Region: use.region };
      return { result: { Role: { ...roleContent(context, role), ...tagsContent(role.tags), RoleLastUsed } } };
    },
  }),
  operation({
    name: 'ListRoles',
    subject: 'list',
    parameters: { PathPrefix: withDefault(pathPrefix, '/'), ...pageParameters },
    run: ({ PathPrefix, ...page }, context) => {
      const { identities } = context;
      const found = (from: string) => listEntities(identities, 'roles', { from, pathPrefix: PathPrefix });
      const { members, end } = pageFrom(found, page, { nameOf: (role) => role.name, show: (role) => roleContent(context, role) });
      return { result: { Roles: members, ...end } };
    },
  }),
  operation({
    name: 'UpdateRole',
    subject: 'role',
    parameters: { RoleName: required(roleName), Description: optional(description), MaxSessionDuration: numberFrom(HOUR, 12 * HOUR, 0) },
    run: ({ RoleName, Description, MaxSessionDuration }, { identities }) => {
      const role = findRole(identities, RoleName);
      const changed = { description: Description ?? role.description, sessionSeconds: MaxSessionDuration || role.sessionSeconds };
      return { identities: withEntity(identities, 'roles', { ...role, ...changed }), result: {} };
    },
  }),
  operation({
    name: 'UpdateAssumeRolePolicy',
    subject: 'role',
    parameters: { RoleName: required(roleName), PolicyDocument: required(document) },
    run: ({ RoleName, PolicyDocument }, context) => {
      const { identities } = context;
      const role = findRole(identities, RoleName);
      return { identities: withEntity(identities, 'roles', { ...role, ...readTrust(PolicyDocument, context) }) };
    },
  }),
  operation({
    name: 'DeleteRole',
    subject: 'role',
    parameters: { RoleName: demanded(roleName) },
    run: ({ RoleName }, { identities }) => {
      const role = findRole(identities, RoleName);
      requireNoPolicies(role);
      return { identities: withoutEntity(identities, 'roles', role) };
    },
  }),
];

/** An unknown principal is rejected: a later entity of that name could assume the role, and a mistyped Deny would deny nothing. */
function readTrust(trust: string, context: Context): Pick<Role, 'trust' | 'trustBindings'> {
  const { account } = context;
  const statements = readDocument(() => readNewTrustPolicy(trust));
  if (lengthOf([trust]) > MAX_BYTES) throw limitExceeded('ACLSizePerRole', MAX_BYTES);
  const principals = statements.flatMap(({ names }) => names.filter(({ kind }) => kind === 'AWS').map(({ name }) => name));
  const bindings = principals
    .filter((principal) => !['*', account, rootArn(account)].includes(principal))
    .map((principal) => {
      const name = parseName(principal, account);
      const person = name === undefined ? undefined : findPrincipal(context, name);
      if (person !== undefined) return [principal, person.id] as const;
      const detail = `Expected "*", "${rootArn(account)}", or the ARN (with its path) of an existing user, role or role session.`;
      throw new IamError('MalformedPolicyDocument', `Invalid principal in policy: "AWS":"${principal}"`, detail);
    });
  return { trust, trustBindings: Object.fromEntries(bindings) };
}
