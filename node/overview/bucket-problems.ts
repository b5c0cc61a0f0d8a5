/** The problems of linked buckets. They follow docs/operating/troubleshooting.md. Pure. */
import type { LinkView } from '../admin/schemas.ts';
import { type LinkState, MAX_LAG_SECONDS, type Problem } from '../cluster-api/contract.ts';
import { count } from '../text/count.ts';
import { formatDuration } from '../text/duration.ts';
import { shellQuote } from '../text/escape.ts';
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
    cause: 'The remote is no longer declared, or no longer allows the link.',
    nextStep: 'Declare the remote again, or restore its allow rule.',
  },
  {
    state: 'Stuck',
    verbs: ['has keys that cannot be uploaded', 'have keys that cannot be uploaded'],
    cause: 'Other objects are uploaded, but deletes wait, and the recovery point does not advance.',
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

export function bucketProblems({ members }: Facts): Problem[] {
  const reported = members.flatMap(({ report }) => report?.links ?? []).toSorted((left, right) => right.lagSeconds - left.lagSeconds);
  // Two nodes may report a link while its leader changes.
  const links = [...Map.groupBy(reported, ({ bucket }) => bucket).values()].flatMap((views) => views.slice(0, 1));
  const lagging = links.filter(({ state, lagSeconds }) => lagSeconds > MAX_LAG_SECONDS && !FAULTS.some((fault) => fault.state === state));
  const inState = ({ state }: Trouble): LinkView[] => links.filter((link) => link.state === state);
  return [...FAULTS.flatMap((fault) => linkProblem(inState(fault), fault)), ...linkProblem(lagging, LAG)];
}

/** The first of `links` has the largest lag. */
function linkProblem(links: readonly LinkView[], { verbs, cause, nextStep }: Omit<Trouble, 'state'>): Problem[] {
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
        command: `openlake remote status ${shellQuote(bucket)}`,
      };
    },
  );
}
