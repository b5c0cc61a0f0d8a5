/**
 * Recovers a cluster's layout, and the machine of each member, from what the drives of some machines store. Pure.
 *
 * `openlake recover` and `spec.adopt` both use it. It guesses nothing: a member whose drives were not found has no machine.
 */
import { Type } from 'typebox';
import { setsInUse } from '../layout/moves.ts';
import type { Layout } from '../layout/succession.ts';
import { type LayoutRecord, LayoutRecordSchema, storable } from './layout-record.ts';

const SurveyedDrive = Type.Object({
  path: Type.String(),
  /** From the superblock; absent if the path holds no drive. */
  place: Type.Optional(Type.Object({ cluster: Type.String(), set: Type.Integer(), slot: Type.Integer() })),
  /** Why the path or its record cannot be read; empty if it can, or if it is blank. */
  problem: Type.String(),
});

/** Drives that one machine used together, and the newest record on them. Drives of releases that stored no layout have none. */
export const SurveySchema = Type.Object({ drives: Type.Array(SurveyedDrive), record: Type.Optional(LayoutRecordSchema) });

export type SurveyedDrive = Type.Static<typeof SurveyedDrive>;
export type Survey = Type.Static<typeof SurveySchema>;

/** A survey, with the name of the machine and, if it is known, its address. */
export type Machine = Survey & { readonly name: string; readonly address?: string };

export type RecoveredMember = LayoutRecord['members'][number] & {
  readonly pool: string;
  /** Undefined if none of its drives was found. */
  readonly machine: Machine | undefined;
};

export type Recovery = Layout & {
  readonly cluster: LayoutRecord['cluster'];
  readonly members: readonly RecoveredMember[];
  /** Machines with drives of a member that another machine has now. */
  readonly replaced: readonly Machine[];
  /** Machines whose drives all belong to sets that a decommission has removed. */
  readonly decommissioned: readonly Machine[];
  /** The number of slots whose drive was found, by set ID. */
  readonly foundSlots: ReadonlyMap<number, number>;
};

export type RecoveryResult =
  | { readonly kind: 'recovered'; readonly recovery: Recovery }
  | { readonly kind: 'no-record' }
  | { readonly kind: 'conflict'; readonly message: string };

type Claim = { readonly machine: Machine; readonly member: number; readonly slots: readonly { set: number; slot: number }[] };

export function recoverLayout(clusterId: string, machines: readonly Machine[]): RecoveryResult {
  const records = machines.flatMap(({ record }) => (record?.cluster.id === clusterId ? [record] : []));
  const [newest] = records.toSorted((left, right) => right.epoch - left.epoch);
  if (newest === undefined) return { kind: 'no-record' };
  const rival = records.find(({ epoch, hash }) => epoch === newest.epoch && hash !== newest.hash);
  if (rival !== undefined) {
    const message = `the drives of ${newest.writer.name} and ${rival.writer.name} store different layouts for epoch ${newest.epoch}`;
    return { kind: 'conflict', message };
  }
  const claims = machines.flatMap((machine) => claimOf(machine, newest));
  const members = newest.members.flatMap((listed): RecoveredMember[] => {
    const pool = newest.sets.find((set) => set.slots.some(({ node }) => node === listed.id))?.pool;
    // A replacement does not change the epoch, so any record may know the latest one.
    const known = records.flatMap((record) => record.members.filter(({ id }) => id === listed.id));
    const member = known.reduce((latest, other) => (other.incarnation > latest.incarnation ? other : latest), listed);
    return pool === undefined ? [] : [{ ...member, pool, machine: machineOf(member, claims) }];
  });
  const isCurrent = ({ machine }: Claim): boolean => members.some((member) => member.machine === machine);
  const found = claims.filter(isCurrent).flatMap(({ slots }) => slots);
  const { cluster, sets } = newest;
  const foundSlots = new Map(sets.map(({ id }) => [id, new Set(found.filter(({ set }) => set === id).map(({ slot }) => slot)).size]));
  const replaced = claims.filter((claim) => !isCurrent(claim)).map(({ machine }) => machine);
  const removed = (newest.retiredSets ?? []).filter((id) => !foundSlots.has(id));
  const isRemoved = ({ place }: SurveyedDrive): boolean => place?.cluster === clusterId && removed.includes(place.set);
  const decommissioned = machines.filter(({ drives }) => drives.length > 0 && drives.every(isRemoved));
  return { kind: 'recovered', recovery: { cluster, ...storable(newest), members, replaced, decommissioned, foundSlots } };
}

/** The member to whose slots most drives of the machine belong. */
function claimOf(machine: Machine, layout: LayoutRecord): Claim[] {
  const slots = machine.drives.flatMap(({ place }) => {
    if (place?.cluster !== layout.cluster.id) return [];
    const member = layout.sets.find(({ id }) => id === place.set)?.slots[place.slot]?.node;
    return member === undefined ? [] : [{ member, set: place.set, slot: place.slot }];
  });
  const [most] = [...Map.groupBy(slots, ({ member }) => member)].toSorted(([, left], [, right]) => right.length - left.length);
  return most === undefined ? [] : [{ machine, member: most[0], slots: most[1] }];
}

function machineOf(member: LayoutRecord['members'][number], claims: readonly Claim[]): Machine | undefined {
  // Drives without a record, such as those of a successor that has just started, are told apart by the address.
  const isLatest = ({ record, address }: Machine): boolean =>
    record === undefined ? member.incarnation === 0 || address === member.address : record.writer.incarnation >= member.incarnation;
  const own = claims.filter((claim) => claim.member === member.id && isLatest(claim.machine));
  return own.toSorted((left, right) => right.slots.length - left.slots.length)[0]?.machine;
}

/** One sentence for each set of which fewer drives were found than it has data shards. */
export function describeLostSets(recovery: Recovery): string[] {
  return setsInUse(recovery).flatMap(({ id, data, slots }) => {
    const found = recovery.foundSlots.get(id) ?? 0;
    return found >= data ? [] : [`set ${id} is unreadable: ${found} of its ${slots.length} drives were found, and it needs ${data}`];
  });
}
