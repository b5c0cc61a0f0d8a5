/** The requests by which the access of a cluster is observed, and the steps of a plan are applied. */
import { type IamParameters, listMembers, parseResponse } from '../../../node/client/aws-client.ts';
import { principalLimitsIn } from '../../../node/client/rate-limits.ts';
import { KEEP_DELETED_PRINCIPALS, NAMESPACE_TAG, RESOURCE_POLICY_PREFIX } from '../../../node/names/namespace-protocol.ts';
import type { XmlElement } from '../../../node/xml/reader.ts';
import { unless } from '../../kube/errors.ts';
import { hasCode, type StorageClient } from '../storage-client.ts';
import type { Identities, Step, StoredUser } from './state.ts';

/** Takes a request for every few hundred users. `accessKey` is that of `storage`. */
export async function readIdentities(storage: StorageClient, accessKey: string): Promise<Identities> {
  const [account = ''] = parseResponse(await storage.iam('GetUser')).texts('UserId');
  const filter = { 'Filter.member.1': 'User', 'Filter.member.2': 'Role' };
  const users = new Map<string, StoredUser>();
  const roles = new Map<string, Pick<StoredUser, 'rateLimits'>>();
  const principals = new Set([accessKey]);
  for (const entity of await listMembers(storage.iam, 'GetAccountAuthorizationDetails', filter)) {
    const name = entity.text('UserName');
    const arn = entity.text('Arn') ?? '';
    principals.add(arn);
    principals.add(entity.text('UserId') ?? entity.text('RoleId') ?? '');
    if (name === undefined) roles.set(entity.text('RoleName') ?? '', { rateLimits: principalLimitsIn(entity) });
    else users.set(name, readUser(entity, arn));
  }
  for (const name of roles.keys()) principals.add(`role/${name}`);
  return { account, users, roles, principals };
}

function readUser(user: XmlElement, arn: string): StoredUser {
  const list = (name: string, key: string, value: string): (readonly [string, string])[] =>
    user.all(name).flatMap(({ children }) => children.map((member) => [member.text(key) ?? '', member.text(value) ?? ''] as const));
  const policies = list('UserPolicyList', 'PolicyName', 'PolicyDocument').filter(([name]) => name.startsWith(RESOURCE_POLICY_PREFIX));
  return {
    arn,
    // It is a tag, because the user name may be truncated.
    namespace: new Map(list('Tags', 'Key', 'Value')).get(NAMESPACE_TAG),
    policies: new Map(policies.map(([name, document]) => [name, decodeURIComponent(document)])),
    keys: list('AccessKeyMetadata', 'AccessKeyId', 'Status').map(([id, status]) => ({ id, isActive: status === 'Active' })),
    rateLimits: principalLimitsIn(user),
  };
}

export async function applyStep(storage: StorageClient, step: Step): Promise<unknown> {
  const UserName = step.name;
  const change = (action: string, more: IamParameters = {}): Promise<unknown> => changeUser(storage, action, { UserName, ...more });
  switch (step.kind) {
    case 'bucketPolicy':
      if (step.document === '') return await storage.s3({ method: 'DELETE', path: `/${step.name}`, query: 'policy' });
      return await storage.s3({
        method: 'PUT',
        path: `/${step.name}`,
        query: `policy&${KEEP_DELETED_PRINCIPALS}=true`,
        body: step.document,
      });
    case 'userPolicy':
      if (step.document === '') return await change('DeleteUserPolicy', { PolicyName: step.policyName });
      return await change('PutUserPolicy', { PolicyName: step.policyName, PolicyDocument: step.document });
    case 'createUser':
      return await change('CreateUser', { 'Tags.member.1.Key': NAMESPACE_TAG, 'Tags.member.1.Value': step.namespace });
    case 'deleteUser':
      for (const [list, removal, parameter] of DEPENDENTS)
        for (const member of await listMembers(storage.iam, list, { UserName }))
          await change(removal, { [parameter]: member.text(parameter) ?? member.ownText() });
      return await change('DeleteUser');
    case 'deleteKeys':
      for (const AccessKeyId of step.keys) await change('DeleteAccessKey', { AccessKeyId });
      break;
    case 'deactivateKeys':
      for (const AccessKeyId of step.keys) await change('UpdateAccessKey', { AccessKeyId, Status: 'Inactive' });
  }
  return undefined;
}

const DEPENDENTS = [
  ['ListGroupsForUser', 'RemoveUserFromGroup', 'GroupName'],
  ['ListAttachedUserPolicies', 'DetachUserPolicy', 'PolicyArn'],
  ['ListUserPolicies', 'DeleteUserPolicy', 'PolicyName'],
] as const;

/** What is gone already needs no change. */
export function changeUser({ iam }: StorageClient, action: string, parameters: IamParameters): Promise<unknown> {
  return unless([hasCode('NoSuchEntity')], iam(action, parameters));
}
