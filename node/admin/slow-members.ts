/** The slow members that a node reports. The schema is not closed, because nodes validate it in the reports of newer ones. */
import { Type } from 'typebox';
import type { EngineStatus } from '../engine/addon.ts';

export const SlowMemberView = Type.Object({
  node: Type.Integer(),
  /** Node, Link or Drive. Unless it is Drive, all drives of the node are avoided. */
  cause: Type.String(),
  /** The drive that was probed, the time of its last slow probe, and that of other drives at the same moment. */
  drive: Type.Integer(),
  probeMs: Type.Number(),
  usualMs: Type.Number(),
  /** The nodes that have measured this. */
  witnesses: Type.Array(Type.Integer()),
  /** For how long the reporting node has known it. */
  seconds: Type.Number(),
});

export type SlowMemberView = Type.Static<typeof SlowMemberView>;

/** Without those to which the connection is down: they are unreachable, and a report of slowness says that a member runs. */
export function viewSlowMembers({ slowMembers = [], peers }: Pick<EngineStatus, 'slowMembers' | 'peers'>): SlowMemberView[] {
  return slowMembers
    .filter(({ node }) => !peers.some((peer) => peer.node === node && !peer.connected))
    .map((slow) => ({ ...slow, witnesses: [...slow.witnesses] }));
}

/** The optional field of a report. */
export function slowMembersField(status: Parameters<typeof viewSlowMembers>[0]): { slowMembers?: SlowMemberView[] } {
  const slowMembers = viewSlowMembers(status);
  return slowMembers.length === 0 ? {} : { slowMembers };
}
