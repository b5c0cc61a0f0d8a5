/** The texts of `openlake remote`. */

import type { KeyFault, RemoteStatus } from '../client/link-documents.ts';
import type { LinkedBucket, LinkOperation, LinkProgress } from '../client/link-requests.ts';
import { count } from '../text/count.ts';
import { formatDuration } from '../text/duration.ts';
import { printable } from '../text/escape.ts';
import { formatExpiration, imports, type Link, targetOf, uploads } from '../text/link-options.ts';
import { formatSize } from '../text/size.ts';
import { textTable } from '../text/table.ts';

type Named = LinkedBucket & { readonly name: string };

export const amount = (objects: number, bytes: number): string => `${count(objects, 'object')}, ${formatSize(bytes)}`;
const limit = (bytes: number): string => (bytes === 0 ? 'none' : formatSize(bytes));
const stateOf = ({ state, reason }: RemoteStatus): string => (reason === '' ? state : `${state}: ${reason}`);
const troubleOf = (status: RemoteStatus): string => (status.reason === '' ? '' : ` (${stateOf(status)})`);

function pendingOf({ pendingObjects, pendingBytes, pendingDeletes }: RemoteStatus): string {
  return `${amount(pendingObjects, pendingBytes)}${pendingDeletes === 0 ? '' : `, ${count(pendingDeletes, 'delete')}`}`;
}

function keyRows(title: string, total: number, keys: readonly KeyFault[]): string[][] {
  const rows = keys.map(({ key, reason }) => ['', reason === '' ? key : `${key}: ${reason}`]);
  return total === 0 ? [] : [[title, count(total, 'key')], ...rows];
}

/** A Backup has none of these options. */
function copyRows({ guardsFetched, keepsCached, provesByDownload }: Link, { guardInherited }: RemoteStatus): string[][] {
  if (guardsFetched === undefined) return [];
  return [
    ['Guard:', guardsFetched ? 'All' : 'Uploads'],
    ...(guardInherited ? [['', 'inherited from an earlier release: imports follow remote expirations, until you set --guard All']] : []),
    ['Eviction:', keepsCached ? 'KeepCached' : 'LeastRecentlyUsed'],
    ['Proof:', provesByDownload ? 'Download' : 'Checksum'],
  ];
}

export function describeLink({ name, link, status }: Named): string {
  const ofUploads = [
    ['Pending:', `${pendingOf(status)} (limit: ${limit(link.maxPendingBytes)})`],
    ['Synced through:', `${status.syncedThrough ?? 'no time yet'} (lag: ${formatDuration(status.lagSeconds)})`],
    ['Uploaded:', amount(status.uploadedObjects, status.uploadedBytes)],
    ['Deletes:', link.mirrorsDeletes ? 'Mirror' : 'Keep'],
    ['Upload last:', link.uploadLast.join(', ') || 'none'],
  ];
  const interval = link.syncIntervalSeconds === 0 ? 'only on sync' : `every ${formatDuration(link.syncIntervalSeconds)}`;
  const ofImports = [
    ['Last import:', `${status.lastImport ?? 'none yet'}, ${amount(status.remoteObjects, status.remoteBytes)} (${interval})`],
    ['Reads:', `${status.hits} local, ${status.misses} from the remote; ${formatSize(status.downloadedBytes)} downloaded`],
    ['Evicted:', `${count(status.evictions, 'object')} (size limit: ${limit(link.maxBytes)})`],
    ['Pins:', link.pins.join(', ') || 'none'],
    ...copyRows(link, status),
  ];
  const expirations = link.remoteExpirations.map(formatExpiration).join(', ');
  const unconfirmed = status.unconfirmedExpirations.join(', ');
  const rows = [
    ['Bucket:', name],
    ['Remote:', targetOf(link)],
    ['Mode:', link.mode],
    ['State:', stateOf(status)],
    ...(uploads(link) ? ofUploads : []),
    ...(imports(link) ? ofImports : []),
    ...(expirations === '' ? [] : [['Expiration:', `${expirations} (at the remote)`]]),
    ...(unconfirmed === '' ? [] : [['Unconfirmed:', `${unconfirmed}: an import is held before it deletes a guarded object at this age`]]),
    ...(uploads(link) || status.lastVerification !== null ? [['Last verified:', status.lastVerification ?? 'not yet']] : []),
    ...keyRows('Stuck:', status.stuckCount, status.stuckKeys),
    ...keyRows('Different:', status.differenceCount, status.differentKeys),
    ...keyRows('Unreadable:', status.unreadableCount, status.unreadableKeys),
  ];
  return printable(textTable(rows));
}

export function describeLinks(buckets: readonly Named[]): string {
  if (buckets.length === 0) return 'No bucket is linked.';
  const rows = buckets.map(({ name, link, status }) => {
    const backlog = uploads(link) ? [pendingOf(status), formatDuration(status.lagSeconds)] : ['-', '-'];
    return [name, targetOf(link), link.mode, ...backlog, status.lastVerification ?? '-', stateOf(status)];
  });
  return printable(textTable([['BUCKET', 'REMOTE', 'MODE', 'PENDING', 'LAG', 'VERIFIED', 'STATE'], ...rows]));
}

/** Before a whole bucket is warmed. Without a size limit, that is how a migration or a restore begins, whose copies must outlive the originals. */
export function noteOnUnguardedCopies(bucket: string, link: Link): string | undefined {
  if (link.guardsFetched !== false || link.maxBytes !== 0) return undefined;
  return (
    'Note: the copies follow the remote, so an import deletes those that it loses. ' +
    `For a migration or a restore, run: openlake remote link ${bucket} --guard All`
  );
}

export function describeImport(status: RemoteStatus): string {
  return `Importing: ${amount(status.remoteObjects, status.remoteBytes)}${troubleOf(status)}`;
}

const PHASES: Readonly<Record<string, string>> = {
  sync: 'Importing',
  warm: 'Warming',
  evict: 'Evicting',
  verify: 'Verifying',
  unlink: 'Unlinking',
};

export function describeProgress({ phase, objects, bytes, status }: LinkProgress): string {
  if (status !== undefined) return `Pending: ${pendingOf(status)}${troubleOf(status)}`;
  return phase === 'flush' ? 'Flushing' : `${PHASES[phase] ?? phase}: ${amount(objects, bytes)}`;
}

export function describeResult({ bucket, operation, prefix = '' }: LinkOperation, { objects, bytes, status }: LinkProgress): string {
  if (operation === 'unlink') return `Unlinked ${bucket}.`;
  if (operation === 'flush')
    return `Flushed ${bucket}: the remote has all writes${status?.syncedThrough ? ` before ${status.syncedThrough}` : ''}.`;
  const verb = { sync: 'Synced', warm: 'Warmed', evict: 'Evicted', verify: 'Verified' }[operation];
  return printable(`${verb} ${bucket}${prefix === '' ? '' : `/${prefix}`}: ${amount(objects, bytes)}.`);
}
