/** Asks the members of a cluster for the state of their drives, where no operator does. */
import type { NodeConfig } from '../config/schema.ts';
import type { SetFacts, SlotFacts } from '../layout/health.ts';
import { factsByOwners, withMissedWrites } from '../layout/slot-reports.ts';
import { mergeSlowMembers, withSlowSlots } from '../layout/slow-members.ts';
import type { Layout } from '../layout/succession.ts';
import { writtenOffSets } from '../layout/write-off.ts';
import { parseJson } from '../text/json.ts';
import type { Member, NodeReply } from './ask-node.ts';
import type { SetsView } from './schemas.ts';

type Ask = (member: Member, route: string) => Promise<NodeReply>;

/** The facts of each set that is not written off. */
export async function askSets({ nodes, layout }: Pick<NodeConfig, 'nodes'> & { readonly layout: Layout }, ask: Ask): Promise<SetFacts[]> {
  const views = await Promise.all(
    nodes.map(async (member) => {
      const { status, text } = await ask(member, '/v1/sets?scope=own');
      return { nodeId: member.id, status, view: status === 200 ? (parseJson(text) as SetsView | undefined) : undefined };
    }),
  );
  const reports = Map.groupBy(
    views.flatMap(({ nodeId, view }) => (view?.sets ?? []).map(({ id, slots }) => ({ id, nodeId, slots }))),
    ({ id }) => id,
  );
  const writtenOff = writtenOffSets(layout.writeOffs);
  const placed = layout.sets.filter(({ id }) => !writtenOff.includes(id));
  const hints = views.reduce((sum, { view }) => sum + (view?.hintsHeld ?? 0), 0);
  // A member that rejects the proof is running, perhaps with a wrong clock. Its sets must not count as lost.
  const rejecting = new Set(views.filter(({ status }) => status === 401).map(({ nodeId }) => nodeId));
  const corrected = (slot: SlotFacts): SlotFacts => (rejecting.has(slot.node) ? { ...slot, condition: 'Unreported' } : slot);
  const slow = mergeSlowMembers(views.map(({ view }) => view));
  const sets = placed.map((set) => {
    const facts = factsByOwners(set, reports.get(set.id) ?? []);
    return withSlowSlots({ ...facts, slots: facts.slots.map(corrected) }, slow);
  });
  return withMissedWrites(sets, hints);
}
