/** Says when TLS or a lack of declared networks keeps jobs off RDMA, and which fields allow it. Pure. */
import type { ClusterSpec } from '../../api/cluster.ts';
import type { TlsDefaults } from '../../desired/tls-mode.ts';

export const UNDECLARED = {
  because: 'nodes serve RDMA clients only in declared networks',
  remedy: 'set spec.network.rdmaClientNetworks to the RDMA networks of the jobs',
} as const;

/** This default is as old as that of TLS, so one record tells the clusters that have both (plan/issuer/tls-default.ts). */
export function restrictsRdmaClients({ tlsDefault }: TlsDefaults): boolean {
  return tlsDefault !== undefined;
}

export function remedyForTls({ rdmaClientNetworks }: ClusterSpec['network']): string {
  const fields = `${rdmaClientNetworks === undefined ? 'spec.network.rdmaClientNetworks, and ' : ''}spec.network.rdmaClientNetworksTrusted to true`;
  return `if object data may cross the RDMA network unencrypted, set ${fields}`;
}

/** Undefined unless one of the two is the obstacle. `hasDevices`: whether a storage pod requests or reports an RDMA device. */
export function whyJobsAvoidRdma(
  { network, pools, transport }: ClusterSpec,
  seen: Readonly<Record<'isS3Https' | 'hasDevices' | 'isRestricted', boolean>>,
): string | undefined {
  const isRequested = transport.rdma.resources !== undefined || !['Auto', 'None'].includes(transport.rdma.resource);
  const isDeclared = network.rdmaClientNetworks !== undefined || pools.some(({ nodes }) => nodes.rdma === 'Require');
  const isExpected = seen.hasDevices || isRequested || isDeclared;
  if (!isExpected || network.rdma === 'Off' || network.rdmaClientNetworksTrusted === true) return undefined;
  const effect = 'jobs use TCP instead of RDMA';
  if (seen.isS3Https) return `${effect}, because the endpoint has TLS and RDMA is not encrypted; ${remedyForTls(network)}`;
  const isUndeclared = seen.isRestricted && network.rdmaClientNetworks === undefined;
  return isUndeclared ? `${effect}, because ${UNDECLARED.because}; ${UNDECLARED.remedy}` : undefined;
}
