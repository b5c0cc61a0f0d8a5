/** Asks every host for its report once, for a command that has no peer connections. */
import { Value } from 'typebox/value';
import type { Member, NodeReply } from '../admin/ask-node.ts';
import { later, wallMs } from '../engine/clock.ts';
import { parseJson } from '../text/json.ts';
import { causeOf } from '../text/slow-member.ts';
import { clockOffsetMs, failureOf } from './collector.ts';
import { type Observation, Report } from './report.ts';

const TIMEOUT_MS = 5_000;
/** How long a host is awaited once another has reported that it is slow. */
const SLOW_WAIT_MS = 1_000;

type Ask = (member: Member, signal: AbortSignal) => Promise<NodeReply>;

export async function observeHosts(members: readonly Member[], ask: Ask, timeoutMs: number = TIMEOUT_MS): Promise<Observation[]> {
  const requests = members.map((member) => ({ member, controller: new AbortController() }));
  const giveUp = (id: number, afterMs: number): void =>
    later(afterMs, () => requests.find(({ member }) => member.id === id)?.controller.abort());
  const slow = new Set<number>();
  const observed = await Promise.all(
    requests.map(async ({ member, controller }) => {
      giveUp(member.id, timeoutMs);
      const observation = await observe(member, () => ask(member, controller.signal));
      for (const entry of observation.report?.slowMembers ?? []) {
        if (causeOf(entry) !== 'Drive') giveUp(entry.node, SLOW_WAIT_MS);
        slow.add(entry.node);
      }
      return observation;
    }),
  );
  // A host counts as down if its admin port is, unless it is slow: hosts report that only of those to which they are connected.
  return observed.map((observation) => (slow.has(observation.id) ? { ...observation, linkFailure: undefined } : observation));
}

async function observe({ id, address }: Member, ask: () => Promise<NodeReply>): Promise<Observation> {
  const askedMs = wallMs();
  const { status, text } = await ask();
  const report = status === 200 ? parseJson(text) : undefined;
  const known = { id, address, traffic: [] };
  if (Value.Check(Report, report) && report.node === id)
    return { ...known, report, isCurrent: true, clockOffsetMs: clockOffsetMs(report, wallMs() - askedMs) };
  return { ...known, isCurrent: false, clockOffsetMs: 0, failure: failureOf(status), ...(status === 0 && { linkFailure: text }) };
}
