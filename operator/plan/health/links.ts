/** The linked buckets in a cluster's status, from the reports of their leaders. Pure. */
import { isDeepStrictEqual } from 'node:util';
import type { LinkView } from '../../../node/admin/schemas.ts';
import { summarizeLink } from '../../../node/text/link-summary.ts';
import { formatTimestamp } from '../../../node/text/time.ts';
import { type ClusterLink, MAX_LINKS } from '../../api/status.ts';

/** The lag of a busy link changes in every pass, which is not worth a write of the status. */
const UPDATE_MS = 30_000;
/** Another node has taken over a link long before this time, so one that nobody reports has ended. */
const UNKNOWN_MS = 300_000;

type Observed = {
  /** One for each member; undefined if it did not respond. */
  readonly reports: readonly (readonly LinkView[] | undefined)[];
  readonly previous: readonly ClusterLink[];
  readonly nowMs: number;
};

const rank = ({ reason }: ClusterLink): number => (reason === undefined ? 1 : 0);

/** Those with a reason come first, so that the limit does not hide them. */
export function describeLinks({ reports, previous, nowMs }: Observed): ClusterLink[] {
  const before = new Map(previous.map((link) => [link.bucket, link]));
  // Two nodes may report a link while its leader changes.
  const views = new Map(reports.flatMap((links) => links ?? []).map((view) => [view.bucket, view]));
  const reported = [...views.values()].map((view) => describeLink(view, before.get(view.bucket), nowMs));
  const silent = reports.includes(undefined) ? previous.filter(({ bucket }) => !views.has(bucket)) : [];
  return [...reported, ...silent.flatMap((link) => asUnknown(link, nowMs))]
    .toSorted((left, right) => rank(left) - rank(right) || (left.bucket < right.bucket ? -1 : 1))
    .slice(0, MAX_LINKS);
}

function describeLink(view: LinkView, previous: ClusterLink | undefined, nowMs: number): ClusterLink {
  const { bucket, state, lagSeconds, verifiedMs } = view;
  const reason = summarizeLink(view, nowMs);
  const current = {
    bucket,
    state,
    lagSeconds: Math.ceil(lagSeconds),
    ...(reason !== '' && { reason }),
    ...(verifiedMs > 0 && { lastVerification: formatTimestamp(verifiedMs) }),
    lastUpdateTime: formatTimestamp(nowMs),
  };
  if (previous === undefined) return current;
  const isSame = isDeepStrictEqual({ ...current, lastUpdateTime: previous.lastUpdateTime }, previous);
  const isNews = state !== previous.state && (current.reason !== undefined || previous.reason !== undefined);
  return isSame || (!isNews && nowMs - Date.parse(previous.lastUpdateTime) < UPDATE_MS) ? previous : current;
}

function asUnknown(link: ClusterLink, nowMs: number): ClusterLink[] {
  if (link.state === 'Unknown') return nowMs - Date.parse(link.lastUpdateTime) < UNKNOWN_MS ? [link] : [];
  return [{ ...link, state: 'Unknown', reason: 'no node that responds leads the link', lastUpdateTime: formatTimestamp(nowMs) }];
}
