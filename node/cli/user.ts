/** `openlake user`: lists, creates, changes and deletes users, through the IAM API. */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { principalLimitsIn } from '../client/rate-limits.ts';
import { describeLimits, type RateLimit } from '../text/rate-limit.ts';
import { textTable } from '../text/table.ts';
import type { XmlElement } from '../xml/reader.ts';
import { chosen, ENDPOINT_OPTIONS, FLAG, mapConcurrently, oneName, runEndpointCommand } from './endpoint-command.ts';
import { IamClient, newKeyText } from './iam-client.ts';
import { readPolicyFile } from './policy-file.ts';
import {
  changePrincipalLimit,
  limitFields,
  parseRateLimit,
  RATE_LIMIT_HELP,
  RATE_LIMIT_OPTIONS,
  readPrincipalLimits,
} from './rate-limit.ts';
import { s3Access } from './s3-request.ts';

const HELP = `Usage: openlake user [NAME] [OPTIONS]

Lists IAM users with their access keys, groups, policies and rate limits, or changes one user.

  --create           create the user and an access key. The secret key is shown only once
  --policy POLICY    add a policy: a file (models.json) or a managed policy (AmazonS3ReadOnlyAccess). Repeatable
  --group GROUP      add the user to a group, which is created if needed. Repeatable; see also 'openlake policy'
  --leave-group GROUP
                     remove the user from a group
  --new-key          create another access key; see also 'openlake key'
  --delete-key KEY   delete an access key
  --delete           delete the user with their access keys and inline policies
${RATE_LIMIT_HELP}`;

type Policy = { readonly name: string; readonly document: string | undefined };
type Invocation = {
  readonly iam: IamClient;
  readonly name: string | undefined;
  readonly kind: 'show' | 'create' | 'give' | 'leave-group' | 'new-key' | 'delete-key' | 'delete';
  readonly policies: readonly Policy[];
  readonly groups: readonly string[];
  readonly rateLimit: RateLimit | undefined;
  /** The key to delete, or the group to leave. */
  readonly other: string;
  readonly json: boolean;
};

async function readUser(iam: IamClient, name: string) {
  const of = { UserName: name };
  const [keys, groups, own, attached, limits] = await Promise.all([
    iam.names('ListAccessKeys', 'AccessKeyId', of),
    iam.names('ListGroupsForUser', 'GroupName', of),
    iam.names('ListUserPolicies', '', of),
    iam.names('ListAttachedUserPolicies', 'PolicyArn', of),
    readPrincipalLimits(iam, { kind: 'User', name }),
  ]);
  return { name, keys, groups, own, attached, limits };
}

function userOfDetail(detail: XmlElement): Awaited<ReturnType<typeof readUser>> {
  const members = (list: string): readonly XmlElement[] => detail.only(list).all('member');
  const names = (list: string, field: string): readonly string[] => members(list).map((member) => member.text(field) ?? '');
  return {
    name: detail.text('UserName') ?? '',
    keys: names('AccessKeyMetadata', 'AccessKeyId'),
    groups: members('GroupList').map((member) => member.ownText()),
    own: names('UserPolicyList', 'PolicyName'),
    attached: names('AttachedManagedPolicies', 'PolicyArn'),
    limits: principalLimitsIn(detail),
  };
}

async function readAllUsers(iam: IamClient) {
  const details = await iam.userDetails();
  return details?.map(userOfDetail) ?? (await mapConcurrently(await iam.names('ListUsers', 'UserName'), (one) => readUser(iam, one)));
}

const cell = (texts: readonly string[]): string => texts.join(', ') || '-';

async function show({ iam, name, json }: Invocation): Promise<string> {
  const users = name === undefined ? await readAllUsers(iam) : [await readUser(iam, name)];
  const shown = users.map(({ own, attached, ...user }) => ({ ...user, policies: [...own, ...attached.map((arn) => path.basename(arn))] }));
  if (json) return JSON.stringify({ users: shown.map(({ limits, ...user }) => ({ ...user, ...limitFields(limits) })) });
  const showsLimits = shown.some(({ limits }) => describeLimits(limits) !== '');
  const rows = shown.map((user) => [
    user.name,
    cell(user.keys),
    cell(user.groups),
    cell(user.policies),
    ...(showsLimits ? [describeLimits(user.limits) || '-'] : []),
  ]);
  return textTable([['USER', 'KEYS', 'GROUPS', 'POLICIES', ...(showsLimits ? ['RATE LIMIT'] : [])], ...rows]);
}

