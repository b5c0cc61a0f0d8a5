/** Empty lists for the features of AWS users and roles that are not implemented. Tools like Terraform read them before a deletion. */
import { IamError } from '../errors.ts';
import { findRole, userOrCaller } from '../find.ts';
import { type Operation, operation } from '../operation.ts';
import { pageParameters } from '../pages.ts';
import { anyName, demanded, oneOf, optional, required, roleName } from '../parameters.ts';

const end = { IsTruncated: false } as const;

/** By the operation: what its reply calls the list. */
const LISTS = {
  ListMFADevices: 'MFADevices',
  ListSSHPublicKeys: 'SSHPublicKeys',
  ListSigningCertificates: 'Certificates',
  ListServiceSpecificCredentials: 'ServiceSpecificCredentials',
} as const;

/** Console passwords; there is no console. */
const LOGIN_PROFILES = ['GetLoginProfile', 'DeleteLoginProfile'] as const;

export const absent: readonly Operation[] = [
  ...Object.entries(LISTS).map(([name, list]) =>
    operation({
      name,
      subject: 'user',
      parameters: { UserName: optional(anyName), ...pageParameters },
      run: ({ UserName }, context) => {
        userOrCaller(context, UserName);
        return { result: { [list]: {}, ...end } };
      },
    }),
  ),
  ...LOGIN_PROFILES.map((name) =>
    operation({
      name,
      subject: 'user',
      parameters: { UserName: required(anyName) },
      run: ({ UserName }, context) => {
        const user = userOrCaller(context, UserName);
        throw new IamError('NoSuchEntity', `Login Profile for User ${user.name} cannot be found.`);
      },
    }),
  ),
  operation({
    name: 'ListInstanceProfilesForRole',
    subject: 'role',
    parameters: { RoleName: demanded(roleName), ...pageParameters },
    run: ({ RoleName }, { identities }) => {
      findRole(identities, RoleName);
      return { result: { InstanceProfiles: {}, ...end } };
    },
  }),
  operation({
    name: 'ListAccountAliases',
    subject: 'list',
    parameters: pageParameters,
    run: () => ({ result: { AccountAliases: {}, ...end } }),
  }),
  operation({
    name: 'ListVirtualMFADevices',
    subject: 'list',
    parameters: { AssignmentStatus: optional(oneOf('Assigned', 'Unassigned', 'Any')), ...pageParameters },
    run: () => ({ result: { VirtualMFADevices: {}, ...end } }),
  }),
];
