/** The problems of slow nodes, network links and drives. They follow docs/operating/troubleshooting.md, "A member is slow". Pure. */
import type { Problem } from '../cluster-api/contract.ts';
import { count } from '../text/count.ts';
import { formatDuration } from '../text/duration.ts';
import { causeOf, SLOW_CAUSES, SLOW_REMEDIES, type SlowCause, slowEvidence } from '../text/slow-member.ts';
import { type Facts, problemOf } from './findings.ts';
import { list, logCommand, sentence } from './wording.ts';

const TITLES: Readonly<Record<SlowCause, { readonly one: (name: string) => string; readonly many: (amount: number) => string }>> = {
  Node: { one: (name) => `${name} is slow`, many: (amount) => `${count(amount, 'node')} are slow` },
  Link: { one: (name) => `${name} has a slow network link`, many: (amount) => `${count(amount, 'node')} have slow network links` },
  Drive: { one: (name) => `${name.replace(/^d/, 'D')} is slow`, many: (amount) => `${count(amount, 'drive')} are slow` },
};

const EFFECT = 'Requests avoid it while they can, so new objects have less redundancy, and restarts of its neighbors may have to wait.';

export function slowProblems({ members, site }: Facts): Problem[] {
  const nameOf = (id: number): string => members.find(({ status }) => status.id === id)?.status.name ?? `node ${id}`;
  const all = members.flatMap(({ slow, status: host }) =>
    slow.map((entry) => ({ entry, host, name: causeOf(entry) === 'Drive' ? `drive ${entry.drive} of ${host.name}` : host.name })),
  );
  return SLOW_CAUSES.flatMap((cause) => {
    const found = all.filter(({ entry }) => causeOf(entry) === cause);
    return problemOf(
      found,
      ({ host }) => [host.id],
      ({ entry, host, name }) => {
        const evidence = `for ${formatDuration(entry.seconds)}: ${slowEvidence(entry, nameOf)}`;
        const isAlone = found.length === 1;
        const subject = isAlone ? 'Slow' : `Affected: ${list(found.map((other) => other.name))}. The first has been slow`;
        return {
          severity: 'warning',
          title: isAlone ? TITLES[cause].one(name) : TITLES[cause].many(found.length),
          cause: `${subject} ${evidence}. ${EFFECT}`,
          nextStep: sentence(SLOW_REMEDIES[cause]),
          command: logCommand(site, host),
        };
      },
    );
  });
}
