/**
 * Refuses a change of a bucket setting that the operator's next pass would undo (docs/internals/decisions/0039).
 *
 * After each pass, the operator records which fields of its OpenLakeBucket it enforces. The record expires, so that an operator that is down,
 * uninstalled or rolled back keeps nobody from managing the bucket.
 */
import { reasonElement } from '../../client/error-reasons.ts';
import { MANAGED_ROOT, type ManagedSettings } from '../../client/managed-settings.ts';
import { RATE_LIMIT_SETTING } from '../../client/rate-limits.ts';
import { wallMs } from '../../engine/clock.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { S3Error } from '../errors.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { ENCRYPTION_SETTING } from '../settings/encryption.ts';
import { LOCK_ENABLED, LOCK_SETTING } from '../settings/object-lock.ts';
import { NAMESPACE_SETTING } from './setting-authors.ts';

const SETTING = 'managed-settings';
/** Three of the operator's regular passes. */
const VALID_MS = 900_000;
/** Every second pass renews the record. */
const RENEWAL_MS = 360_000;
const DOCUMENT = xmlDocument(MANAGED_ROOT, { ...texts('Namespace', 'Resource', 'Administrator'), Declared: [TEXT], Omitted: [TEXT] });

/** The field of each setting that has one. */
export const FIELDS: ReadonlyMap<string, string> = new Map([
  ...['cache', 'versioning', 'quota', 'etag', 'lifecycle', 'cors', 'policy', 'remote'].map((name) => [name, name] as const),
  [LOCK_SETTING, 'objectLock'],
  [ENCRYPTION_SETTING, 'encryption'],
  [RATE_LIMIT_SETTING, 'rateLimit'],
  ['tagging', 'tags'],
]);
/** The operator takes these values for no setting. */
const EMPTY: Readonly<Record<string, string>> = { [LOCK_SETTING]: LOCK_ENABLED, etag: 'MD5\n' };

type Stored = { readonly managed: ManagedSettings; readonly renewedMs: number };

/** Stored texts; undefined for no setting. */
export type Change = {
  readonly setting: string;
  readonly field: string;
  readonly from: string | undefined;
  readonly to: string | undefined;
};

/** Records, renews or releases, as the requests in node/client/managed-settings.ts ask. */
export async function writeManaged(bucket: string, primitives: Primitives, body: Buffer): Promise<void> {
  const document = DOCUMENT.parse(body);
  const listOf = (element: string): readonly string[] => document.all(element).map((one) => one.ownText());
  const managed: ManagedSettings = {
    namespace: document.text('Namespace') ?? '',
    name: document.text('Resource') ?? '',
    isAdministrator: document.boolean('Administrator') === true,
    declared: listOf('Declared'),
    omitted: listOf('Omitted'),
  };
  const stored = await readStored(bucket, primitives);
  if (managed.declared.length + managed.omitted.length === 0) {
    const isMeant = managed.name === '' || (stored?.managed.name === managed.name && stored.managed.namespace === managed.namespace);
    if (stored !== undefined && isMeant) await primitives.writeBucketSettings(bucket, SETTING, undefined);
  } else if (stored === undefined || JSON.stringify(stored.managed) !== JSON.stringify(managed) || ageMs(stored) > RENEWAL_MS)
    await primitives.writeBucketSettings(bucket, SETTING, JSON.stringify({ managed, renewedMs: wallMs() } satisfies Stored));
}

/** Undefined if no resource manages the bucket now. */
export async function readManaged(bucket: string, primitives: Primitives): Promise<ManagedSettings | undefined> {
  const stored = await readStored(bucket, primitives);
  if (stored === undefined || ageMs(stored) > VALID_MS) return undefined;
  // The bucket may have left the resource's namespace.
  return (await primitives.readBucketSettings(bucket, NAMESPACE_SETTING))?.text === stored.managed.namespace ? stored.managed : undefined;
}

/** The error for a change that the resource would undo. Pure. */
export function refusalOf(bucket: string, { namespace, name, declared, omitted }: ManagedSettings, change: Change): S3Error | undefined {
  const { setting, field } = change;
  const [from, to] = [change.from, change.to].map((text) => (text === EMPTY[setting] ? undefined : text));
  // The removal of an existing link can wait for a change of it, such as a forced one.
  const isRemoved = omitted.includes(field) && to !== undefined && (field !== 'remote' || from === undefined);
  if (from === to || !(isRemoved || declared.includes(field))) return undefined;
  const cause = isRemoved ? `omits spec.${field} with spec.omittedSettings: Remove` : `declares spec.${field}`;
  return new S3Error(
    'InvalidBucketState',
    `The operator would undo this change, because OpenLakeBucket ${namespace}/${name} ${cause}. Change spec.${field} instead. ` +
      `If the operator is not running, the root user can run 'openlake bucket ${bucket} --release' first.`,
    reasonElement('ManagedByResource'),
  );
}

async function readStored(bucket: string, primitives: Primitives): Promise<Stored | undefined> {
  const text = (await primitives.readBucketSettings(bucket, SETTING))?.text;
  return text === undefined ? undefined : (JSON.parse(text) as Stored);
}

/** A record from a clock that was far ahead must expire too. */
function ageMs({ renewedMs }: Stored): number {
  return Math.abs(wallMs() - renewedMs);
}
