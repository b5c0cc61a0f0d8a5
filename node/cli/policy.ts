/** `openlake policy`: lists, writes, deletes, attaches and detaches managed policies, through the IAM API. */
import { parseArgs } from 'node:util';
import { textTable } from '../text/table.ts';
import { chosen, ENDPOINT_OPTIONS, FLAG, mapConcurrently, oneName, runEndpointCommand } from './endpoint-command.ts';
import { IamClient } from './iam-client.ts';
import { readPolicyFile } from './policy-file.ts';
import { s3Access } from './s3-request.ts';

const HELP = `Usage: openlake policy [NAME] [OPTIONS]

Lists managed policies and their attachments, prints the policy NAME, or changes it.

  --file FILE        create or update the policy from a JSON file; - reads standard input. Four previous versions are kept
  --attach ENTITY    attach it to user/NAME, group/NAME or role/NAME. Repeatable
  --detach ENTITY    detach it; also removes an inline policy that 'openlake user --policy FILE' added. Repeatable
  --delete           delete the policy, which must not be attached`;

/** IAM keeps no more versions of a policy. */
const MAX_VERSIONS = 5;
const WORDS = { user: 'User', group: 'Group', role: 'Role' } as const;

type Holder = { readonly word: (typeof WORDS)[keyof typeof WORDS]; readonly name: string };
type Invocation = {
  readonly iam: IamClient;
  readonly name: string | undefined;
  readonly document: string | undefined;
  readonly attach: readonly Holder[];
  readonly detach: readonly Holder[];
  readonly deletes: boolean;
  readonly json: boolean;
};

async function holdersOf(iam: IamClient, PolicyArn: string): Promise<readonly string[]> {
  const members = await iam.list('ListEntitiesForPolicy', { PolicyArn });
  return Object.entries(WORDS).flatMap(([kind, word]) =>
    members.flatMap((member) => member.all(`${word}Name`)).map((name) => `${kind}/${name.ownText()}`),
  );
}

async function showAll({ iam, json }: Invocation): Promise<string> {
  const policies = await mapConcurrently(await iam.list('ListPolicies'), async (policy) => {
    const [name = '', arn = '', version = ''] = ['PolicyName', 'Arn', 'DefaultVersionId'].map((field) => policy.text(field));
    return { name, arn, version, attachedTo: policy.text('AttachmentCount') === '0' ? [] : await holdersOf(iam, arn) };
  });
  if (json) return JSON.stringify({ policies });
  const rows = policies.map(({ name, version, attachedTo }) => [name, version, attachedTo.join(', ') || '-']);
  return textTable([['POLICY', 'VERSION', 'ATTACHED TO'], ...rows]);
}

async function print(iam: IamClient, PolicyArn: string): Promise<string> {
  const VersionId = (await iam.call('GetPolicy', { PolicyArn })).only('Policy').text('DefaultVersionId') ?? '';
  const version = (await iam.call('GetPolicyVersion', { PolicyArn, VersionId })).only('PolicyVersion');
  return JSON.stringify(JSON.parse(decodeURIComponent(version.text('Document') ?? '')), undefined, 2);
}

/** Deletes the oldest non-default versions. */
async function forgetVersions(iam: IamClient, PolicyArn: string, { keep }: { readonly keep: number }): Promise<void> {
  const others = (await iam.list('ListPolicyVersions', { PolicyArn })).filter((version) => version.text('IsDefaultVersion') !== 'true');
  for (const version of others.slice(keep))
    await iam.call('DeletePolicyVersion', { PolicyArn, VersionId: version.text('VersionId') ?? '' });
}

/** Returns the policy's ARN. */
async function write(iam: IamClient, { name, arn }: { readonly name: string; readonly arn: string | undefined }, PolicyDocument: string) {
  if (arn === undefined) return (await iam.call('CreatePolicy', { PolicyName: name, PolicyDocument })).only('Policy').text('Arn');
  await forgetVersions(iam, arn, { keep: MAX_VERSIONS - 2 });
  await iam.call('CreatePolicyVersion', { PolicyArn: arn, PolicyDocument, SetAsDefault: 'true' });
  return arn;
}

