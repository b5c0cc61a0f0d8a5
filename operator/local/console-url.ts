/** The address of the web console on a local node. */
import { joinEndpoint } from '../../node/config/check.ts';
import { consolePortOf } from '../api/console.ts';
import type { MemberStatus } from '../api/status.ts';
import type { LocalState } from './directory/local-state.ts';

/** Undefined if the console is disabled. */
export function consoleUrl(
  { cluster, portOffsets }: Pick<LocalState, 'cluster' | 'portOffsets'>,
  member: Pick<MemberStatus, 'nodeName' | 'address'> | undefined,
  scheme: string,
): string | undefined {
  if (member === undefined) return undefined;
  const port = consolePortOf(cluster.spec, portOffsets && (portOffsets[member.nodeName] ?? 0));
  return port === undefined ? undefined : `${scheme}://${joinEndpoint(member.address, port)}`;
}
