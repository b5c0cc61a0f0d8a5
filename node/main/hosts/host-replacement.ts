/**
 * Asks the safety rule before a host without an operator applies a file that raises an incarnation, which fences the old host for good.
 *
 * The first host to apply such a file decides. The others follow it, because the old host is fenced from then on. The new host
 * asks again before it joins.
 */
import type { HostWishes } from '../../config/host/pools.ts';
import type { HostRecord } from '../../config/host/record.ts';
import { incarnationKey } from '../../config/host/settings.ts';
import type { NodeConfig } from '../../config/schema.ts';
import { later } from '../../engine/clock.ts';
import type { SetFacts, SlotFacts } from '../../layout/health.ts';
import { whyNotReplaced } from '../../layout/safety.ts';
import { messageOf } from '../../text/message-of.ts';
import { askHosts, askHostsForSets, type HostAnswer } from './other-hosts.ts';

const ASK_EVERY_MS = 2_000;

type Host = NodeConfig['nodes'][number];

type Outcome = {
  /** The applied configuration. */
  readonly current: () => NodeConfig;
  /** False once there is a later file, or the node ends. */
  readonly isWanted: () => boolean;
  readonly apply: () => void;
  readonly refuse: (reason: string) => void;
  /** Validates the file again, because the layout may have changed. */
  readonly retry: () => void;
};

/** Applies a host's file: at once if it replaces no host, and otherwise as soon as the erasure sets can spare the old ones. */
export function applyWhenSafe(next: NodeConfig, wishes: HostWishes, outcome: Outcome): void {
  const current = outcome.current();
  if (replacedHosts(current, next).length === 0) return outcome.apply();
  const decide = (reason: string | undefined): void => {
    if (!outcome.isWanted()) return;
    if (reason === undefined && outcome.current() === current) return outcome.apply();
    if (reason !== undefined) outcome.refuse(reason);
    later(ASK_EVERY_MS, () => {
      if (outcome.isWanted()) outcome.retry();
    });
  };
  whyHeld(current, next, wishes)
    .catch(messageOf)
    .then(decide)
    .catch((error: unknown) => outcome.refuse(messageOf(error)));
}

function replacedHosts(current: NodeConfig, next: NodeConfig): Host[] {
  const before = new Map(current.nodes.map(({ id, incarnation = 0 }) => [id, incarnation]));
  return next.nodes.filter(({ id, incarnation = 0 }) => incarnation > (before.get(id) ?? incarnation));
}

async function whyHeld(current: NodeConfig, config: NodeConfig, wishes: HostWishes): Promise<string | undefined> {
  const replaced = replacedHosts(current, config);
  const [answers, sets] = await Promise.all([askHosts(current, wishes), askHostsForSets(current)]);
  for (const host of replaced.filter((candidate) => !isAccepted(candidate, answers))) {
    const isLeaving = ({ node }: SlotFacts): boolean => node !== host.id && replaced.some(({ id }) => id === node);
    const without = sets.map((set) => ({
      ...set,
      slots: set.slots.map((slot): SlotFacts => (isLeaving(slot) ? { ...slot, condition: 'Blank' } : slot)),
    }));
    const unsafe = whyUnsafe(without, host.id, wishes);
    if (unsafe !== undefined) return unsafe;
  }
  return undefined;
}

function whyUnsafe(sets: readonly SetFacts[], node: number, { poweredOff }: HostWishes): string | undefined {
  const name = `node ${node}`;
  const confirmation = 'with powered_off = true in its entry of [[nodes]]';
  const unsafe = whyNotReplaced(sets, { node, name, poweredOff: new Set(poweredOff), confirmation });
  return unsafe && `${name} is not replaced yet: ${unsafe}`;
}

/** Why a new host must not join the cluster `formed` yet. Its first connection fences the old host, and its drives take over the slots. */
export async function whySuccessorWaits(
  config: NodeConfig,
  { wishes, answers, formed }: { readonly wishes: HostWishes; readonly answers: readonly HostAnswer[]; readonly formed: HostRecord },
): Promise<string | undefined> {
  const { id, incarnation = 0 } = config.node;
  if (incarnation === 0) return undefined;
  if (!isAccepted(config.node, answers))
    return `no other host has applied incarnation ${incarnation} of this one: their logs give the reason`;
  // A host that started with the new file has applied it without asking.
  return whyUnsafe(await askHostsForSets(config, formed.layout), id, wishes);
}

/** Whether another member of the cluster has applied the incarnation of this host. */
function isAccepted(
  { id, incarnation = 0 }: { readonly id: number; readonly incarnation?: number | undefined },
  answers: readonly HostAnswer[],
): boolean {
  return answers.some(
    ({ id: other, view }) => other !== id && view?.formed !== undefined && Number(view.settings[incarnationKey(id)] ?? 0) >= incarnation,
  );
}
