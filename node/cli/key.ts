/** `openlake key`: lists, creates, rotates, deactivates and deletes access keys, through the IAM API. */

import { parseArgs } from 'node:util';
import type { IamParameters } from '../client/aws-client.ts';
import { readDuration } from '../text/duration.ts';
import { durationOption } from '../text/option-values.ts';
import { textTable } from '../text/table.ts';
import { readDateTime } from '../text/time.ts';
import type { XmlElement } from '../xml/reader.ts';
import { chosen, ENDPOINT_OPTIONS, FLAG, mapConcurrently, oneName, runEndpointCommand } from './endpoint-command.ts';
import { IamClient, newKeyText } from './iam-client.ts';
import { s3Access } from './s3-request.ts';

const HELP = `Usage: openlake key [USER] [OPTIONS]

Lists access keys with their expiration and last use, or changes the access keys of one user.

  --create           create an access key. The secret key is shown only once
  --rotate           create an access key, and let the previous one expire after the grace period
  --disable KEY      deactivate an access key
  --enable KEY       activate an access key, or change its expiration
  --delete KEY       delete an access key
  --expires WHEN     with --create, --rotate or --enable: a duration (1y, 90d, 1h30m), a date (2027-01-31, 00:00 UTC),
                     a timestamp (2027-01-31T12:00:00Z), or never (default: never; with --enable, unchanged)
  --grace TIME       with --rotate: how long the previous key stays valid; 0s deletes it (default: 1d)`;

/** Later times have no year of four digits. */
const LATEST_MS = Date.UTC(9999, 11, 31);

type Invocation = {
  readonly iam: IamClient;
  readonly user: string | undefined;
  readonly kind: 'show' | 'create' | 'rotate' | 'disable' | 'enable' | 'delete';
  readonly key: string;
  /** The parameter for it, if the key is to expire. */
  readonly expiration: IamParameters;
  readonly graceMs: number;
  readonly json: boolean;
};

function keyOf(key: XmlElement) {
  const expires = key.text('Expiration') ?? null;
  const hasExpired = expires !== null && Date.parse(expires) <= Date.now();
  const status = key.text('Status') === 'Active' ? 'Active' : hasExpired ? 'Expired' : 'Inactive';
  return { user: key.text('UserName') ?? '', id: key.text('AccessKeyId') ?? '', status, created: key.text('CreateDate') ?? '', expires };
}

async function readKeys(iam: IamClient, user: string) {
  return (await iam.list('ListAccessKeys', { UserName: user })).map(keyOf);
}

async function readAllKeys(iam: IamClient) {
  const details = await iam.userDetails();
  if (details !== undefined) return details.flatMap((detail) => detail.only('AccessKeyMetadata').all('member').map(keyOf));
  return (await mapConcurrently(await iam.names('ListUsers', 'UserName'), (one) => readKeys(iam, one))).flat();
}

async function show({ iam, user, json }: Invocation): Promise<string> {
  const keys = await mapConcurrently(user === undefined ? await readAllKeys(iam) : await readKeys(iam, user), async (key) => {
    const use = await iam.call('GetAccessKeyLastUsed', { AccessKeyId: key.id });
    return { ...key, lastUsed: use.only('AccessKeyLastUsed').text('LastUsedDate') ?? null };
  });
  if (json) return JSON.stringify({ keys });
  const rows = keys.map((key) => [key.user, key.id, key.status, key.created, key.expires ?? 'never', key.lastUsed ?? '-']);
  return textTable([['USER', 'KEY', 'STATUS', 'CREATED', 'EXPIRES', 'LAST USED'], ...rows]);
}

/** A user can have two access keys. An expired one is deleted to make room; one that may still be in use is not. */
async function rotate(invocation: Invocation, UserName: string): Promise<string> {
  const { iam, expiration, graceMs } = invocation;
  const keys = await readKeys(iam, UserName);
  const [older, other] = keys.filter(({ status }) => status !== 'Expired');
  if (older !== undefined && other !== undefined) {
    throw new Error(`${UserName} has the access keys ${older.id} and ${other.id}: delete one of them first, or wait until it expires`);
  }
  for (const { id } of keys.filter((key) => key !== older)) await iam.call('DeleteAccessKey', { UserName, AccessKeyId: id });
  // Printed immediately: if the next step fails, the secret key cannot be retrieved again.
  console.log(newKeyText(await iam.createKey({ UserName, ...expiration }), invocation));
  if (older === undefined) return '';
  const of = { UserName, AccessKeyId: older.id };
  const end = fromNow(graceMs);
  if (graceMs === 0) await iam.call('DeleteAccessKey', of);
  else if (older.expires === null || Date.parse(older.expires) > Date.parse(end)) {
    await iam.call('UpdateAccessKey', { ...of, Status: older.status, Expiration: end });
  }
  return '';
}

async function run(invocation: Invocation): Promise<string> {
  const { iam, kind, user: UserName, key: AccessKeyId, expiration } = invocation;
  if (kind === 'show' || UserName === undefined) return await show(invocation);
  if (kind === 'create') return newKeyText(await iam.createKey({ UserName, ...expiration }), invocation);
  if (kind === 'rotate') return await rotate(invocation, UserName);
  if (kind === 'delete') await iam.call('DeleteAccessKey', { UserName, AccessKeyId });
  else await iam.call('UpdateAccessKey', { UserName, AccessKeyId, Status: kind === 'enable' ? 'Active' : 'Inactive', ...expiration });
  return '';
}

/** Rounded up to a second. */
function fromNow(spanMs: number): string {
  return new Date(Math.min(LATEST_MS, Math.ceil((Date.now() + spanMs) / 1000) * 1000)).toISOString();
}

function readExpiration(text: string): string {
  if (text.trim().toLowerCase() === 'never') return 'never';
  // 0 is ambiguous: it could mean immediately or never.
  const spanMs = text.trim() === '0' ? undefined : readDuration(text);
  if (spanMs !== undefined) return fromNow(spanMs);
  const date = readDateTime(text);
  if (date?.form === 'no zone') throw new Error(`--expires is '${text}': expected a time zone at its end, such as Z or +01:00`);
  if (date !== undefined) return new Date(Math.floor(date.timeMs / 1000) * 1000).toISOString();
  throw new Error(`--expires is '${text}': expected something like 90d, 2027-01-31, 2027-01-31T12:00:00Z, or never`);
}

function parse(words: readonly string[]): Invocation {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    args: [...words],
    allowPositionals: true,
    options: { create: FLAG, rotate: FLAG, disable: text, enable: text, delete: text, expires: text, grace: text, ...ENDPOINT_OPTIONS },
  });
  const user = oneName('user', positionals);
  const kind = chosen(values, ['create', 'rotate', 'disable', 'enable', 'delete']) ?? 'show';
  if (user === undefined && kind !== 'show') throw new Error('no user: expected a name');
  const { expires, grace } = values;
  if (expires !== undefined && !['create', 'rotate', 'enable'].includes(kind)) {
    throw new Error('--expires requires --create, --rotate or --enable');
  }
  if (grace !== undefined && kind !== 'rotate') throw new Error('--grace requires --rotate');
  return {
    user,
    kind,
    key: values.disable ?? values.enable ?? values.delete ?? '',
    expiration: expires === undefined ? {} : { Expiration: readExpiration(expires) },
    graceMs: durationOption('--grace', grace ?? '1d'),
    json: values.json,
    iam: new IamClient(s3Access(process.env, values)),
  };
}

await runEndpointCommand({ name: 'key', help: HELP, once: ['disable', 'enable', 'delete'], parse, run });
