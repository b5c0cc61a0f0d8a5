/** The output of `openlake recover`: a description of the recovered cluster, or a resource that adopts it. Pure. */
import path from 'node:path';
import { describeLostSets, type RecoveredMember, type Recovery } from '../config/layout-recovery.ts';
import { describeCoding } from '../layout/quorum.ts';
import { textTable } from '../text/table.ts';

export function formatRecovery(recovery: Recovery): string {
  const { cluster, epoch, members, sets, foundSlots, replaced, decommissioned } = recovery;
  const memberRows = members.map(({ id, pool, incarnation, address, machine }) =>
    [id, pool, incarnation, address, machine === undefined ? '(not found)' : machine.name || '(unknown)'].map(String),
  );
  const setRows = sets.map(({ id, pool, weight, slots, ...coding }) =>
    [id, pool, describeCoding(coding), weight, `${foundSlots.get(id) ?? 0}/${slots.length}`].map(String),
  );
  const notes = [
    ...replaced.map(({ drives }) => `outdated, because another machine has their member: ${drives.map((drive) => drive.path).join(' ')}`),
    ...decommissioned.map(
      ({ drives }) => `not needed, because their pool was decommissioned: ${drives.map((drive) => drive.path).join(' ')}`,
    ),
    ...describeLostSets(recovery),
    ...(recovery.moves ?? []).map((move) => `the move that began in epoch ${move.epoch} continues once the cluster runs`),
  ];
  return [
    `cluster ${cluster.id} (${cluster.name}), region ${cluster.region}, layout epoch ${epoch}`,
    textTable([['MEMBER', 'POOL', 'INCARNATION', 'ADDRESS', 'MACHINE'], ...memberRows]),
    textTable([['SET', 'POOL', 'CODING', 'WEIGHT', 'DRIVES FOUND'], ...setRows]),
    ...(notes.length === 0 ? [] : [notes.join('\n')]),
  ].join('\n\n');
}

/** An OpenLakeCluster with everything that the drives know. Throws if the drives of a pool are unknown. */
export function adoptingResource({ cluster, members, sets, placementEpoch, retiredSets = [] }: Recovery, version: string): object {
  const pools = [...Map.groupBy(sets, ({ pool }) => pool)].map(([name, ownSets]) => {
    const [set] = ownSets;
    // One that was written off has weight 0.
    const weight = Math.max(...ownSets.map((one) => one.weight));
    const own = members.filter(({ pool }) => pool === name);
    // A member whose machine is unknown gets a name that no node has, which the resource's status then points out.
    const names = own.map(({ id, machine }) => machine?.name || `machine-of-member-${id}`);
    return {
      name,
      nodes: { count: own.length, names },
      drives: drivesOf(name, own),
      erasure: { setSize: set?.slots.length, parity: set?.parity, ...(set?.writeQuorum !== undefined && { writeQuorum: 'Minimal' }) },
      // The weights of added pools follow from their capacity, and are adopted with the sets.
      ...(placementEpoch === undefined && weight > 0 && { weight }),
      ...(ownSets.some(({ id }) => retiredSets.includes(id)) && { decommission: true }),
    };
  });
  return {
    apiVersion: 'openlake.dev/v1alpha1',
    kind: 'OpenLakeCluster',
    metadata: { name: cluster.name },
    spec: { version, adopt: cluster.id, region: cluster.region, pools },
  };
}

function drivesOf(pool: string, members: readonly RecoveredMember[]): object {
  const writer = members.map(({ machine }) => machine?.record?.writer).find((known) => known !== undefined);
  if (writer === undefined) throw new Error(`the drive paths of pool ${pool} are unknown: add the survey of one of its machines`);
  const { drives: paths, spares } = writer;
  if (paths.every((place) => place.startsWith('/dev/'))) return { devices: { paths }, ...(spares && { spares }) };
  const parents = [...new Set([...paths, ...(spares ?? [])].map((place) => path.dirname(place)))];
  if (parents.length > 1) throw new Error(`the drives of pool ${pool} are in ${parents.join(' and ')}: a resource needs one directory`);
  return { directories: { parent: parents[0], names: namesOf(paths) }, ...(spares && { spares: namesOf(spares) }) };
}

function namesOf(places: readonly string[]): string[] {
  return places.map((place) => path.basename(place));
}
