/** The problems of erasure sets, drives and moves. They follow docs/operating/troubleshooting.md. Pure. */
import type { NodeStatus, Problem } from '../cluster-api/contract.ts';
import { MAX_FULL_PERCENT } from '../layout/capacity.ts';
import { stuckName, type WaitingReason } from '../layout/progress.ts';
import { isRebuildable } from '../layout/safety.ts';
import { count } from '../text/count.ts';
import { cacheLoss, type Facts, type Finding, problemOf } from './findings.ts';
import type { Drive } from './members.ts';
import type { SetSafety } from './safety.ts';
import { driveName, list, logCommand, sentence, statusCommand } from './wording.ts';

const FREE_SPACE = 'Delete objects and noncurrent versions, abort incomplete uploads, or add a pool.';

export function storageProblems(facts: Facts): Problem[] {
  return [...setProblems(facts), ...faultProblems(facts), ...spaceProblems(facts), ...moveProblems(facts)];
}

const missing = ({ drives }: SetSafety): number[] => drives.flatMap(({ isVoting, node }) => (isVoting ? [] : [node]));

function setProblems({ sets, site }: Facts): Problem[] {
  const find = (
    matches: (set: SetSafety) => boolean,
    [one, many]: readonly [string, string],
    text: Pick<Finding, 'cause' | 'nextStep'>,
  ) => {
    const found = sets.filter(matches);
    return problemOf(found, missing, ({ set }) => ({
      severity: 'critical',
      title: found.length === 1 ? `Erasure set ${set.id} ${one}` : `${count(found.length, 'erasure set')} ${many}`,
      command: statusCommand(site),
      ...text,
    }));
  };
  const nextStep = 'Bring back the unavailable nodes and drives. Do not wipe them, and do not restart other nodes.';
  return [
    ...find(({ state }) => state === 'Offline', ['is offline', 'are offline'], {
      cause: 'Too few drives are available for reads or writes. Requests for the affected objects, and listings, fail with 503.',
      nextStep,
    }),
    ...find(({ state, isFull }) => state === 'ReadOnly' && !isFull, ['has lost write quorum', 'have lost write quorum'], {
      cause: 'Too few drives are available for writes, which fail with 503.',
      nextStep,
    }),
    ...find(({ isFull }) => isFull, ['is full', 'are full'], {
      cause: 'Too few drives have free space. Writes fail with 507; reads and deletes still work.',
      nextStep: FREE_SPACE,
    }),
  ];
}

type Located = Drive & { readonly host: NodeStatus };
type DriveFinding = Omit<Finding, 'title'> & { readonly verbs: readonly [one: string, many: string] };

/** `describe` gets the first drive that matches. */
function driveProblem({ members }: Facts, matches: (drive: Drive) => boolean, describe: (first: Located) => DriveFinding): Problem[] {
  const found = members.flatMap(({ drives, status: host }) => drives.filter(matches).map((drive) => ({ ...drive, host })));
  const names = found.map(({ status, host }) => driveName(status, host));
  return problemOf(
    found,
    ({ node }) => [node],
    (first) => {
      const { verbs, cause, ...finding } = describe(first);
      if (found.length === 1)
        return { ...finding, title: `Drive ${first.status.index} of ${first.host.name} ${verbs[0]}`, cause: sentence(cause) };
      return { ...finding, title: `${count(found.length, 'drive')} ${verbs[1]}`, cause: `Affected: ${list(names)}. ${sentence(cause)}` };
    },
  );
}

const withPath = ({ status }: Drive, text: string): string => `The drive at ${status.path} reports: ${text}`;

const lost = (drive: Drive): number => drive.report?.unrecoverableObjects ?? 0;

const hasFailed = ({ status }: Drive): boolean => status.state === 'Failed';
const isSuspect = ({ report }: Drive): boolean => report?.state === 'Suspect';

