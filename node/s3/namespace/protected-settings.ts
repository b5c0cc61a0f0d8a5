/**
 * Keeps a Kubernetes namespace from lifting what an administrator has set on its bucket (docs/internals/decisions/0039), and everyone from
 * making a change that the operator would undo.
 *
 * The operator writes a namespace's bucket policy with the root user's credentials, so that policy can allow anything. The check is therefore
 * made where operations write: they get primitives that refuse the change.
 */

import { reasonElement } from '../../client/error-reasons.ts';
import { RATE_LIMIT_SETTING } from '../../client/rate-limits.ts';
import { isAllowed } from '../../engine/access.ts';
import type { RawCache } from '../../engine/addon.ts';
import type { Primitives } from '../../engine/primitives.ts';
import type { ControlRequest } from '../../engine/requests.ts';
import { APPLIED_SETTINGS, ON_BEHALF_OF } from '../../names/namespace-protocol.ts';
import { escapedLines } from '../../text/lines.ts';
import { type Link, optionsOf, withStoredGuard } from '../../text/link-options.ts';
import { s3Arn } from '../access/authorization.ts';
import { S3Error } from '../errors.ts';
import { findCache } from '../settings/cache.ts';
import { ENCRYPTION_SETTING } from '../settings/encryption.ts';
import { LOGGING_SETTING } from '../settings/logging.ts';
import { LOCK_ENABLED, LOCK_SETTING } from '../settings/object-lock.ts';
import { ACCESS_SETTING, parseAccess } from '../settings/ownership.ts';
import { PUBLIC_ACCESS_SETTING } from '../settings/public-access-block.ts';
import { writeIfUnchanged } from '../settings/setting.ts';
import { type Change, FIELDS, readManaged, refusalOf } from './managed-settings.ts';
import {
  ATTEMPTS,
  type Author,
  type Authors,
  concurrentChange,
  NAMESPACE_SETTING,
  readAuthors,
  recordAuthors,
  writeAsAdministrator,
} from './setting-authors.ts';

const VERSIONING = 'versioning';
/** Not a stored setting either: the link is part of the bucket's record. */
const LINK = 'remote';
const CACHE = 'cache';
type Protection = { readonly title: string; readonly restricts: (text: string) => boolean };
const always = (): boolean => true;

/** The namespace may replace a setting that restricts nothing. So an administrator releases a setting by deleting it. */
const PROTECTED: ReadonlyMap<string, Protection> = new Map<string, Protection>([
  [PUBLIC_ACCESS_SETTING, { title: 'public access block', restricts: (text) => text !== '' }],
  ['quota', { title: 'quota', restricts: always }],
  [RATE_LIMIT_SETTING, { title: 'rate limit', restricts: always }],
  [LOGGING_SETTING, { title: 'logging configuration', restricts: always }],
  [ENCRYPTION_SETTING, { title: 'default encryption', restricts: always }],
  ['lifecycle', { title: 'lifecycle configuration', restricts: always }],
  [VERSIONING, { title: 'versioning', restricts: (text) => text === 'Enabled' }],
  [LOCK_SETTING, { title: 'default retention', restricts: (text) => text !== LOCK_ENABLED }],
  [LINK, { title: 'link to a remote', restricts: always }],
  ['policy', { title: 'policy with a Deny statement', restricts: hasDeny }],
]);

/** The authors of a bucket that a namespace gets: all that it has so far is an administrator's. */
export const INHERITED_AUTHORS: Authors = new Map([...PROTECTED.keys()].map((setting) => [setting, 'administrator']));

type Caller = {
  readonly bucket: string;
  readonly primitives: Primitives;
  /** Settings that count as the namespace's if no author is recorded. */
  readonly applied: readonly string[];
};

