/** Says why a node's TCP traffic is on a slower network than it could be, and what to do about it. Pure. */
import ipaddr from 'ipaddr.js';
import type { NetworkReason } from '../../admin/network-schema.ts';
import { count } from '../../text/count.ts';
import type { FasterInterface } from './interfaces.ts';

export type NetworkFacts = {
  readonly isOnKubernetes: boolean;
  readonly member: string;
  readonly networks: readonly string[];
  readonly storageAddress: string | undefined;
  /** Why the node cannot listen on the address that it has in `networks`. */
  readonly listenFailure: string | undefined;
  /** Why peers that are connected are not reached on the storage network. */
  readonly peerFailures: readonly { readonly node: number; readonly reason: string }[];
  readonly faster: FasterInterface | undefined;
};

export type NetworkProblem = { readonly reason: NetworkReason; readonly cause: string; readonly remedy: string };

export function networkProblem(facts: NetworkFacts): NetworkProblem | undefined {
  const { member, networks, faster, listenFailure, peerFailures } = facts;
  const field = facts.isOnKubernetes ? 'spec.network.storageNetworks' : 'network.storage_networks';
  if (networks.length === 0) {
    if (faster === undefined) return undefined;
    const [used, idle] = [faster.used, faster.idle].map((one) => `${one.interface} (${one.megabits / 1000} Gb/s)`);
    return {
      reason: 'FasterInterfaceIdle',
      cause: `S3 and peer connections use ${used}, and not ${idle}`,
      remedy: `set ${field} to ["${subnetOf(faster.idle.cidr)}"], or to the present network to keep it; nothing restarts`,
    };
  }
  if (facts.storageAddress === undefined)
    return {
      reason: 'StorageAddressMissing',
      cause: `${listenFailure ?? `no interface that is up has an address in ${networks.join(', ')}`}, so all connections use ${member}`,
      remedy: listenFailure === undefined ? `bring up the interface, or add its network to ${field}` : 'free the port on that address',
    };
  const [first] = peerFailures;
  if (first === undefined) return undefined;
  return {
    reason: 'StorageNetworkUnreachable',
    cause: `connections to ${count(peerFailures.length, 'node')} are not on the storage network (node ${first.node}: ${first.reason})`,
    remedy: 'check the routes, firewalls and MTU between the nodes',
  };
}

/** Without the host's part of an IPv4 address, so that all nodes suggest the same. An IPv6 range is valid with it too. */
function subnetOf(cidr: string): string {
  if (!ipaddr.IPv4.isValidCIDR(cidr)) return cidr;
  const [, prefixBits] = ipaddr.IPv4.parseCIDR(cidr);
  return `${ipaddr.IPv4.networkAddressFromCIDR(cidr).toString()}/${prefixBits}`;
}
