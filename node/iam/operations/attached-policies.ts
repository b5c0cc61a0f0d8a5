/** Attaches, detaches and lists the managed policies of users, groups and roles. */
import { arnOf } from '../../identity/arns.ts';
import { type Holder, type HolderKind, withPolicies } from '../../identity/identities.ts';
import { policyById } from '../../identity/signers.ts';
import { IamError, limitExceeded } from '../errors.ts';
import { findHolder, findPolicy, holderWords, uniqueName } from '../find.ts';
import { type Operation, operation } from '../operation.ts';
import { pageOf, pageParameters } from '../pages.ts';
import { arn, holderName, policyPath, required, withDefault } from '../parameters.ts';
import { QUOTAS } from '../quotas.ts';

export const attachedPolicies = [...operationsOn('users'), ...operationsOn('groups'), ...operationsOn('roles')];

function operationsOn(kind: HolderKind): readonly Operation[] {
  const { word, subject } = holderWords[kind];
  const of = { holder: holderName(word) } as const;
  return [
    operation({
      name: `Attach${word}Policy`,
      subject,
      parameters: { ...of, PolicyArn: required(arn) },
      run: ({ holder, PolicyArn }, context) => {
        const { id, attached }: Holder = findHolder(context.identities, kind, holder);
        const policy = findPolicy(context, PolicyArn);
        if (attached.includes(policy.id)) return {};
        const quota = QUOTAS[`AttachedPoliciesPer${word}Quota`];
        if (attached.length >= quota) throw limitExceeded(`PoliciesPer${word}`, quota);
        return { identities: withPolicies(context.identities, kind, { id, attached: [...attached, policy.id] }) };
      },
    }),
    operation({
      name: `Detach${word}Policy`,
      subject,
      parameters: { ...of, PolicyArn: required(arn) },
      run: ({ holder, PolicyArn }, context) => {
        const { id, attached }: Holder = findHolder(context.identities, kind, holder);
        const policy = findPolicy(context, PolicyArn);
        if (!attached.includes(policy.id)) throw new IamError('NoSuchEntity', `Policy ${PolicyArn} was not found.`);
        return { identities: withPolicies(context.identities, kind, { id, attached: attached.filter((one) => one !== policy.id) }) };
      },
    }),
    operation({
      name: `ListAttached${word}Policies`,
      subject,
      parameters: { ...of, PathPrefix: withDefault(policyPath, '/'), ...pageParameters },
      run: ({ holder, PathPrefix, ...page }, { identities, account }) => {
        const { attached }: Holder = findHolder(identities, kind, holder);
        const policies = attached.flatMap((id) => policyById(identities, id) ?? []).filter(({ path }) => path.startsWith(PathPrefix));
        const { members, end } = pageOf(policies, page, {
          nameOf: uniqueName,
          show: (policy) => ({ PolicyName: policy.name, PolicyArn: arnOf(account, 'policies', policy) }),
        });
        return { result: { AttachedPolicies: members, ...end } };
      },
    }),
  ];
}