/** The primitives for a request. Those that would lift a restriction of an administrator, or that the operator would undo, throw. */
export function protectSettings(request: ControlRequest, primitives: Primitives): Primitives {
  const { bucket, key, method, principal, query } = request;
  if (bucket === undefined || key !== undefined || (method !== 'PUT' && method !== 'DELETE') || query.has('namespace')) return primitives;
  const onBehalfOf = principal === 'root' ? query.get(ON_BEHALF_OF) : undefined;
  const isAdministrator = principal === 'root' ? onBehalfOf === undefined : isAllowedByIdentity(request, bucket);
  const caller = { bucket, primitives, applied: onBehalfOf === undefined ? [] : (query.get(APPLIED_SETTINGS) ?? '').split('.') };

  /** Read only when an operation writes, as CreateBucket has no bucket before. */
  const hasNamespace = async (): Promise<boolean> => {
    const namespace = (await primitives.readBucketSettings(bucket, NAMESPACE_SETTING))?.text;
    if (onBehalfOf === undefined || onBehalfOf === namespace) return namespace !== undefined;
    throw new S3Error('AccessDenied', `The bucket does not belong to the namespace ${onBehalfOf}.`);
  };
  const isOperator = principal === 'root' && (onBehalfOf !== undefined || query.has(APPLIED_SETTINGS));
  const admitLasting = async (setting: string, to: string | undefined, field = FIELDS.get(setting)): Promise<void> => {
    if (!isOperator && field !== undefined) await refuseIfUndone({ ...caller, isAdministrator }, { setting, field, to });
  };
  const change = async (setting: string, text: string | undefined, write: () => Promise<void>): Promise<void> => {
    if (setting !== LINK) await admitLasting(setting, text);
    if (isAdministrator) {
      const isRestriction = restricts(setting, text) && (await hasNamespace());
      return await (isRestriction ? writeAsAdministrator(bucket, primitives, { setting, write }) : write());
    }
    if (!(await hasNamespace())) return await write();
    // An administrator's write can come between the check and this one.
    if (setting === VERSIONING) return await changeVersioning(caller, text, write);
    if (setting === LOCK_SETTING) return await changeObjectLock(caller, text);
    if (PROTECTED.has(setting) && setting !== LINK) return await changeIfUnchanged(caller, setting, text);
    await admitChange(caller, setting, text);
    return await write();
  };
  return {
    ...primitives,
    writeBucketSettings: (name, setting, text, ...rest) =>
      change(setting, text, () => primitives.writeBucketSettings(name, setting, text, ...rest)),
    writeVersioning: (name, status) => change(VERSIONING, status, () => primitives.writeVersioning(name, status)),
    writeObjectLock: (name, text) => change(LOCK_SETTING, text, () => primitives.writeObjectLock(name, text)),
    resizeCache: (name, limits) => change(CACHE, cacheText(limits), () => primitives.resizeCache(name, limits)),
    linkBucket: async (name, link, options) => {
      const write = (): Promise<void> => primitives.linkBucket(name, link, options);
      const stored = (await primitives.readLinks(name))[0]?.link;
      const text = linkText(withStoredGuard(link, stored));
      const changesOnlyGuard = stored !== undefined && linkText({ ...link, guardsFetched: stored.guardsFetched }) === linkText(stored);
      await admitLasting(LINK, text, changesOnlyGuard ? `${LINK}.guard` : LINK);
      if (!options.isForced) return await change(LINK, text, write);
      // Force with the same options is a remedy, which leaves the link to its author. For a namespace it counts as a change.
      if (isAdministrator && stored !== undefined && linkText(stored) === text) return await write();
      return await change(LINK, `${text} forced`, write);
    },
    // Only an unlink is a DELETE. Each of its steps is checked, as a token does not prove who began the operation.
    linkStep: async (name, step) => {
      await admitLasting(LINK, undefined);
      if (!isAdministrator && (await hasNamespace())) await admitChange(caller, LINK, undefined);
      return await primitives.linkStep(name, step);
    },
    deleteBucket: async (name) => {
      if (!isAdministrator && (await hasNamespace())) await admitDeletion(caller);
      return await primitives.deleteBucket(name);
    },
  };
}

/** Throws InvalidBucketState. */
async function refuseIfUndone(caller: Caller & { readonly isAdministrator: boolean }, change: Omit<Change, 'from'>): Promise<void> {
  const { bucket, primitives, isAdministrator } = caller;
  const { setting, to } = change;
  const managed = await readManaged(bucket, primitives);
  if (managed === undefined) return;
  const from = await readSetting(caller, setting);
  const isRestricted = restricts(setting, from) && authorOf(caller, await readAuthors(bucket, primitives), setting) === 'administrator';
  // A change of the resource would not help, so `admitChange` refuses it.
  if (isRestricted && !isAdministrator) return;
  // An administrator sets or lifts a restriction on a tenant. A policy without a Deny is more than that.
  const lifts = isRestricted && (setting !== 'policy' || to === undefined);
  if (isAdministrator && !managed.isAdministrator && (restricts(setting, to) || lifts)) return;
  const refusal = refusalOf(bucket, managed, { ...change, from });
  if (refusal !== undefined) throw refusal;
}

/** Checks again after each concurrent change, such as the operator's write of the same setting. */
async function changeIfUnchanged(caller: Caller, setting: string, text: string | undefined): Promise<void> {
  const { bucket, primitives } = caller;
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const found = await primitives.readBucketSettings(bucket, setting);
    await admitChange(caller, setting, text);
    if (await writeIfUnchanged(bucket, primitives, { setting, found, text })) return;
  }
  throw concurrentChange();
}

