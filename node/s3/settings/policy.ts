/** The bucket policy. The stored text has the user's document, and the compiled statements that the data plane evaluates. */
import { nobody } from '../../identity/identities.ts';
import { type Bindings, findPrincipal, type Person, withCurrentPrincipals } from '../../identity/people.ts';
import { KEEP_DELETED_PRINCIPALS } from '../../names/namespace-protocol.ts';
import { accountIdOf } from '../../policy/account-id.ts';
import { readBucketPolicy } from '../../policy/bucket-policy.ts';
import { PolicyError } from '../../policy/policy-error.ts';
import type { Name, People } from '../../policy/principals.ts';
import { isPublic } from '../../policy/public.ts';
import { encodeStatements, type Statement, type Who } from '../../policy/statement.ts';
import { escapedLines, hasLine, type Line } from '../../text/lines.ts';
import { buildXml } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import type { BucketRequest } from '../operation.ts';
import type { S3Service } from '../service.ts';
import { isBlocked } from './public-access-block.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting, readSetting } from './setting.ts';

const SETTING = 'policy';
/** The line of a policy that allows something to everyone. */
const PUBLIC = 'public';
/** A line that binds a principal to its unique id: the id, the principal as the document has it, and as the statements have it. */
const BOUND = 'bound';

export const policy = [
  ...bucketSetting('policy', {
    GET: {
      name: 'GetBucketPolicy',
      action: 's3:GetBucketPolicy',
      handler: async ({ bucket }, service) => {
        const body = await currentDocument(await readSetting(bucket, service, SETTING, 'NoSuchBucketPolicy'), service);
        return { status: 200, headers: { 'content-type': 'application/json' }, body };
      },
    },
    PUT: {
      name: 'PutBucketPolicy',
      action: 's3:PutBucketPolicy',
      // S3's limit is 20 KB without white space.
      bodyLimitBytes: 200_000,
      handler: putSetting(SETTING, toText, 204),
    },
    DELETE: { name: 'DeleteBucketPolicy', action: 's3:DeleteBucketPolicy', handler: deleteSetting(SETTING) },
  }),
  ...bucketSetting('policyStatus', {
    GET: {
      name: 'GetBucketPolicyStatus',
      action: 's3:GetBucketPolicyStatus',
      handler: getSetting(SETTING, 'NoSuchBucketPolicy', (text) => buildXml('PolicyStatus', { IsPublic: hasLine(text, PUBLIC) })),
    },
  }),
];

async function toText(request: BucketRequest, service: S3Service): Promise<string> {
  const { bucket } = request;
  const source = readText(request.body);
  const { statements, people } = await readStatements(source, request, service);
  if (isPublic(statements) && (await isBlocked(bucket, 'block-policy', service.primitives))) {
    const reason = 'because public policies are blocked by the BlockPublicPolicy block public access setting.';
    throw new S3Error('AccessDenied', `Not authorized to perform: s3:PutBucketPolicy on resource: "arn:aws:s3:::${bucket}" ${reason}`);
  }
  const bindings = [...people].map(([principal, { id, who }]): Line => [BOUND, `${id} ${principal} ${who}`]);
  const flags: readonly Line[] = isPublic(statements) ? [[PUBLIC]] : [];
  return escapedLines.encode(['source', source], ...flags, ...bindings) + encodeStatements(statements);
}

async function currentDocument(record: string, { owner, identities }: S3Service): Promise<string> {
  const source = escapedLines.value(record, 'source') ?? '';
  if (identities === undefined || !/^who(-not)? (user|role) /m.test(record)) return source;
  const bindings: Bindings = Object.fromEntries([...boundIn(record)].map(([principal, { id }]) => [principal, id]));
  return withCurrentPrincipals({ identities: await identities.read(), account: accountIdOf(owner.id) }, source, bindings);
}

type Bound = Pick<Person, 'id' | 'who'>;

/** By the principal as the document has it. */
function boundIn(record: string): ReadonlyMap<string, Bound> {
  const lines = escapedLines.values(record, BOUND).map((line) => line.split(' '));
  return new Map(lines.map(([id = '', principal = '', ...who]) => [principal, { id, who: who.join(' ') as Who }]));
}

function readText(body: Buffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(body).replace(/^[ \t\r\n]+/, '');
  } catch {
    throw new S3Error('MalformedPolicy', 'This policy contains invalid Json', { Detail: 'The body is not valid UTF-8.' });
  }
}

async function readStatements(
  source: string,
  { bucket, accessKey, principal, query }: BucketRequest,
  { owner, identities, primitives }: S3Service,
): Promise<{ readonly statements: readonly Statement[]; readonly people: ReadonlyMap<string, Bound> }> {
  const directory = { identities: (await identities?.read()) ?? nobody, account: accountIdOf(owner.id) };
  const people = new Map<string, Bound>();
  const current = query.has(KEEP_DELETED_PRINCIPALS) ? await primitives.readBucketSettings(bucket, SETTING) : undefined;
  const kept = boundIn(current?.text ?? '');
  // The only root access key that is known here is the one that signed this request.
  const isOwners = ({ kind, name }: Name): boolean => kind === 'id' && name === accessKey && principal === 'root';
  const find: People['find'] = (name, spelled) => {
    if (isOwners(name)) return 'root';
    const person = findPrincipal(directory, name) ?? kept.get(spelled);
    if (person !== undefined) people.set(spelled, person);
    return person?.who;
  };
  try {
    const statements = readBucketPolicy(source, { bucket, people: { ownerId: owner.id, account: directory.account, find } });
    return { statements, people };
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    throw new S3Error(error.isMissing ? 'NotImplemented' : 'MalformedPolicy', error.message, { Detail: error.detail });
  }
}
