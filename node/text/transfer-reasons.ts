/** The flows of bulk data, their paths, and why bytes take a slow path, with the remedy. Every interface takes its words from here. */

export type Reason = {
  /** `design`: nothing to change. `setting`: the hardware or the administrator decides it. `fault`: something is broken. */
  readonly kind: 'design' | 'setting' | 'fault';
  readonly cause: string;
  /** Empty for `design`. Fields of the resource are in braces, because hosts spell them differently. */
  readonly remedy: string;
};

type Flow = {
  readonly title: string;
  /** The fastest first. */
  readonly paths: Readonly<Record<string, string>>;
  readonly reasons: Readonly<Record<string, Reason>>;
};

const design = (cause: string): Reason => ({ kind: 'design', cause, remedy: '' });
const setting = (cause: string, remedy: string): Reason => ({ kind: 'setting', cause, remedy });
const fault = (cause: string, remedy: string): Reason => ({ kind: 'fault', cause, remedy });

const CHECK_NODES = 'run `openlake fabric check` on the nodes';
const CHECK_CLIENT = 'run `python -m openlake check s3://BUCKET/ --transport verbs` on a client';
const RAISE_MEMORY = 'raise {io.memory}';

/** By the labels of `openlake_transfer_bytes_total`. Only the status has the emulated paths. */
export const FLOWS: Readonly<Record<string, Flow>> = {
  client: {
    title: 'Clients',
    paths: { rdma: 'RDMA', direct: 'direct', rdma_emulated: 'emulated RDMA', http: 'HTTP' },
    reasons: {
      not_requested: design('ordinary S3 requests, including fallbacks of the Python client'),
      rdma_off: setting('clients ask for RDMA, which is off on the nodes', `set {network.rdma} to {Auto}, and ${CHECK_NODES}`),
      tls_required: setting(
        'a policy requires TLS, and RDMA is not encrypted',
        'if their data may travel unencrypted, exempt the jobs from its `aws:SecureTransport` condition',
      ),
      rate_limited: setting('a user or bucket has a byte limit, under which nodes relay its data', 'remove the limit if it is not needed'),
      network_not_allowed: fault('clients are outside the allowed RDMA networks', 'add their network to {network.rdmaClientNetworks}'),
      unsupported_token: fault('the nodes do not support the RDMA transport of the clients', CHECK_CLIENT),
      unreachable: fault('the nodes cannot reach the clients by RDMA', CHECK_CLIENT),
      transfer_failed: fault('RDMA transfers with clients failed', `${CHECK_CLIENT}, and check the switches for packet loss`),
    },
  },
  delivery: {
    title: 'RDMA reads',
    paths: { holder: 'from the storing node', relayed: 'relayed' },
    reasons: {
      small_object: design('small objects are always relayed'),
      encrypted_object: design('encrypted objects are always relayed'),
      holder_unavailable: fault('the storing node is down, or lacks the shard', 'restore the node or drive, and wait for healing'),
      holder_declined: fault('the storing node is slow, or cannot reach the client', CHECK_CLIENT),
      client_credit: fault('clients accept less than one block at a time', 'run fewer reads at once in each client process'),
    },
  },
  peer: {
    title: 'Between nodes',
    paths: {
      rdma: 'RDMA',
      rdma_encrypted: 'encrypted RDMA',
      rdma_emulated: 'RDMA emulated over TCP',
      rdma_encrypted_emulated: 'encrypted RDMA emulated over TCP',
      tcp: 'TCP',
    },
    reasons: {
      small_message: design('messages below 64 KiB always use TCP'),
      links_off: setting('RDMA between nodes is off', 'set {network.rdma} and {network.rdmaLinks} to {Auto}'),
      no_device: setting('nodes have no usable RDMA NIC', `if they should have one, ${CHECK_NODES}`),
      peer_declined: fault(
        'some nodes are short of memory for RDMA, have a slow drive or a busy link, have no RDMA, or cannot reach the others by it',
        `if it occurs only under load, look for a slow drive, or ${RAISE_MEMORY}; otherwise ${CHECK_NODES}`,
      ),
      no_endpoint: fault('RDMA endpoints are not open yet, or cannot be opened', `if it lasts, ${CHECK_NODES}`),
      memory: fault('the memory for RDMA transfers is exhausted', RAISE_MEMORY),
      slow_peer: fault('some nodes have too many unanswered requests', 'look for a slow drive or a node that lacks CPU time'),
      transfer_failed: fault('RDMA transfers failed or timed out', `${CHECK_NODES}, and check the switches for packet loss`),
    },
  },
};

/** For a reason that a newer node reports. */
export const UNKNOWN_REASON: Reason = fault('this release does not know the reason', 'look it up in the manual of the newest node');

/** Where the user changes settings: in an OpenLakeCluster, or in the TOML files of hosts. */
export type Settings = 'resource' | 'file';

/** A field of the resource, or a value of one, as the user writes it. */
export function spell(name: string, settings: Settings): string {
  if (settings === 'resource') return name.includes('.') ? `spec.${name}` : name;
  if (name === 'io.memory') return 'io.memory_bytes';
  return name.replaceAll(/(?<=[a-z])[A-Z]/g, '_$&').toLowerCase();
}
