/** The operations on a bucket's policy. The data plane judges requests by its statements; the user's own text is kept beside them. */
import { nobody } from '../../identity/identities.ts';
import { BINDING_VERSION, type Bindings, findPerson, type Person, withCurrentPrincipals } from '../../identity/people.ts';
import { accountIdOf } from '../../policy/account-id.ts';
import { readBucketPolicy } from '../../policy/bucket-policy.ts';
import { PolicyError } from '../../policy/policy-error.ts';
import type { Name, People } from '../../policy/principals.ts';
import { isPublic } from '../../policy/public.ts';
import { requireAllNodesEvaluate } from '../../policy/rolling-upgrade.ts';
import { encodeStatements, lineOf, type Statement, textOf, textsOf } from '../../policy/statement.ts';
import { S3Error } from '../errors.ts';
import type { BucketRequest, Operation } from '../operation.ts';
import { emptyReply, type S3Service, xmlReply } from '../service.ts';
import { settingRemoval } from '../setting-removal.ts';
import { isBlocked } from './public-access-block.ts';

const SETTING = 'policy';
/** The line of a policy that allows something to everyone. */
const PUBLIC = 'public';
/** A line that binds a principal to its unique id: the id, the principal as the document has it, and as the statements have it. */
const BOUND = 'bound';
const selector = { name: 'policy', value: '' } as const;

export const bucketPolicy = [
  {
    name: 'GetBucketPolicy',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, service) => {
      const body = await currentDocument(await readSetting(bucket, service), service);
      return { status: 200, headers: { 'content-type': 'application/json' }, body };
    },
  },
  {
    name: 'GetBucketPolicyStatus',
    method: 'GET',
    target: 'bucket',
    selector: { name: 'policyStatus', value: '' },
    parameters: [],
    handler: async ({ bucket }, service) => {
      const lines = (await readSetting(bucket, service)).split('\n');
      return xmlReply('PolicyStatus', { IsPublic: String(lines.includes(PUBLIC)) });
    },
  },
  {
    name: 'PutBucketPolicy',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    // S3 counts no white space, and takes 20 KB of the rest.
    bodyLimitBytes: 200_000,
    handler: async (request, service) => {
      const { bucket } = request;
      const source = readText(request.body);
      const { statements, people } = await readStatements(source, request, service);
      if (isPublic(statements) && (await isBlocked(bucket, 'block-policy', service.primitives))) {
        const reason = 'because public policies are blocked by the BlockPublicPolicy block public access setting.';
        throw new S3Error('AccessDenied', `Not authorized to perform: s3:PutBucketPolicy on resource: "arn:aws:s3:::${bucket}" ${reason}`);
      }
      const bindings = [...people].map(([principal, { id, who }]) => lineOf(BOUND, `${id} ${principal} ${who}`));
      const lines = [lineOf('source', source), isPublic(statements) ? `${PUBLIC}\n` : '', ...bindings, encodeStatements(statements)];
      await service.primitives.writeBucketSettings(bucket, SETTING, lines.join(''));
      return emptyReply(204);
    },
  },
  settingRemoval('DeleteBucketPolicy', selector, SETTING),
] as const satisfies readonly Operation[];

async function currentDocument(record: string, { owner, identities }: S3Service): Promise<string> {
  const source = textOf('source', record) ?? '';
  if (identities === undefined || !/^who(-not)? (user|role) /m.test(record)) return source;
  const bindings: Bindings = Object.fromEntries(textsOf(BOUND, record).map((line) => line.split(' ', 2).toReversed()));
  return withCurrentPrincipals({ identities: await identities.read(), account: accountIdOf(owner.id) }, source, bindings);
}

async function readSetting(bucket: string, { primitives }: S3Service): Promise<string> {
  const settings = await primitives.readBucketSettings(bucket, SETTING);
  if (settings === undefined) throw new S3Error('NoSuchBucketPolicy');
  return settings.text;
}

function readText(body: Buffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(body).replace(/^[ \t\r\n]+/, '');
  } catch {
    throw new S3Error('MalformedPolicy', 'This policy contains invalid Json', { Detail: 'The body is no valid UTF-8.' });
  }
}

async function readStatements(
  source: string,
  { bucket, accessKey, principal }: BucketRequest,
  { owner, identities, primitives }: S3Service,
): Promise<{ readonly statements: readonly Statement[]; readonly people: ReadonlyMap<string, Person> }> {
  const directory = { identities: (await identities?.read()) ?? nobody, account: accountIdOf(owner.id) };
  // Older nodes would ignore a Deny for a session.
  const knowsSessions = identities !== undefined && (await primitives.clusterVersion()) >= BINDING_VERSION;
  const people = new Map<string, Person>();
  // Of the owner's keys only the one is known that signed this request.
  const isOwners = ({ kind, name }: Name): boolean => kind === 'id' && name === accessKey && principal === 'root';
  const find: People['find'] = (name, spelled) => {
    if (isOwners(name)) return 'root';
    const person = name.kind === 'session' && !knowsSessions ? undefined : findPerson(directory, name);
    if (person !== undefined) people.set(spelled, person);
    return person?.who;
  };
  try {
    const statements = readBucketPolicy(source, { bucket, people: { ownerId: owner.id, find } });
    await requireAllNodesEvaluate(statements, () => primitives.clusterVersion());
    return { statements, people };
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    throw new S3Error(error.isMissing ? 'NotImplemented' : 'MalformedPolicy', error.message, { Detail: error.detail });
  }
}
