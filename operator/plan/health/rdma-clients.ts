/** Says when TLS keeps jobs off RDMA, which is not encrypted, and which fields allow it. Pure. */
import type { ClusterSpec } from '../../api/cluster.ts';

export function remedyForTls({ rdmaClientNetworks }: ClusterSpec['network']): string {
  const fields = `${rdmaClientNetworks === undefined ? 'spec.network.rdmaClientNetworks, and ' : ''}spec.network.rdmaClientNetworksTrusted to true`;
  return `if object data may cross the RDMA network unencrypted, set ${fields}`;
}

/** Undefined unless TLS is the obstacle. `hasDevices`: whether a storage pod requests or reports an RDMA device. */
export function whyJobsAvoidRdma(
  { network, pools, transport }: ClusterSpec,
  seen: Readonly<Record<'isS3Https' | 'hasDevices', boolean>>,
): string | undefined {
  const isRequested = transport.rdma.resources !== undefined || !['Auto', 'None'].includes(transport.rdma.resource);
  const isDeclared = network.rdmaClientNetworks !== undefined || pools.some(({ nodes }) => nodes.rdma === 'Require');
  const isExpected = seen.hasDevices || isRequested || isDeclared;
  if (!seen.isS3Https || !isExpected || network.rdma === 'Off' || network.rdmaClientNetworksTrusted === true) return undefined;
  return `jobs use TCP instead of RDMA, because the endpoint has TLS and RDMA is not encrypted; ${remedyForTls(network)}`;
}
