/** The operations on roles themselves. */
import { listEntities, type Role, withEntity, withoutEntity } from '../../identity/identities.ts';
import { readTrustPolicy } from '../../policy/trust-policy.ts';
import { roleContent, tagsContent, time } from '../contents.ts';
import { lengthOf, readDocument } from '../documents.ts';
import { limitExceeded } from '../errors.ts';
import { findRole, requireFree, requireNoPolicies } from '../find.ts';
import { operation } from '../operation.ts';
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

/** Of a trust policy. */
const MOST_BYTES = 2048;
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
    run: (input, { identities, account, nowMs, fresh }) => {
      const trust = readTrust(input.AssumeRolePolicyDocument);
      requireFree(identities, 'roles', input.RoleName);
      const entity = { id: `AROA${fresh.letters}`, name: input.RoleName, path: input.Path, createdMs: nowMs };
      const { Tags, Description, MaxSessionDuration } = input;
      const role: Role = {
        ...entity,
        inline: [],
        attached: [],
        tags: Tags,
        description: Description,
        trust,
        sessionSeconds: MaxSessionDuration,
      };
      return {
        identities: withEntity(identities, 'roles', role),
        result: { Role: { ...roleContent(account, role), ...tagsContent(Tags), RoleLastUsed: {} } },
      };
    },
  }),
  operation({
    name: 'GetRole',
    subject: 'role',
    showsUse: true,
    parameters: { RoleName: demanded(roleName) },
    run: ({ RoleName }, { identities, account, uses }) => {
      const role = findRole(identities, RoleName);
      const use = uses.get(role.id);
      const RoleLastUsed = use === undefined ? {} : { LastUsedDate: time(use.atSeconds * 1000), Region: use.region };
      return { result: { Role: { ...roleContent(account, role), ...tagsContent(role.tags), RoleLastUsed } } };
    },
  }),
  operation({
    name: 'ListRoles',
    subject: 'list',
    parameters: { PathPrefix: withDefault(pathPrefix, '/'), ...pageParameters },
    run: ({ PathPrefix, ...page }, { identities, account }) => {
      const found = (from: string) => listEntities(identities, 'roles', { from, pathPrefix: PathPrefix });
      const { members, end } = pageFrom(found, page, { nameOf: (role) => role.name, show: (role) => roleContent(account, role) });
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
    run: ({ RoleName, PolicyDocument }, { identities }) => {
      const role = findRole(identities, RoleName);
      return { identities: withEntity(identities, 'roles', { ...role, trust: readTrust(PolicyDocument) }) };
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

function readTrust(text: string): string {
  readDocument(() => readTrustPolicy(text));
  if (lengthOf([text]) > MOST_BYTES) throw limitExceeded('ACLSizePerRole', MOST_BYTES);
  return text;
}