/** Returns false if the entity has no inline policy of this name. */
async function removeOwn(iam: IamClient, PolicyName: string, { word, name }: Holder): Promise<boolean> {
  const of = { [`${word}Name`]: name };
  if (!(await iam.names(`List${word}Policies`, '', of)).includes(PolicyName)) return false;
  await iam.call(`Delete${word}Policy`, { ...of, PolicyName });
  return true;
}

async function run(invocation: Invocation): Promise<string> {
  const { iam, name, document, attach, detach, deletes } = invocation;
  if (name === undefined) return await showAll(invocation);
  const found = await iam.findPolicy(name);
  const written = document === undefined ? found.arn : await write(iam, { name, arn: found.arn }, document);
  const arn = (): string => {
    if (written === undefined) throw new Error(`policy ${name} does not exist: expected --file, or one of ${found.known.join(', ')}`);
    return written;
  };
  for (const holder of attach) await iam.call(`Attach${holder.word}Policy`, { [`${holder.word}Name`]: holder.name, PolicyArn: arn() });
  for (const holder of detach) {
    const hadOwn = await removeOwn(iam, name, holder);
    const of = { [`${holder.word}Name`]: holder.name };
    const isDone = hadOwn && !(await iam.names(`ListAttached${holder.word}Policies`, 'PolicyArn', of)).includes(written ?? '');
    if (!isDone) await iam.call(`Detach${holder.word}Policy`, { ...of, PolicyArn: arn() });
  }
  if (deletes) await remove(iam, arn());
  return deletes || document !== undefined || attach.length + detach.length > 0 ? '' : await print(iam, arn());
}

/** A policy may contain a Deny, so deleting it never detaches it implicitly. */
async function remove(iam: IamClient, PolicyArn: string): Promise<void> {
  const holders = await holdersOf(iam, PolicyArn);
  if (holders.length > 0) throw new Error(`the policy is attached: expected ${holders.map((one) => `--detach ${one}`).join(' ')} first`);
  await forgetVersions(iam, PolicyArn, { keep: 0 });
  await iam.call('DeletePolicy', { PolicyArn });
}

function readHolder(option: string, text: string): Holder {
  const [, kind, name] = /^(user|group|role)\/(.+)$/.exec(text) ?? [];
  if (name === undefined) throw new Error(`${option} is '${text}': expected user/NAME, group/NAME or role/NAME`);
  return { word: WORDS[kind as keyof typeof WORDS], name };
}

function parse(words: readonly string[]): Invocation {
  const several = { type: 'string', multiple: true } as const;
  const { values, positionals } = parseArgs({
    args: [...words],
    allowPositionals: true,
    options: { file: { type: 'string' }, attach: several, detach: several, delete: FLAG, ...ENDPOINT_OPTIONS },
  });
  const name = oneName('policy', positionals);
  const { file, attach = [], detach = [] } = values;
  const asked = chosen(values, ['file', 'delete']) ?? chosen(values, ['attach']) ?? chosen(values, ['detach']);
  if (name === undefined && asked !== undefined) throw new Error('no policy: expected a name');
  if (values.delete && attach.length > 0) throw new Error('--attach cannot be combined with --delete');
  const both = attach.find((holder) => detach.some((other) => other.toLowerCase() === holder.toLowerCase()));
  if (both !== undefined) throw new Error(`--attach and --detach both name ${both}: expected one of them`);
  return {
    name,
    attach: attach.map((text) => readHolder('--attach', text)),
    detach: detach.map((text) => readHolder('--detach', text)),
    document: file === undefined ? undefined : readPolicyFile(file),
    deletes: values.delete,
    json: values.json,
    iam: new IamClient(s3Access(process.env, values)),
  };
}

await runEndpointCommand({ name: 'policy', help: HELP, once: ['file'], parse, run });
