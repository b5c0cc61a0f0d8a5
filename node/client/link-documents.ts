/** The XML of linked buckets (docs/reference/linked-buckets.md): the options in both directions, and the status as clients read it. */
import type { LinkOption, LinkOptions } from '../text/link-options.ts';
import { readInteger } from '../text/number.ts';
import type { XmlElement } from '../xml/reader.ts';
import type { XmlContent } from '../xml/writer.ts';

export const LINK_ROOT = 'RemoteConfiguration';
export const STEP_ROOT = 'RemoteOperationResult';
export const LINK_ELEMENTS: Readonly<Record<LinkOption, string>> = {
  remote: 'Remote',
  bucket: 'Bucket',
  prefix: 'Prefix',
  mode: 'Mode',
  deletes: 'Deletes',
  maxBytes: 'MaxBytes',
  maxPendingBytes: 'MaxPendingBytes',
  syncInterval: 'SyncIntervalSeconds',
  uploadLast: 'UploadLast',
  pins: 'Pin',
  guard: 'Guard',
  eviction: 'Eviction',
  proof: 'Proof',
  remoteExpirations: 'RemoteExpiration',
};

export function linkElements(options: LinkOptions): XmlContent {
  // Without the element, the default suffixes would apply.
  const values = options.uploadLast?.length === 0 ? { ...options, uploadLast: [''] } : options;
  return Object.fromEntries(Object.entries(LINK_ELEMENTS).map(([option, element]) => [element, values[option as LinkOption]]));
}

export function readLinkElements(document: XmlElement): LinkOptions {
  const { uploadLast, pins, remoteExpirations, ...scalars } = LINK_ELEMENTS;
  const list = (name: string): readonly string[] | undefined => (document.all(name).length === 0 ? undefined : document.texts(name));
  const texts = Object.entries(scalars).map(([option, element]) => [option, document.text(element)] as const);
  return { ...Object.fromEntries(texts), uploadLast: list(uploadLast), pins: list(pins), remoteExpirations: list(remoteExpirations) };
}

/** The numbers of a status. Their elements have the same names, capitalized. */
export const STATUS_NUMBERS = [
  'pendingObjects',
  'pendingDeletes',
  'pendingBytes',
  'lagSeconds',
  'remoteObjects',
  'remoteBytes',
  'stuckCount',
  'differenceCount',
  'unreadableCount',
  'hits',
  'misses',
  'evictions',
  'uploadedObjects',
  'uploadedBytes',
  'downloadedBytes',
] as const;
export const elementOf = (field: string): string => field.charAt(0).toUpperCase() + field.slice(1);

export type KeyFault = { readonly key: string; readonly reason: string };

export type RemoteStatus = Readonly<Record<(typeof STATUS_NUMBERS)[number], number>> & {
  /** Synced, Syncing, Importing, Diverged, Degraded, Stuck, Unavailable, Denied, Suspended or Unlinking. */
  readonly state: string;
  /** Empty unless something is wrong. */
  readonly reason: string;
  /** ISO 8601. `null`: not yet. */
  readonly syncedThrough: string | null;
  readonly imported: boolean;
  readonly lastImport: string | null;
  readonly lastVerification: string | null;
  /** The first ten of each kind. */
  readonly stuckKeys: readonly KeyFault[];
  readonly differentKeys: readonly KeyFault[];
  readonly unreadableKeys: readonly KeyFault[];
  /** The remote expirations that hold an import before it deletes a guarded object. */
  readonly unconfirmedExpirations: readonly string[];
  /** The guard is All only because the link was stored without one. */
  readonly guardInherited: boolean;
};

/** `kind`: Missing, Different, Unlisted, Unreadable, Archived or RemoteOnly. */
export type Difference = KeyFault & { readonly kind: string; readonly repaired: boolean };

/** The remote still has the object, or has one more. A kind that a newer node adds counts as a fault. */
export const isInformational = ({ kind }: Pick<Difference, 'kind'>): boolean => kind === 'Archived' || kind === 'RemoteOnly';

const readKeyFault = (element: XmlElement): KeyFault => ({ key: element.text('Key') ?? '', reason: element.text('Reason') ?? '' });

export function readDifference(element: XmlElement): Difference {
  return { ...readKeyFault(element), kind: element.text('Kind') ?? '', repaired: element.boolean('Repaired') ?? false };
}

export const numberIn = (parent: XmlElement, name: string): number => readInteger(parent.text(name) ?? '') ?? 0;

export function readStatus(status: XmlElement): RemoteStatus {
  const numbers = Object.fromEntries(STATUS_NUMBERS.map((field) => [field, numberIn(status, elementOf(field))]));
  return {
    state: status.text('State') ?? '',
    reason: status.text('Reason') ?? '',
    ...(numbers as Record<(typeof STATUS_NUMBERS)[number], number>),
    syncedThrough: status.text('SyncedThrough') ?? null,
    imported: status.boolean('Imported') ?? false,
    lastImport: status.text('LastImport') ?? null,
    lastVerification: status.text('LastVerification') ?? null,
    stuckKeys: status.all('StuckKey').map(readKeyFault),
    differentKeys: status.all('DifferentKey').map(readKeyFault),
    unreadableKeys: status.all('UnreadableKey').map(readKeyFault),
    unconfirmedExpirations: status.texts('UnconfirmedExpiration'),
    guardInherited: status.boolean('GuardInherited') ?? false,
  };
}