async function give({ iam, policies, groups, rateLimit }: Invocation, UserName: string): Promise<void> {
  if (rateLimit !== undefined) await changePrincipalLimit(iam, { kind: 'User', name: UserName }, rateLimit);
  for (const { name, document } of policies) {
    if (document !== undefined) {
      await iam.call('PutUserPolicy', { UserName, PolicyName: name, PolicyDocument: document });
      continue;
    }
    const { arn, known } = await iam.findPolicy(name);
    if (arn === undefined) throw new Error(`policy ${name} does not exist: expected a file, or one of ${known.join(', ')}`);
    await iam.call('AttachUserPolicy', { UserName, PolicyArn: arn });
  }
  if (groups.length === 0) return;
  // Fails for an unknown user before any group is created.
  await iam.call('GetUser', { UserName });
  const present = new Set((await iam.names('ListGroups', 'GroupName')).map((name) => name.toLowerCase()));
  for (const GroupName of new Set(groups)) {
    if (!present.has(GroupName.toLowerCase())) await iam.call('CreateGroup', { GroupName });
    await iam.call('AddUserToGroup', { UserName, GroupName });
  }
}

async function remove(iam: IamClient, UserName: string): Promise<void> {
  const { keys, groups, own, attached } = await readUser(iam, UserName);
  for (const AccessKeyId of keys) await iam.call('DeleteAccessKey', { UserName, AccessKeyId });
  for (const GroupName of groups) await iam.call('RemoveUserFromGroup', { UserName, GroupName });
  for (const PolicyName of own) await iam.call('DeleteUserPolicy', { UserName, PolicyName });
  for (const PolicyArn of attached) await iam.call('DetachUserPolicy', { UserName, PolicyArn });
  await iam.call('DeleteUser', { UserName });
}

async function create(invocation: Invocation, UserName: string): Promise<string> {
  const { iam } = invocation;
  await iam.call('CreateUser', { UserName });
  try {
    await give(invocation, UserName);
    return newKeyText(await iam.createKey({ UserName }), invocation);
  } catch (error) {
    // Rolls back, so that the same command can be retried.
    await remove(iam, UserName);
    throw error;
  }
}

async function run(invocation: Invocation): Promise<string> {
  const { iam, kind, name: UserName, other } = invocation;
  if (kind === 'show' || UserName === undefined) return await show(invocation);
  if (kind === 'create') return await create(invocation, UserName);
  if (kind === 'new-key') return newKeyText(await iam.createKey({ UserName }), invocation);
  if (kind === 'give') await give(invocation, UserName);
  else if (kind === 'leave-group') await iam.call('RemoveUserFromGroup', { UserName, GroupName: other });
  else if (kind === 'delete-key') await iam.call('DeleteAccessKey', { UserName, AccessKeyId: other });
  else await remove(iam, UserName);
  // The limit of a resource may be lower.
  return invocation.rateLimit === undefined ? '' : await show(invocation);
}

function readPolicy(word: string): Policy {
  if (!/\.json$/i.test(word)) return { name: word, document: undefined };
  const name = path.parse(word).name.replaceAll(' ', '-');
  if (!/^[\w+=,.@-]{1,128}$/.test(name)) {
    throw new Error(`--policy is '${word}': the policy is named after the file, expected up to 128 ASCII letters, digits and +=,.@_-`);
  }
  return { name, document: readPolicyFile(word) };
}

/** Of two files with one name, the second would replace the first. */
function readPolicies(words: readonly string[]): readonly Policy[] {
  const policies = words.map(readPolicy);
  const files = policies.filter(({ document }) => document !== undefined);
  const twice = files.find((one) =>
    files.some((other) => other.name.toLowerCase() === one.name.toLowerCase() && other.document !== one.document),
  );
  if (twice !== undefined) throw new Error(`--policy names two files for the policy ${twice.name}: expected files with different names`);
  return policies;
}

function parse(words: readonly string[]): Invocation {
  const { values, positionals } = parseArgs({
    args: [...words],
    allowPositionals: true,
    options: {
      create: FLAG,
      policy: { type: 'string', multiple: true, default: [] },
      group: { type: 'string', multiple: true, default: [] },
      'leave-group': { type: 'string' },
      'new-key': FLAG,
      'delete-key': { type: 'string' },
      delete: FLAG,
      ...RATE_LIMIT_OPTIONS,
      ...ENDPOINT_OPTIONS,
    },
  });
  const name = oneName('user', positionals);
  const rateLimit = parseRateLimit(values);
  const limitOption = (['requests-per-second', 'bytes-per-second', 'no-rate-limit'] as const).find((option) => Boolean(values[option]));
  const grant = (['policy', 'group'] as const).find((option) => values[option].length > 0) ?? limitOption;
  const kind = chosen(values, ['create', 'leave-group', 'new-key', 'delete-key', 'delete']) ?? (grant === undefined ? 'show' : 'give');
  if (name === undefined && kind !== 'show') throw new Error('no user: expected a name');
  if (grant !== undefined && kind !== 'give' && kind !== 'create') throw new Error(`--${grant} cannot be combined with --${kind}`);
  return {
    iam: new IamClient(s3Access(process.env, values)),
    name,
    kind,
    policies: readPolicies(values.policy),
    groups: values.group,
    rateLimit,
    other: values['delete-key'] ?? values['leave-group'] ?? '',
    json: values.json,
  };
}

await runEndpointCommand({ name: 'user', help: HELP, once: ['leave-group', 'delete-key'], parse, run });
