/** The problems of linked buckets. They follow docs/operating/troubleshooting.md. Pure. */
import type { LinkView } from '../admin/schemas.ts';
import { type LinkState, MAX_LAG_SECONDS, type Problem } from '../cluster-api/contract.ts';
import { count } from '../text/count.ts';
import { formatDuration } from '../text/duration.ts';
import { shellQuote } from '../text/escape.ts';
import { isVerificationOverdue } from '../text/link-summary.ts';
import { type Facts, problemOf } from './findings.ts';
import { list } from './wording.ts';

type Trouble = {
  readonly state: LinkState;
  readonly verbs: readonly [one: string, many: string];
  readonly cause: string;
  readonly nextStep: string;
};

const FAULTS: readonly Trouble[] = [
  {
    state: 'Denied',
    verbs: ['is denied access to its remote', 'are denied access to their remotes'],
    cause: 'Uploads and fetches fail.',
    nextStep: "The link's status has the reason. Check the remote's credentials, region and certificate, and its bucket.",
  },
  {
    state: 'Suspended',
    verbs: ['has a suspended link', 'have suspended links'],
    cause: 'The remote is no longer declared, no longer allows the link, or has another endpoint.',
    nextStep: "The link's status has the reason. Declare the remote again, restore its allow rule, or accept the endpoint.",
  },
  {
    state: 'Stuck',
    verbs: ['has keys that cannot be uploaded', 'have keys that cannot be uploaded'],
    cause: 'Other objects are uploaded, but some deletes wait, and the recovery point does not advance.',
    nextStep: "The link's status names the keys. Remove the cause, or delete these objects.",
  },
  {
    state: 'Unavailable',
    verbs: ['cannot reach its remote', 'cannot reach their remotes'],
    cause: 'Uploads wait, and reads of objects that are only at the remote fail.',
    nextStep: 'Check the remote, and the network path from the nodes to it.',
  },
];

const LAG: Omit<Trouble, 'state'> = {
  verbs: ['lags behind its remote', 'lag behind their remotes'],
  cause: 'Uploads do not keep up with writes.',
  nextStep: 'Check the bandwidth to the remote, and whether it throttles requests.',
};

const DIVERGED: Omit<Trouble, 'state'> = {
  verbs: ['differs from its remote', 'differ from their remotes'],
  cause: 'The remote has lost or changed objects, so this cluster may have their only copies.',
  nextStep:
    'Verify the link to see the differences. Then repair the remote, or accept its state with a forced sync. If it expires objects on purpose, declare that on the link.',
};

const UNREADABLE: Omit<Trouble, 'state'> = {
  verbs: ['has keys that cannot be read from its remote', 'have keys that cannot be read from their remotes'],
  cause: 'The remote cannot serve some objects, or refuses verifications. Reads of those without local data fail.',
  nextStep: "The link's status has the reason. Restore the objects or the access to them at the remote, or write them again.",
};

const UNVERIFIED: Omit<Trouble, 'state'> = {
  verbs: ['has not been verified for over a day', 'have not been verified for over a day'],
  cause: 'A loss of objects at the remote would go unnoticed.',
  nextStep: 'Verify the link, which shows why the comparison does not finish.',
};

export function bucketProblems({ members, nowMs }: Facts): Problem[] {
  const reported = members.flatMap(({ report }) => report?.links ?? []).toSorted((left, right) => right.lagSeconds - left.lagSeconds);
  // Two nodes may report a link while its leader changes.
  const links = [...Map.groupBy(reported, ({ bucket }) => bucket).values()].flatMap((views) => views.slice(0, 1));
  const lagging = links.filter(({ state, lagSeconds }) => lagSeconds > MAX_LAG_SECONDS && !FAULTS.some((fault) => fault.state === state));
  const inState = ({ state }: Trouble): LinkView[] => links.filter((link) => link.state === state);
  // Another state can hide these two.
  const diverged = links.filter(({ state, differenceCount }) => state === 'Diverged' || differenceCount > 0);
  const unreadable = links.filter(({ state, unreadableCount }) => state === 'Degraded' || unreadableCount > 0);
  const unverified = links.filter((link) => isVerificationOverdue(link, nowMs) && !FAULTS.some(({ state }) => state === link.state));
  return [
    ...linkProblem(diverged, DIVERGED, 'verify'),
    ...FAULTS.flatMap((fault) => linkProblem(inState(fault), fault)),
    ...linkProblem(unreadable, UNREADABLE),
    ...linkProblem(lagging, LAG),
    ...linkProblem(unverified, UNVERIFIED, 'verify'),
  ];
}

/** The first of `links` has the largest lag. */
function linkProblem(links: readonly LinkView[], { verbs, cause, nextStep }: Omit<Trouble, 'state'>, command = 'status'): Problem[] {
  return problemOf(
    links,
    () => [],
    ({ bucket, lagSeconds }) => {
      const affected = links.length === 1 ? '' : `Affected: ${list(links.map((link) => link.bucket))}. `;
      const lag = lagSeconds === 0 ? '' : ` Writes to ${bucket} of the last ${formatDuration(lagSeconds)} may be only in this cluster.`;
      return {
        severity: 'warning',
        title: links.length === 1 ? `Bucket ${bucket} ${verbs[0]}` : `${count(links.length, 'bucket')} ${verbs[1]}`,
        cause: `${affected}${cause}${lag}`,
        nextStep,
        command: `openlake remote ${command} ${shellQuote(bucket)}`,
      };
    },
  );
}