/** Versioning takes no condition. So a suspension is undone if an administrator has become the author since it was admitted. */
async function changeVersioning(caller: Caller, status: string | undefined, write: () => Promise<void>): Promise<void> {
  const { bucket, primitives } = caller;
  await admitChange(caller, VERSIONING, status);
  await write();
  if (restricts(VERSIONING, status) || (await readAuthors(bucket, primitives)).get(VERSIONING) !== 'administrator') return;
  await primitives.writeVersioning(bucket, 'Enabled');
  throw new S3Error('OperationAborted', 'An administrator enabled versioning at the same time, so it stays enabled.');
}

/** The steps of `writeObjectLock` (native/object/src/bucket/object_lock.rs), which takes no condition, around a conditional write. */
async function changeObjectLock(caller: Caller, text: string | undefined): Promise<void> {
  const { bucket, primitives } = caller;
  if ((await primitives.readVersioning(bucket)) !== 'Enabled')
    throw new S3Error('InvalidBucketState', "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration");
  await changeIfUnchanged(caller, LOCK_SETTING, text);
  // Versioning may have been suspended just before the setting was stored.
  if ((await primitives.readVersioning(bucket)) !== 'Enabled') await primitives.writeVersioning(bucket, 'Enabled');
}

/** Whether the caller's own policies allow the request without the bucket's. A namespace cannot write those. */
function isAllowedByIdentity({ terms }: ControlRequest, bucket: string): boolean {
  const permissions = (terms?.actions ?? []).map((action) => ({ action, resource: s3Arn(bucket) }));
  return terms !== undefined && permissions.length > 0 && isAllowed({ ...terms, resource: undefined }, ...permissions);
}

/** Throws AccessDenied. Records the author, before the setting is written. */
async function admitChange(caller: Caller, setting: string, text: string | undefined): Promise<void> {
  const { bucket, primitives } = caller;
  // The default is the most restrictive, and is not stored, so it has no author.
  if (setting === ACCESS_SETTING && parseAccess(await readSetting(caller, setting)).ownership !== parseAccess(text).ownership)
    throw new S3Error('AccessDenied', "Only an administrator can change the object ownership of a namespace's bucket.");
  const protection = PROTECTED.get(setting);
  if (protection === undefined) return;
  await recordAuthors(bucket, primitives, async (authors) => {
    const current = await readSetting(caller, setting);
    const author = restricts(setting, current) ? authorOf(caller, authors, setting) : 'namespace';
    // A change that restricts nothing claims nothing, so that repeating it cannot keep an administrator from setting a restriction.
    // Versioning is the exception: `changeVersioning` needs the claim to notice an administrator's write.
    const claims = restricts(setting, text) || setting === VERSIONING;
    if (author === 'namespace' || text === current) return new Map(claims ? [[setting, author]] : []);
    throw setByAdministrator(protection.title, 'change it');
  });
}

/** A new bucket of the name would have none of the restrictions. */
async function admitDeletion(caller: Caller): Promise<void> {
  const authors = await readAuthors(caller.bucket, caller.primitives);
  for (const [setting, { title }] of PROTECTED) {
    if (authorOf(caller, authors, setting) === 'namespace' || !restricts(setting, await readSetting(caller, setting))) continue;
    throw setByAdministrator(title, 'delete the bucket');
  }
}

function setByAdministrator(title: string, action: string): S3Error {
  const message = `An administrator has set the ${title} of this bucket, so only an administrator can ${action}.`;
  return new S3Error('AccessDenied', message, reasonElement('SetByAdministrator'));
}

function authorOf({ applied }: Caller, authors: Authors, setting: string): Author {
  return authors.get(setting) ?? (applied.includes(setting) ? 'namespace' : 'administrator');
}

function restricts(setting: string, text: string | undefined): boolean {
  return text !== undefined && PROTECTED.get(setting)?.restricts(text) === true;
}

async function readSetting({ bucket, primitives }: Caller, setting: string): Promise<string | undefined> {
  if (setting === LINK) return (await primitives.readLinks(bucket)).map(({ link }) => linkText(link))[0];
  if (setting === CACHE) return cacheText((await findCache(bucket, primitives))?.limits);
  return setting === VERSIONING ? await primitives.readVersioning(bucket) : (await primitives.readBucketSettings(bucket, setting))?.text;
}

const linkText = (link: Link): string => JSON.stringify(optionsOf(link));
const cacheText = (limits: RawCache | undefined): string | undefined => limits && `${limits.maxBytes} ${limits.maxAgeSeconds}`;

function hasDeny(setting: string): boolean {
  const source = escapedLines.value(setting, 'source') ?? '{}';
  const { Statement = [] } = JSON.parse(source.trim()) as { readonly Statement?: object | readonly object[] };
  return [Statement].flat().some((statement) => 'Effect' in statement && statement.Effect !== 'Allow');
}
