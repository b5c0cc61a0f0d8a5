/** The operations on users themselves. */
import { rootArn } from '../../identity/arns.ts';
import { listEntities, type User, withEntity, withoutEntity } from '../../identity/identities.ts';
import { legacyFields } from '../../identity/people.ts';
import { withSessionsEnded } from '../../identity/role-sessions.ts';
import { tagsContent, userContent } from '../contents.ts';
import { IamError } from '../errors.ts';
import { findUser, requireFree, requireNoPolicies, userOrCaller } from '../find.ts';
import { operation } from '../operation.ts';
import { pageFrom, pageParameters } from '../pages.ts';
import { anyName, demanded, nameUpTo, optional, path, pathPrefix, required, tags, withDefault } from '../parameters.ts';

const newName = nameUpTo(64);

export const users = [
  operation({
    name: 'CreateUser',
    subject: 'user',
    parameters: { UserName: required(newName), Path: withDefault(path, '/'), Tags: tags },
    run: ({ UserName: name, Path, Tags }, { identities, account, nowMs, fresh }) => {
      requireFree(identities, 'users', name);
      const holder = { id: `AIDA${fresh.letters}`, name, path: Path, createdMs: nowMs, inline: [], attached: [] };
      const user: User = { ...holder, ...legacyFields(), tags: Tags, keys: [], groups: [] };
      return {
        identities: withEntity(identities, 'users', user),
        result: { User: { ...userContent(account, user), ...tagsContent(Tags) } },
      };
    },
  }),
  operation({
    name: 'GetUser',
    subject: 'user',
    parameters: { UserName: optional(anyName) },
    run: ({ UserName }, context) => {
      const { account, caller } = context;
      if (UserName === undefined && caller.kind === 'root') return { result: { User: { UserId: account, Arn: rootArn(account) } } };
      const user = userOrCaller(context, UserName);
      return { result: { User: { ...userContent(account, user), ...tagsContent(user.tags) } } };
    },
  }),
  operation({
    name: 'ListUsers',
    subject: 'list',
    parameters: { PathPrefix: withDefault(pathPrefix, '/'), ...pageParameters },
    run: ({ PathPrefix, ...page }, { identities, account }) => {
      const found = (from: string) => listEntities(identities, 'users', { from, pathPrefix: PathPrefix });
      const { members, end } = pageFrom(found, page, { nameOf: ({ name }) => name, show: (user) => userContent(account, user) });
      return { result: { Users: members, ...end } };
    },
  }),
  operation({
    name: 'UpdateUser',
    subject: 'user',
    parameters: { UserName: demanded(anyName), NewUserName: optional(newName), NewPath: optional(path) },
    run: ({ UserName, NewUserName, NewPath }, { identities }) => {
      const user = findUser(identities, UserName);
      const name = NewUserName ?? user.name;
      if (name.toLowerCase() !== user.name.toLowerCase()) requireFree(identities, 'users', name);
      const renamed = { ...user, ...legacyFields(user), name, path: NewPath ?? user.path };
      return { identities: withEntity(identities, 'users', renamed) };
    },
  }),
  operation({
    name: 'DeleteUser',
    subject: 'user',
    parameters: { UserName: demanded(anyName) },
    run: ({ UserName }, { identities, nowMs }) => {
      const user = findUser(identities, UserName);
      if (user.keys.length > 0) throw new IamError('DeleteConflict', 'Cannot delete entity, must delete access keys first.');
      if (user.groups.length > 0) throw new IamError('DeleteConflict', 'Cannot delete entity, must remove users from group first.');
      requireNoPolicies(user);
      return { identities: withoutEntity(withSessionsEnded(identities, user, nowMs), 'users', user) };
    },
  }),
];
