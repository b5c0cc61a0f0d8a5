/** Directory trees with the files that Linux shows for RDMA devices. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { type Device, readDevices } from '../../../node/rdma/ports.ts';

export type Files = Readonly<Record<string, string>>;

/** Returns the root, which is removed after the test. */
export function writeTree(t: TestContext, files: Files): string {
  const root = mkdtempSync(path.join(tmpdir(), 'openlake-sysfs-'));
  t.after(() => rmSync(root, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    writeFileSync(path.join(root, name), text);
  }
  return root;
}

/** What lets a process use the device mlx5_INDEX. */
export function deviceFiles(index: number): Files {
  return {
    [`sys/class/infiniband_verbs/uverbs${index}/ibdev`]: `mlx5_${index}\n`,
    [`dev/infiniband/uverbs${index}`]: '',
    'dev/infiniband/rdma_cm': '',
  };
}

/** An active port of mlx5_0, whose GUID ends with its number. */
export function infiniBandPort(port: number): Files {
  const at = `sys/class/infiniband/mlx5_0/ports/${port}`;
  return {
    ...deviceFiles(0),
    [`${at}/state`]: '4: ACTIVE\n',
    [`${at}/link_layer`]: 'InfiniBand\n',
    [`${at}/rate`]: '400 Gb/sec (4X NDR)\n',
    [`${at}/gids/0`]: `fe80:0000:0000:0000:a088:c203:004a:1b0${port}\n`,
    [`${at}/gids/1`]: 'fe80:0000:0000:0000:0000:0000:0000:0000\n',
    [`${at}/gid_attrs/types/0`]: 'IB/RoCE v1\n',
  };
}

/** An IPoIB interface of that port. Its hardware address consists of a queue pair number and the port's GID. */
export function ipoibInterface(name: string, port: number): Files {
  return {
    [`sys/class/infiniband/mlx5_0/device/net/${name}/type`]: '32\n',
    [`sys/class/net/${name}/type`]: '32\n',
    [`sys/class/net/${name}/mtu`]: '2044\n',
    [`sys/class/net/${name}/address`]: `00:00:10:49:fe:80:00:00:00:00:00:00:a0:88:c2:03:00:4a:1b:0${port}\n`,
  };
}

/** The device mlx5_INDEX with one active port, whose interface is ethINDEX or ibINDEX. Its VLAN is ethINDEX.100. */
export type SampleNic = {
  readonly gbps: number;
  readonly address?: string;
  readonly vlanAddress?: string;
  readonly isInfiniBand?: boolean;
};

export function nicFiles(nics: readonly SampleNic[]): Files {
  return Object.fromEntries(nics.flatMap((nic, index) => Object.entries(filesOfNic(nic, index))));
}

/** The host has the addresses of `nics`, and none that `more` adds. */
export function sampleDevices(t: TestContext, nics: readonly SampleNic[], more: Files = {}): readonly Device[] {
  const addressesOf = (name: string): readonly string[] => {
    const [, index, vlan] = /^(?:ib|eth)(\d+)(\.100)?$/.exec(name) ?? [];
    return [nics[Number(index)]?.[vlan === undefined ? 'address' : 'vlanAddress'] ?? []].flat();
  };
  return readDevices(writeTree(t, { ...nicFiles(nics), ...more }), addressesOf);
}

function filesOfNic({ gbps, address, vlanAddress, isInfiniBand = false }: SampleNic, index: number): Files {
  const at = `sys/class/infiniband/mlx5_${index}/ports/1`;
  const guid = `a088:c203:004a:${String(index).padStart(4, '0')}`;
  const port = {
    ...deviceFiles(index),
    [`${at}/state`]: '4: ACTIVE\n',
    [`${at}/link_layer`]: isInfiniBand ? 'InfiniBand\n' : 'Ethernet\n',
    [`${at}/rate`]: `${gbps} Gb/sec\n`,
    [`${at}/gids/0`]: `fe80:0000:0000:0000:${guid}\n`,
  };
  if (address === undefined) return port;
  if (isInfiniBand) return { ...port, [`sys/class/net/ib${index}/type`]: '32\n', [`sys/class/net/ib${index}/address`]: `${guid}\n` };
  const vlan = vlanAddress === undefined ? {} : roceAddress(index, { entry: 2, name: `eth${index}.100`, address: vlanAddress });
  return { ...port, ...roceAddress(index, { entry: 1, name: `eth${index}`, address }), ...vlan };
}

/** An entry in the GID table of mlx5_INDEX. An IPv6 address must be written in full. */
export function roceAddress(index: number, { entry, name, address }: { entry: number; name: string; address: string }): Files {
  const at = `sys/class/infiniband/mlx5_${index}/ports/1`;
  const hex = Buffer.from(address.split('.').map(Number)).toString('hex');
  return {
    [`${at}/gids/${entry}`]: address.includes(':') ? address : `0000:0000:0000:0000:0000:ffff:${hex.slice(0, 4)}:${hex.slice(4)}\n`,
    [`${at}/gid_attrs/types/${entry}`]: 'RoCE v2\n',
    [`${at}/gid_attrs/ndevs/${entry}`]: `${name}\n`,
    [`sys/class/net/${name}/mtu`]: '9000\n',
  };
}
