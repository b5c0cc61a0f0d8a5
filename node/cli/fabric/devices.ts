/** Reads the RDMA devices of this host from /sys, /dev and /proc. Only tests pass a `root` other than /. */
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import path from 'node:path';

export type Port = {
  readonly number: number;
  /** Such as ACTIVE, INIT or DOWN. */
  readonly state: string;
  readonly linkLayer: string;
  readonly rate: string;
  /** The network interface of an Ethernet port, with its MTU. */
  readonly interface: { readonly name: string; readonly mtuBytes: number } | undefined;
  /** IPv4 addresses that it can be reached at by RoCE v2. */
  readonly addresses: readonly string[];
};

export type Device = {
  readonly name: string;
  readonly ports: readonly Port[];
  /** Whether this process can access the device file. */
  readonly isOpen: boolean;
};

export type Machine = {
  readonly devices: readonly Device[];
  /** Network interfaces whose NIC supports RDMA, but which have no RDMA device. */
  readonly idle: readonly { readonly interface: string; readonly driver: string }[];
  /** Whether connections can be made: /dev/infiniband/rdma_cm. */
  readonly hasConnections: boolean;
  /** Memory that may be locked; undefined without a limit. */
  readonly lockedBytes: number | undefined;
  /** Whether this process may lock more than that. */
  readonly mayLock: boolean;
  readonly inPod: boolean;
};

/** For each network driver, the kernel module that provides RDMA on its NICs. */
export const RDMA_MODULES: Readonly<Record<string, string>> = {
  mlx5_core: 'mlx5_ib',
  mlx4_core: 'mlx4_ib',
  bnxt_en: 'bnxt_re',
  ice: 'irdma',
  i40e: 'irdma',
  qede: 'qedr',
  cxgb4: 'iw_cxgb4',
  hns3: 'hns_roce_hw_v2',
};

const CAP_IPC_LOCK = 14n;

export function readMachine(root = '/'): Machine {
  const at = (...names: readonly string[]): string => path.join(root, ...names);
  const read = (...names: readonly string[]): string => (existsSync(at(...names)) ? readFileSync(at(...names), 'utf8').trim() : '');
  const list = (...names: readonly string[]): readonly string[] => (existsSync(at(...names)) ? readdirSync(at(...names)).toSorted() : []);

  const readPort = (device: string, number: string): Port => {
    const port = ['sys/class/infiniband', device, 'ports', number];
    const gids = list(...port, 'gids').filter((index) => !/^[0:]*$/.test(read(...port, 'gids', index)));
    const interfaces = gids.map((index) => readOr('', () => read(...port, 'gid_attrs/ndevs', index))).filter((name) => name !== '');
    const [name] = interfaces;
    const types = gids.map((index) => [read(...port, 'gids', index), readOr('', () => read(...port, 'gid_attrs/types', index))] as const);
    return {
      number: Number(number),
      state: read(...port, 'state').replace(/^\d+: */, ''),
      linkLayer: read(...port, 'link_layer'),
      rate: read(...port, 'rate'),
      interface: name === undefined ? undefined : { name, mtuBytes: Number(read('sys/class/net', name, 'mtu')) },
      addresses: types.flatMap(([gid, type]) => (type === 'IB/RoCE v1' ? [] : addressOf(gid))),
    };
  };

  const names = list('sys/class/infiniband');
  const files = list('sys/class/infiniband_verbs').map((file) => [read('sys/class/infiniband_verbs', file, 'ibdev'), file] as const);
  const devices = names.map((name) => ({
    name,
    ports: list('sys/class/infiniband', name, 'ports').map((number) => readPort(name, number)),
    isOpen: files.some(([device, file]) => device === name && existsSync(at('dev/infiniband', file))),
  }));
  const [, locked = 'unlimited'] = /^Max locked memory +(\S+)/m.exec(read('proc/self/limits')) ?? [];
  const [, effective = '0'] = /^CapEff:\s*([0-9a-f]+)/m.exec(read('proc/self/status')) ?? [];
  return {
    devices,
    idle: list('sys/class/net').flatMap((name) => {
      const driver = readOr('', () => path.basename(realpathSync(at('sys/class/net', name, 'device/driver'))));
      const isUsed = existsSync(at('sys/class/net', name, 'device/infiniband'));
      return driver in RDMA_MODULES && !isUsed ? [{ interface: name, driver }] : [];
    }),
    hasConnections: existsSync(at('dev/infiniband/rdma_cm')),
    lockedBytes: locked === 'unlimited' ? undefined : Number(locked),
    mayLock: ((BigInt(`0x${effective}`) >> CAP_IPC_LOCK) & 1n) === 1n,
    inPod: existsSync(at('var/run/secrets/kubernetes.io')),
  };
}

/** The IPv4 address in a GID. */
function addressOf(gid: string): readonly string[] {
  const digits = /^(?:0000:){5}ffff:(..)(..):(..)(..)$/.exec(gid)?.slice(1);
  return digits === undefined ? [] : [digits.map((byte) => Number.parseInt(byte, 16)).join('.')];
}

/** The kernel answers with an error for entries that are not in use. */
function readOr(otherwise: string, read: () => string): string {
  try {
    return read();
  } catch {
    return otherwise;
  }
}
