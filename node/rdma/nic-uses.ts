/** Says what a host's NICs are used for, in the same words for a node's log, its status and `openlake fabric check`. Pure. */
import { firstFew } from '../text/first-few.ts';
import { deviceNames, type Nic } from './nics.ts';

/** Undefined if all NICs do the same. */
export function describeUses(nics: readonly Nic[]): string | undefined {
  const forClients = nics.filter(({ link }) => link === undefined);
  const fallbacks = nics.filter(({ isFallback }) => isFallback);
  if (forClients.length === 0 && fallbacks.length === 0) return undefined;
  const preferred = nics.filter(({ link, isFallback }) => link !== undefined && !isFallback);
  return [
    `nodes use ${preferred.length === 0 ? 'TCP' : withSpeed(preferred)} among themselves`,
    ...(fallbacks.length === 0 ? [] : [`as a fallback: ${withSpeed(fallbacks)}`]),
    ...(forClients.length === 0 ? [] : [`only for clients: ${withSpeed(forClients)}`]),
  ].join('; ');
}

function withSpeed(nics: readonly Nic[]): string {
  const bySpeed = [...Map.groupBy(nics, ({ speedGbps }) => speedGbps)];
  return bySpeed.map(([gbps, equals]) => `${firstFew(deviceNames(equals))}${gbps === 0 ? '' : ` (${gbps} Gb/s)`}`).join(', ');
}
