/** Tags, untags and lists the tags of users, roles, policies and OpenID providers. Tag keys are case-insensitive. */
import { type Identities, type Tag, withEntity } from '../../identity/identities.ts';
import { IamError } from '../errors.ts';
import { findOwnPolicy, findProvider, findRole, findUser } from '../find.ts';
import { type Context, type Operation, operation } from '../operation.ts';
import { pageOf, pageParameters } from '../pages.ts';
import { arn, holderName, type Parameter, required, someTags, tagKeys } from '../parameters.ts';

const MAX_TAGS = 50;

/** Something with tags, and the identities with others in their place. */
type Tagged = { readonly tags: readonly Tag[]; readonly withTags: (tags: readonly Tag[]) => Identities };

type Kind = {
  readonly word: 'User' | 'Role' | 'Policy' | 'OpenIDConnectProvider';
  readonly subject: 'user' | 'role' | 'policy' | 'provider';
  readonly name: Parameter<string>;
  readonly find: (context: Context, name: string) => Tagged;
};

export const tags = [
  ...operationsOn({
    word: 'User',
    subject: 'user',
    name: holderName('User'),
    find: ({ identities }, name) => {
      const user = findUser(identities, name);
      return { tags: user.tags, withTags: (changed) => withEntity(identities, 'users', { ...user, tags: changed }) };
    },
  }),
  ...operationsOn({
    word: 'Role',
    subject: 'role',
    name: holderName('Role'),
    find: ({ identities }, name) => {
      const role = findRole(identities, name);
      return { tags: role.tags, withTags: (changed) => withEntity(identities, 'roles', { ...role, tags: changed }) };
    },
  }),
  ...operationsOn({
    word: 'Policy',
    subject: 'policy',
    name: Object.assign(required(arn), { ownName: 'PolicyArn' }),
    find: (context, name) => {
      const policy = findOwnPolicy(context, name);
      return { tags: policy.tags, withTags: (changed) => withEntity(context.identities, 'policies', { ...policy, tags: changed }) };
    },
  }),
  ...operationsOn({
    word: 'OpenIDConnectProvider',
    subject: 'provider',
    name: Object.assign(required(arn), { ownName: 'OpenIDConnectProviderArn' }),
    find: (context, name) => {
      const provider = findProvider(context, name);
      return { tags: provider.tags, withTags: (changed) => withEntity(context.identities, 'providers', { ...provider, tags: changed }) };
    },
  }),
];

const isSame = (left: string, right: string): boolean => left.toLowerCase() === right.toLowerCase();

function operationsOn({ word, subject, name, find }: Kind): readonly Operation[] {
  return [
    operation({
      name: `Tag${word}`,
      subject,
      parameters: { name, Tags: someTags },
      run: (input, context) => {
        const { tags: known, withTags } = find(context, input.name);
        const changed = known.map((tag) => input.Tags.find(({ key }) => isSame(key, tag.key)) ?? tag);
        const next = [...changed, ...input.Tags.filter((tag) => !changed.includes(tag))];
        if (next.length > MAX_TAGS) throw new IamError('LimitExceeded', 'The number of tags has reached the maximum limit.');
        return { identities: withTags(next) };
      },
    }),
    operation({
      name: `Untag${word}`,
      subject,
      parameters: { name, TagKeys: tagKeys },
      run: (input, context) => {
        const { tags: known, withTags } = find(context, input.name);
        return { identities: withTags(known.filter((tag) => !input.TagKeys.some((key) => isSame(key, tag.key)))) };
      },
    }),
    operation({
      name: `List${word}Tags`,
      subject,
      parameters: { name, ...pageParameters },
      run: ({ name: wanted, ...page }, context) => {
        const known = find(context, wanted).tags.map((tag, index) => ({ ...tag, place: String(index).padStart(2, '0') }));
        // A key may be longer than a marker.
        const { members, end } = pageOf(known, page, {
          nameOf: ({ place }) => place,
          show: ({ key, value }) => ({ Key: key, Value: value }),
        });
        return { result: { Tags: members, ...end } };
      },
    }),
  ];
}
