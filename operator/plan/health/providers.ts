/**
 * Whether a cloud or Cluster API can delete the machine of a Node that no platform has labeled. The scheme of its `providerID` tells.
 *
 * A scheme that is unknown counts as a cloud: there are far more of those, and the wrong guess costs one line instead of the data.
 */
import type { Candidate } from '../snapshot.ts';

/** Provisioners and hosting companies. So is every provider with `metal` in its name, such as `metal3` and `baremetalhost`. */
const BARE_METAL: readonly string[] = [
  'byoh',
  'cherryservers',
  'eks-hybrid',
  'elemental',
  'hivelocity',
  'hrobot',
  'ironic',
  'maas',
  'packet',
  'phoenixnap',
  'remote-machine',
  'sidero',
  'tinkerbell',
];

/** These serve virtual machines too, and tell servers apart after the scheme. */
const BARE_METAL_PREFIXES: readonly string[] = ['hcloud://bm-', 'talos://metal/'];

/** Nodes that are containers on a developer's machine. */
const LOCAL: readonly string[] = ['docker', 'kind', 'kwok', 'minikube'];

/** Distributions give their ID to any machine, and a hypervisor deletes none automatically. The empty scheme is that of a Node without an ID. */
const UNMANAGED: readonly string[] = ['', 'k0s', 'k3s', 'rke2', 'harvester', 'nutanix', 'proxmox', 'vsphere'];

/** Rancher has such a Machine for each host that an administrator has registered, and cannot delete the host. */
const REGISTERED_MACHINE = /^custom-[0-9a-f]{12}$/;

export function isProviderManaged({ providerId = '', machineName }: Pick<Candidate, 'providerId' | 'machineName'>): boolean {
  const [scheme = ''] = providerId.toLowerCase().split(':');
  const isBareMetal =
    scheme.includes('metal') || BARE_METAL.includes(scheme) || BARE_METAL_PREFIXES.some((prefix) => providerId.startsWith(prefix));
  if (isBareMetal || LOCAL.includes(scheme)) return false;
  return !UNMANAGED.includes(scheme) || (machineName !== undefined && !REGISTERED_MACHINE.test(machineName));
}
