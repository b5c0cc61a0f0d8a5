/** The progress of healing, drive replacement and rebalancing. Pure. */
import type { Activity } from '../cluster-api/contract.ts';
import type { RebalanceSummary } from '../layout/progress.ts';
import { count } from '../text/count.ts';
import { formatSize } from '../text/size.ts';
import type { Facts } from './findings.ts';
import type { Drive } from './members.ts';
import { sum } from './traffic.ts';
import { driveName, sentence } from './wording.ts';

/** With more nodes than this, one activity stands for all. */
const MAX_NODES = 3;

export function activitiesOf({ members, rebalance }: Facts): Activity[] {
  const ofKind = (kind: 'healing' | 'replacement', verb: string): Activity[] => {
    const busy = members
      .map(({ status: host, drives }) => ({ host, drives: drives.filter((drive) => kindOf(drive) === kind) }))
      .filter(({ drives }) => drives.length > 0);
    const all = busy.flatMap(({ drives }) => drives);
    if (busy.length > MAX_NODES)
      return [{ kind, title: `${verb} ${count(all.length, 'drive')} of ${count(busy.length, 'node')}`, ...progressOf(all) }];
    return busy.map(({ host, drives }) => {
      const only = drives.length === 1 ? drives[0] : undefined;
      const subject = only === undefined ? `${count(drives.length, 'drive')} of ${host.name}` : driveName(only.status, host);
      return { kind, title: `${verb} ${subject}`, ...progressOf(drives) };
    });
  };
  return [...ofKind('replacement', 'Backfilling'), ...ofKind('healing', 'Healing'), ...(rebalance ? [rebalancing(rebalance)] : [])];
}

function kindOf({ status, report }: Drive): Activity['kind'] | undefined {
  if (status.state !== 'Healing') return undefined;
  return report?.redundancy === 'Blank' || report?.redundancy === 'Backfilling' ? 'replacement' : 'healing';
}

function progressOf(drives: readonly Drive[]): Omit<Activity, 'kind' | 'title'> {
  const healing = drives.flatMap(({ report }) => report?.healing ?? []);
  const [doneBytes, leftBytes] = [sum(healing, (drive) => drive.doneBytes), sum(healing, (drive) => drive.leftBytes)];
  const waitsFor = healing.find((drive) => drive.waitsFor !== '')?.waitsFor;
  if (leftBytes === 0) return { detail: sentence(waitsFor ?? drives[0]?.status.reason ?? ''), progress: null, secondsLeft: null };
  const estimates = healing.flatMap(({ secondsLeft }) => secondsLeft ?? []);
  return {
    detail: sentence(waitsFor ?? `${formatSize(doneBytes)} of ${formatSize(doneBytes + leftBytes)} restored`),
    progress: doneBytes / (doneBytes + leftBytes),
    secondsLeft: waitsFor === undefined && estimates.length === drives.length ? Math.max(...estimates) : null,
  };
}

function rebalancing({ state, message, movedBytes, plannedBytes, bytesPerSecond, secondsLeft }: RebalanceSummary): Activity {
  const moved = `${formatSize(movedBytes)} of ${formatSize(plannedBytes)} moved`;
  const detail = (): string => {
    if (state === 'Purging') return 'Removing the old copies of moved objects.';
    if (state === 'Moving') return `${moved}, at ${formatSize(bytesPerSecond)}/s.`;
    return state === 'Paused' ? `Paused, with ${moved}.` : sentence(`Waiting: ${message || 'an erasure set is not ready'}`);
  };
  return {
    kind: 'rebalancing',
    title: 'Rebalancing between pools',
    detail: detail(),
    progress: plannedBytes > 0 ? movedBytes / plannedBytes : null,
    secondsLeft: secondsLeft ?? null,
  };
}
