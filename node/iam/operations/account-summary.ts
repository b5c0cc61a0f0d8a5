/** GetAccountSummary: how many entities the account has, and IAM's quotas. The number of entities has none. */
import { operation } from '../operation.ts';
import { QUOTAS } from '../quotas.ts';

/** The root user always has access keys. Everything else here does not exist. */
const CONSTANTS = {
  AccountAccessKeysPresent: 1,
  AccountMFAEnabled: 0,
  AccountPasswordPresent: 0,
  AccountSigningCertificatesPresent: 0,
  InstanceProfiles: 0,
  MFADevices: 0,
  MFADevicesInUse: 0,
  ServerCertificates: 0,
} as const;

export const accountSummary = operation({
  name: 'GetAccountSummary',
  subject: 'list',
  parameters: {},
  run: (_input, { identities: { users, groups, roles, policies, providers } }) => {
    const entities = { Users: users, Groups: groups, Roles: roles, Policies: policies, Providers: providers };
    const counts = Object.entries(entities).map(([key, { byId }]) => ({ key, value: byId.size }));
    const others = Object.entries({ ...QUOTAS, ...CONSTANTS }).map(([key, value]) => ({ key, value }));
    return { result: { SummaryMap: { entry: [...counts, ...others] } } };
  },
});
