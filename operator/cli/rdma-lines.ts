/** The RDMA section of `openlake status`: the NICs of each node, and why it declined requests. */
import { count } from '../../node/text/count.ts';
import type { NodeReport } from '../local/status.ts';
import { describeRdma } from '../plan/health/rdma.ts';

/**
 * Empty until a node uses RDMA or is asked to, and then with all nodes that respond. It omits software devices, because a node lists only
 * those that it has happened to use, so that equal nodes would look different.
 */
export function rdmaLines(nodes: readonly Pick<NodeReport, 'name' | 'rdma'>[]): string[] {
  const known = nodes.flatMap(({ name, rdma }) => (rdma === null ? [] : [{ name, rdma }]));
  if (!known.some(({ rdma }) => rdma.loaded || rdma.uses !== undefined || rdma.declined.length > 0)) return [];
  const devices = known.map(({ name, rdma }) => {
    const reason = rdma.loaded ? `no NIC, software only (${rdma.reason})` : rdma.reason;
    const nics = rdma.devices.filter(({ provider }) => provider.startsWith('verbs'));
    return `${name} RDMA: ${describeRdma({ ...rdma, reason, devices: nics })}`;
  });
  const declined = known.flatMap(({ name, rdma }) =>
    rdma.declined.map(({ reason, requests }) => `${name} RDMA: declined for ${count(requests, 'request')} since its start: ${reason}`),
  );
  return ['', ...devices, ...declined];
}
