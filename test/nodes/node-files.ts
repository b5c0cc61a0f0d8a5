/** Configuration files for the programs of a node: containerd, the network plugin, kubelet and kube-proxy. */
import { join } from 'node:path';
import { stringify } from 'smol-toml';
import { packagesFolder } from '../provision/node-tools.mjs';

/** The variable in which test/nodes/run.ts names the cgroup for all nodes. */
export const CGROUP = 'OPENLAKE_NODES_CGROUP';

/** The network of the nodes. It exists only in network namespaces that the tests make. */
export const LAN = { gateway: '198.18.0.1', pods: '198.18.0.0/16' } as const;
export const REGISTRY = 'registry.example.com';
/** There is no DNS server: names of Services are not resolved. */
const DNS = '10.0.0.10';
export const CONTAINERD_SOCKET = '/run/containerd/containerd.sock';

export type Place = {
  readonly name: string;
  readonly address: string;
  /** The first three numbers of the addresses of its pods. */
  readonly podBlock: string;
  /** The node's cgroup. Without it, each kubelet would remove the pods of the others. */
  readonly cgroup: string;
  /** The folder of these files. */
  readonly folder: string;
  /** The file of the CA that has signed the registry's certificate. */
  readonly registryCa: string;
};

/** The content of each file, by name. */
export function nodeFiles(place: Place): Readonly<Record<string, string>> {
  return {
    'containerd.toml': stringify(containerd(place.folder)),
    [`registries/${REGISTRY}/hosts.toml`]: stringify({ server: `https://${REGISTRY}`, ca: place.registryCa }),
    'network/pods.conflist': JSON.stringify(podNetwork(place.podBlock)),
    'kubelet.json': JSON.stringify(kubelet(place)),
  };
}

function containerd(folder: string): object {
  const runtime = {
    runtime_type: 'io.containerd.runc.v2',
    options: { BinaryName: join(packagesFolder, 'usr/sbin/runc'), SystemdCgroup: false },
  };
  return {
    version: 3,
    root: '/var/lib/containerd',
    state: '/run/containerd',
    grpc: { address: CONTAINERD_SOCKET },
    plugins: {
      'io.containerd.cri.v1.images': {
        pinned_images: { sandbox: `${REGISTRY}/pause:1` },
        registry: { config_path: join(folder, 'registries') },
      },
      'io.containerd.cri.v1.runtime': {
        // Or pods would be killed last when the machine runs out of memory.
        restrict_oom_score_adj: true,
        cni: { bin_dirs: [join(packagesFolder, 'usr/lib/cni')], conf_dir: join(folder, 'network') },
        containerd: { runtimes: { runc: runtime } },
      },
    },
  };
}

function podNetwork(block: string): object {
  const ipam = {
    type: 'host-local',
    dataDir: '/run/pod-addresses',
    ranges: [[{ subnet: `${block}.0/24` }]],
    routes: [{ dst: '0.0.0.0/0' }],
  };
  const bridge = { type: 'bridge', bridge: 'pods', isGateway: true, hairpinMode: true, ipam };
  return { cniVersion: '1.0.0', name: 'pods', plugins: [bridge] };
}

function kubelet({ address, cgroup }: Place): object {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    address,
    // Only the control plane and the other nodes can reach it.
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    containerRuntimeEndpoint: `unix://${CONTAINERD_SOCKET}`,
    failCgroupV1: false,
    cgroupDriver: 'cgroupfs',
    cgroupRoot: cgroup,
    // Or it would be killed last when the machine runs out of memory.
    oomScoreAdj: 0,
    resolvConf: '',
    clusterDomain: 'cluster.local',
    clusterDNS: [DNS],
    volumePluginDir: '/var/lib/kubelet/volume-plugins',
    // The disk belongs to the whole machine, so this node must not evict pods when it is full.
    evictionHard: {
      'memory.available': '100Mi',
      'nodefs.available': '1%',
      'imagefs.available': '1%',
      'nodefs.inodesFree': '1%',
      'imagefs.inodesFree': '1%',
    },
    imageGCHighThresholdPercent: 100,
    imageGCLowThresholdPercent: 99,
  };
}
