/** The operations on groups and their members. */
import { countMembers, findById, type Group, listEntities, listMembers, withEntity, withoutEntity } from '../../identity/identities.ts';
import { groupContent, userContent } from '../contents.ts';
import { IamError, limitExceeded } from '../errors.ts';
import { findGroup, findUser, requireFree, requireNoPolicies } from '../find.ts';
import { operation } from '../operation.ts';
import { pageFrom, pageOf, pageParameters } from '../pages.ts';
import { anyName, optional, path, pathPrefix, required, withDefault } from '../parameters.ts';
import { QUOTAS } from '../quotas.ts';

const MAX_GROUPS_OF_A_USER = QUOTAS.GroupsPerUserQuota;

const group = { GroupName: required(anyName) } as const;
const member = { ...group, UserName: required(anyName) } as const;

export const groups = [
  operation({
    name: 'CreateGroup',
    subject: 'group',
    parameters: { ...group, Path: withDefault(path, '/') },
    run: ({ GroupName: name, Path }, { identities, account, nowMs, fresh }) => {
      requireFree(identities, 'groups', name);
      const made: Group = { id: `AGPA${fresh.letters}`, name, path: Path, createdMs: nowMs, inline: [], attached: [] };
      return { identities: withEntity(identities, 'groups', made), result: { Group: groupContent(account, made) } };
    },
  }),
  operation({
    name: 'GetGroup',
    subject: 'group',
    parameters: { ...group, ...pageParameters },
    run: ({ GroupName, ...page }, { identities, account }) => {
      const found = findGroup(identities, GroupName);
      const users = (from: string) => listMembers(identities, found.id, { from });
      const { members, end } = pageFrom(users, page, { nameOf: ({ name }) => name, show: (user) => userContent(account, user) });
      return { result: { Group: groupContent(account, found), Users: members, ...end } };
    },
  }),
  operation({
    name: 'ListGroups',
    subject: 'list',
    parameters: { PathPrefix: withDefault(pathPrefix, '/'), ...pageParameters },
    run: ({ PathPrefix, ...page }, { identities, account }) => {
      const found = (from: string) => listEntities(identities, 'groups', { from, pathPrefix: PathPrefix });
      const { members, end } = pageFrom(found, page, { nameOf: ({ name }) => name, show: (one) => groupContent(account, one) });
      return { result: { Groups: members, ...end } };
    },
  }),
  operation({
    name: 'UpdateGroup',
    subject: 'group',
    parameters: { ...group, NewGroupName: optional(anyName), NewPath: optional(path) },
    run: ({ GroupName, NewGroupName, NewPath }, { identities }) => {
      const found = findGroup(identities, GroupName);
      const name = NewGroupName ?? found.name;
      if (name.toLowerCase() !== found.name.toLowerCase()) requireFree(identities, 'groups', name);
      return { identities: withEntity(identities, 'groups', { ...found, name, path: NewPath ?? found.path }) };
    },
  }),
  operation({
    name: 'DeleteGroup',
    subject: 'group',
    parameters: group,
    run: ({ GroupName }, { identities }) => {
      const found = findGroup(identities, GroupName);
      if (countMembers(identities, found.id) > 0) {
        throw new IamError('DeleteConflict', 'Cannot delete entity, must remove users from group first.');
      }
      requireNoPolicies(found);
      return { identities: withoutEntity(identities, 'groups', found) };
    },
  }),
  operation({
    name: 'AddUserToGroup',
    subject: 'group',
    parameters: member,
    run: ({ GroupName, UserName }, { identities }) => {
      const [{ id }, user] = [findGroup(identities, GroupName), findUser(identities, UserName)];
      if (user.groups.includes(id)) return {};
      if (user.groups.length >= MAX_GROUPS_OF_A_USER) throw limitExceeded('GroupsPerUser', MAX_GROUPS_OF_A_USER);
      return { identities: withEntity(identities, 'users', { ...user, groups: [...user.groups, id] }) };
    },
  }),
  operation({
    name: 'RemoveUserFromGroup',
    subject: 'group',
    parameters: member,
    run: ({ GroupName, UserName }, { identities }) => {
      const [{ id }, user] = [findGroup(identities, GroupName), findUser(identities, UserName)];
      return { identities: withEntity(identities, 'users', { ...user, groups: user.groups.filter((one) => one !== id) }) };
    },
  }),
  operation({
    name: 'ListGroupsForUser',
    subject: 'user',
    parameters: { UserName: required(anyName), ...pageParameters },
    run: ({ UserName, ...page }, { identities, account }) => {
      const user = findUser(identities, UserName);
      const found = user.groups.flatMap((id) => findById(identities.groups, id) ?? []);
      const { members, end } = pageOf(found, page, { nameOf: ({ name }) => name, show: (one) => groupContent(account, one) });
      return { result: { Groups: members, ...end } };
    },
  }),
];
