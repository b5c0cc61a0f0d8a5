/** The actions of IAM and STS, for code that cannot import their operations. A test compares the two. */

const IAM = `AddClientIDToOpenIDConnectProvider AddUserToGroup AttachGroupPolicy AttachRolePolicy AttachUserPolicy CreateAccessKey
  CreateGroup CreateOpenIDConnectProvider CreatePolicy CreatePolicyVersion CreateRole CreateUser DeleteAccessKey DeleteGroup
  DeleteGroupPolicy DeleteLoginProfile DeleteOpenIDConnectProvider DeletePolicy DeletePolicyVersion DeleteRole DeleteRolePolicy
  DeleteRoleRateLimit DeleteUser DeleteUserPolicy DeleteUserRateLimit DetachGroupPolicy DetachRolePolicy DetachUserPolicy
  GetAccessKeyLastUsed GetAccountAuthorizationDetails GetAccountSummary GetGroup GetGroupPolicy GetLoginProfile GetOpenIDConnectProvider
  GetPolicy GetPolicyVersion GetRole GetRolePolicy GetRoleRateLimit GetUser GetUserPolicy GetUserRateLimit ListAccessKeys ListAccountAliases
  ListAttachedGroupPolicies ListAttachedRolePolicies ListAttachedUserPolicies ListEntitiesForPolicy ListGroupPolicies ListGroups
  ListGroupsForUser ListInstanceProfilesForRole ListMFADevices ListNamespaceUsers ListOpenIDConnectProviderTags ListOpenIDConnectProviders
  ListPolicies ListPolicyTags ListPolicyVersions ListRolePolicies ListRoleTags ListRoles ListSSHPublicKeys ListServiceSpecificCredentials
  ListSigningCertificates ListUserPolicies ListUserTags ListUsers ListVirtualMFADevices PutGroupPolicy PutRolePolicy PutRoleRateLimit
  PutUserPolicy PutUserRateLimit RemoveClientIDFromOpenIDConnectProvider RemoveUserFromGroup SetDefaultPolicyVersion SimulatePrincipalPolicy
  TagOpenIDConnectProvider TagPolicy TagRole TagUser UntagOpenIDConnectProvider UntagPolicy UntagRole UntagUser UpdateAccessKey
  UpdateAssumeRolePolicy UpdateGroup UpdateOpenIDConnectProviderThumbprint UpdateRole UpdateUser`;
const STS = 'AssumeRole AssumeRoleWithWebIdentity GetCallerIdentity GetSessionToken';

export const IDENTITY_ACTION_NAMES: readonly string[] = Object.entries({ iam: IAM, sts: STS }).flatMap(([service, names]) =>
  names.split(/\s+/).map((name) => `${service}:${name}`),
);
