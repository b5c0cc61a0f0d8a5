/** IAM's quotas, under the names that GetAccountSummary has for them. Sizes are in bytes without white space. */
export const QUOTAS = {
  AccessKeysPerUserQuota: 2,
  AssumeRolePolicySizeQuota: 2048,
  /** AWS has 10, and raises it to 20 on request. */
  AttachedPoliciesPerGroupQuota: 20,
  AttachedPoliciesPerRoleQuota: 20,
  AttachedPoliciesPerUserQuota: 20,
  GroupPolicySizeQuota: 5120,
  GroupsPerUserQuota: 10,
  PolicySizeQuota: 6144,
  RolePolicySizeQuota: 10_240,
  UserPolicySizeQuota: 2048,
  VersionsPerPolicyQuota: 5,
} as const;
