/** DescribeEndpoints (`GET /?openlake`): the cluster's ID, the extensions that clients may use, and the nodes to spread requests over. */
import { joinEndpoint, splitEndpoint } from '../../config/check.ts';
import { RDMA_QUARANTINE_MS } from '../../rdma/quarantine.ts';
import { originOf } from '../objects/url.ts';
import type { Operation } from '../operation.ts';
import type { ClusterNetwork } from '../service.ts';

const WILDCARD_ADDRESSES: readonly string[] = ['0.0.0.0', '::'];
/** With this header, a client tests whether its network carries large packets. The response then has more bytes than any jumbo frame. */
const PADDING_HEADER = 'x-openlake-padding';
const PADDED_BYTES = 16_384;

type NodeEndpoint = { readonly name: string; readonly endpoint: string; readonly storageEndpoint?: string };

export const describeEndpoints = {
  name: 'DescribeEndpoints',
  method: 'GET',
  target: 'service',
  selector: { name: 'openlake' },
  parameters: [],
  handler: async (request, service) => {
    const config = service.network?.();
    // libfabric is loaded for the first token, so only the configuration can rule out RDMA.
    const mayAcceptTokens = config !== undefined && config.network?.rdma !== 'off';
    // A served folder has no drives and no shards.
    const ofCluster = config === undefined ? [] : ['cache', 'etag', ...(servesOnMemberAddress(config) ? ['direct'] : [])];
    const description = {
      product: 'openlake',
      // The root user's canonical ID is that of the cluster.
      clusterId: service.owner.id,
      clusterVersion: await service.primitives.clusterVersion(),
      features: ['batch', 'exists', ...ofCluster],
      nodes: nodeEndpoints(config, originOf(request)),
      ...(mayAcceptTokens ? { rdma: { quarantineMs: RDMA_QUARANTINE_MS, trustedNetworks: trustedNetworks(config) } } : {}),
    };
    const body = JSON.stringify(description).padEnd(request.headers.has(PADDING_HEADER) ? PADDED_BYTES : 0);
    return { status: 200, headers: { 'content-type': 'application/json' }, body };
  },
} as const satisfies Operation;

/** The networks in which clients of an HTTPS endpoint use RDMA by default. */
function trustedNetworks({ network }: ClusterNetwork): readonly string[] {
  return network?.rdma_client_networks_trusted === true ? (network.rdma_client_networks ?? []) : [];
}

/** `origin`: the URL that the client used, which is the answer if no other is known to serve S3. */
function nodeEndpoints(network: ClusterNetwork | undefined, origin: string): readonly NodeEndpoint[] {
  if (network === undefined || !servesOnMemberAddress(network)) return [{ name: nameOf(network?.node.id ?? 0), endpoint: origin }];
  const { nodes, s3_tls: tls } = network;
  const scheme = tls?.mode === 'require' || (tls !== undefined && origin.startsWith('https:')) ? 'https' : 'http';
  return nodes.map(({ id, address, s3_port: port }) => {
    const urlOf = (host: string): string => `${scheme}://${joinEndpoint(host, port)}`;
    const storage = network.storageAddresses?.get(id) ?? address;
    return { name: nameOf(id), endpoint: urlOf(address), ...(storage !== address && { storageEndpoint: urlOf(storage) }) };
  });
}

/** Hosts may serve S3 on a separate network, in which they do not know each other's addresses. */
export function servesOnMemberAddress({ listen, node }: ClusterNetwork): boolean {
  return [node.address, ...WILDCARD_ADDRESSES].includes(splitEndpoint(listen.s3)?.address ?? '');
}

/** A node knows only the IDs of the others, and all nodes must report the same names. */
function nameOf(id: number): string {
  return `node-${id}`;
}