function faultProblems(facts: Facts): Problem[] {
  const { site } = facts;
  // The drives of a local cluster are directories on one disk by design.
  const isAtRisk = ({ report }: Drive): boolean => site.platform !== 'local' && (report?.warnings.length ?? 0) > 0;
  const isIrreplaceable = (matches: (drive: Drive) => boolean): boolean =>
    facts.sets.some((set) => {
      const found = set.drives.filter(matches).map((drive) => drive.facts);
      return found.length > 0 && !isRebuildable(set.facts, (slot) => found.includes(slot));
    });
  return [
    ...driveProblem(
      facts,
      (drive) => lost(drive) > 0,
      () => ({
        severity: 'critical',
        verbs: ['has unrecoverable objects', 'have unrecoverable objects'],
        cause: 'Too few intact shards remain. GET /v1/heal on the admin port lists the objects.',
        nextStep: 'Restore the objects from a backup, and delete the listed versions.',
        command: statusCommand(site),
      }),
    ),
    ...driveProblem(facts, hasFailed, (first) => ({
      severity: 'warning',
      verbs: ['has failed', 'have failed'],
      cause: `${sentence(withPath(first, first.status.reason))}${cacheLoss(facts)}`,
      nextStep: isIrreplaceable(hasFailed)
        ? 'Check the mount, dmesg and SMART data. Do not wipe or discard the drive: the rest of its erasure set may not be able to rebuild its data.'
        : 'Check the mount, dmesg and SMART data. If the drive is broken, install a blank one; the node keeps running.',
      command: logCommand(site, first.host),
    })),
    ...driveProblem(facts, isSuspect, (first) => ({
      severity: 'warning',
      verbs: ['reports errors', 'report errors'],
      cause: withPath(first, first.report?.reason ?? ''),
      nextStep: isIrreplaceable(isSuspect)
        ? 'The drive is still in service, but its data cannot be rebuilt. Back up the objects, and check dmesg and SMART data.'
        : 'The drive is still in service. Check dmesg and SMART data, and replace it if the errors continue.',
      command: logCommand(site, first.host),
    })),
    ...driveProblem(facts, isAtRisk, (first) => ({
      severity: 'warning',
      verbs: ['weakens fault tolerance', 'weaken fault tolerance'],
      cause: withPath(first, first.report?.warnings[0] ?? ''),
      nextStep: 'Give each drive a disk of its own, as a raw device or with XFS or ext4.',
      command: logCommand(site, first.host),
    })),
  ];
}

const isNearlyFull = ({ report }: Drive): boolean =>
  report !== undefined && !report.isFull && 100 * report.usedBytes > MAX_FULL_PERCENT * report.capacityBytes;

function spaceProblems(facts: Facts): Problem[] {
  const common = { severity: 'warning', nextStep: FREE_SPACE, command: statusCommand(facts.site) } as const;
  return [
    ...driveProblem(
      facts,
      ({ report }) => report?.isFull === true,
      () => ({ ...common, verbs: ['is full', 'are full'], cause: 'A full drive accepts no new data.' }),
    ),
    ...driveProblem(facts, isNearlyFull, () => ({
      ...common,
      verbs: ['is nearly full', 'are nearly full'],
      cause: `More than ${MAX_FULL_PERCENT}% of the space is used.`,
    })),
  ];
}

/** A move that is paused, or waits for nodes to apply the layout, needs no action of its own. */
const STALLED: Readonly<Partial<Record<WaitingReason | 'Moving' | 'Purging', string>>> = {
  Stuck: 'Bring back or replace the unavailable drives of the erasure set. Unrecoverable objects then move too.',
  TargetFull: FREE_SPACE,
  SourceUnavailable: 'Bring back the nodes and drives of the erasure set.',
  TargetDegraded: 'Bring back the nodes and drives of the erasure set.',
};

function moveProblems({ rebalance, site }: Facts): Problem[] {
  const nextStep = rebalance && STALLED[rebalance.state];
  if (rebalance === undefined || nextStep === undefined) return [];
  const stuck = rebalance.stuck.map(stuckName);
  const cause =
    stuck.length > 0 ? `These objects cannot be read: ${list(stuck)}.` : sentence(rebalance.message || 'an erasure set is not ready');
  const command = statusCommand(site);
  return [{ severity: 'warning', title: 'Rebalancing is stalled', cause, nextStep, ...(command && { command }), nodes: [] }];
}
