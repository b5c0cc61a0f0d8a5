/**
 * A request for each IAM operation, and its resource according to the Service Authorization Reference. The action is the operation's name.
 * Nothing changes: the requests create what exists, and use what does not.
 */
import type { Case } from './s3-cases.ts';
import type { Request } from './signing.ts';

/** The name of the user, group, role and policy that exist. */
export const TAKEN = 'taken';
export const ANY_POLICY = JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' } });
export const ANY_TRUST = JSON.stringify({ Statement: { Effect: 'Deny', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' } });

/** By resource type: operations, each with the parameters that it needs besides the resource's name. */
const OPERATIONS = {
  user: `CreateUser GetUser UpdateUser DeleteUser CreateAccessKey ListAccessKeys UpdateAccessKey:AccessKeyId,Status DeleteAccessKey:AccessKeyId
    ListGroupsForUser ListMFADevices ListSSHPublicKeys ListSigningCertificates ListServiceSpecificCredentials GetLoginProfile DeleteLoginProfile
    ${policyOperations('User')} ${tagOperations('User')} ${rateLimitOperations('User')}`,
  group: `CreateGroup GetGroup UpdateGroup DeleteGroup AddUserToGroup:UserName RemoveUserFromGroup:UserName ${policyOperations('Group')}`,
  role: `CreateRole:AssumeRolePolicyDocument GetRole UpdateRole UpdateAssumeRolePolicy:PolicyDocument DeleteRole ListInstanceProfilesForRole
    ${policyOperations('Role')} ${tagOperations('Role')} ${rateLimitOperations('Role')}`,
  policy: `CreatePolicy:PolicyDocument GetPolicy DeletePolicy ListEntitiesForPolicy CreatePolicyVersion:PolicyDocument GetPolicyVersion:VersionId
    ListPolicyVersions SetDefaultPolicyVersion:VersionId DeletePolicyVersion:VersionId ${tagOperations('Policy')}`,
  'oidc-provider': `CreateOpenIDConnectProvider GetOpenIDConnectProvider DeleteOpenIDConnectProvider AddClientIDToOpenIDConnectProvider:ClientID
    RemoveClientIDFromOpenIDConnectProvider:ClientID UpdateOpenIDConnectProviderThumbprint:ThumbprintList.member.1
    ${tagOperations('OpenIDConnectProvider')}`,
  '*': `ListUsers ListGroups ListRoles ListPolicies ListOpenIDConnectProviders ListAccountAliases ListVirtualMFADevices GetAccountSummary
    GetAccountAuthorizationDetails:MaxItems ListNamespaceUsers`,
} as const;

function policyOperations(word: string): string {
  const inline = `Put${word}Policy:PolicyName,PolicyDocument Get${word}Policy:PolicyName List${word}Policies Delete${word}Policy:PolicyName`;
  return `${inline} Attach${word}Policy:PolicyArn Detach${word}Policy:PolicyArn ListAttached${word}Policies`;
}

function tagOperations(word: string): string {
  return `Tag${word}:Tags.member.1.Key,Tags.member.1.Value Untag${word}:TagKeys.member.1 List${word}Tags`;
}

function rateLimitOperations(word: string): string {
  return `Put${word}RateLimit:RequestsPerSecond Get${word}RateLimit Delete${word}RateLimit`;
}

const VALUES: Readonly<Record<string, string>> = {
  AccessKeyId: 'AKIAMISSINGMISSING22',
  AssumeRolePolicyDocument: ANY_TRUST,
  MaxItems: '1',
  PolicyArn: 'arn:aws:iam::aws:policy/AmazonS3FullAccess',
  PolicyDocument: ANY_POLICY,
  RequestsPerSecond: '1000000',
  Status: 'Active',
  'ThumbprintList.member.1': 'a'.repeat(40),
  VersionId: 'v1',
};

/** As a GET, which can be presigned too. */
export function queryRequest(Action: string, parameters: Readonly<Record<string, string>> = {}): Request {
  const isSts = /^(AssumeRole|GetSessionToken|GetCallerIdentity)/.test(Action);
  return { method: 'GET', service: isSts ? 'sts' : 'iam', query: { Action, Version: isSts ? '2011-06-15' : '2010-05-08', ...parameters } };
}

const iamCase = (name: string, resource: string, parameters: Readonly<Record<string, string>>): Case => ({
  name,
  request: queryRequest(name, parameters),
  permissions: [{ action: `iam:${name}`, resource }],
  errors: [404, 409],
});

/** `provider`: the name of the OpenID provider that exists. `accessKey`: of the user TAKEN. */
export function iamCases(account: string, provider: string, accessKey: string): readonly Case[] {
  const arn = (type: string, name: string): string => (type === '*' ? '*' : `arn:aws:iam::${account}:${type}/${name}`);
  const listed = Object.entries(OPERATIONS).flatMap(([type, operations]) =>
    operations.split(/\s+/).map((entry) => {
      const [name = '', more] = entry.split(':');
      const creates = /^Create(User|Group|Role|Policy|OpenIDConnectProvider)$/.test(name);
      const entity = creates ? (type === 'oidc-provider' ? provider : TAKEN) : 'missing';
      const names: Readonly<Record<string, object>> = {
        user: { UserName: entity },
        group: { GroupName: entity },
        role: { RoleName: entity },
        policy: creates ? { PolicyName: entity } : { PolicyArn: arn(type, entity) },
        'oidc-provider': creates ? { Url: `https://${entity}` } : { OpenIDConnectProviderArn: arn(type, entity) },
      };
      const others = (more?.split(',') ?? []).map((parameter) => [parameter, VALUES[parameter] ?? 'missing']);
      return iamCase(name, arn(type, entity), { ...names[type], ...Object.fromEntries(others) });
    }),
  );
  return [...listed, iamCase('GetAccessKeyLastUsed', arn('user', TAKEN), { AccessKeyId: accessKey })];
}
