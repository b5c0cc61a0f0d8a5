/** An extension of IAM for the operator: the users of Kubernetes namespaces, without a request for each of them. */

import { listEntities, type User } from '../../identity/identities.ts';
import { isGranted, namespaceOf } from '../../identity/namespace-users.ts';
import { LOCKOUT_POLICY } from '../../names/namespace-protocol.ts';
import { operation } from '../operation.ts';
import { pageFrom, pageParameters } from '../pages.ts';
import { anyName, optional } from '../parameters.ts';

export const listNamespaceUsers = operation({
  name: 'ListNamespaceUsers',
  showsKeys: true,
  subject: 'list',
  parameters: { BucketName: optional(anyName), ...pageParameters },
  run: ({ BucketName, ...page }, { identities }) => {
    const { members, end } = pageFrom<User>((from) => listEntities(identities, 'users', { from }), page, {
      nameOf: ({ name }) => name,
      isWanted: (user) => namespaceOf(user) !== undefined && (BucketName === undefined || isGranted(user, BucketName)),
      show: (user) => ({
        UserName: user.name,
        Namespace: namespaceOf(user),
        IsLockedOut: user.inline.some(({ name }) => name === LOCKOUT_POLICY),
        HasActiveKeys: user.keys.some(({ isActive }) => isActive),
      }),
    });
    return { result: { Users: members, ...end } };
  },
});
