/**
 * Finds the RDMA devices that have become usable since the process started, or that a reload of their driver has replaced. A node and
 * libfabric list devices only once, so only a new process can use them.
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync, statSync } from 'node:fs';
import path from 'node:path';
import { listNics } from './nics.ts';
import { type AddressesOf, addressMarkOf, DEVICES, interfacesOf, openDevices, readDevice } from './ports.ts';
import { readOr, type Sysfs, sysfsAt } from './sysfs.ts';

export type DeviceSource = {
  /** `network.rdma_devices`. */
  readonly names?: readonly string[] | undefined;
  readonly root?: string;
  readonly addressesOf?: AddressesOf;
};

/** `id` stays the same, also in the next process, until the devices change. */
type Found = { readonly id: string; readonly names: string[] };

/** One way to use a device. Its key changes when the device is replaced. */
type Use = { readonly device: string; readonly key: string };

const VERBS = 'sys/class/infiniband_verbs';

export class NewDevices implements Disposable {
  readonly #source: DeviceSource;
  readonly #root: string;
  readonly #sysfs: Sysfs;
  /** The uses of each device, and the state in which they were read. */
  readonly #known = new Map<string, { readonly state: string; readonly uses: readonly Use[] }>();
  /** While a directory is open, its inode number cannot pass to its replacement. It does not keep a driver from being unloaded. */
  readonly #descriptors: number[];
  readonly #openAtStart: readonly string[];
  readonly #keysAtStart: ReadonlySet<string>;
  #lastId = '';

  /** Call it before the node lists its devices, so that no change falls between the two. */
  constructor(source: DeviceSource) {
    this.#source = source;
    this.#root = source.root ?? '/';
    this.#sysfs = sysfsAt(this.#root);
    this.#openAtStart = openDevices(this.#sysfs);
    const directories = this.#openAtStart.flatMap((name) => this.#directoriesOf(name));
    this.#descriptors = directories.flatMap((directory) => readOr([], () => [openSync(directory, 'r')]));
    this.#keysAtStart = new Set(this.#readUses().map(({ key }) => key));
  }

  /** The new devices, if the previous call found the same. Ports come up one after the other, and one restart should find them all. */
  look(): Found | undefined {
    const uses = this.#readUses();
    // Inode numbers repeat after a reboot.
    const boot = this.#sysfs.read('proc/sys/kernel/random/boot_id');
    const id = createHash('sha256').update(JSON.stringify({ boot, uses })).digest('hex').slice(0, 16);
    const isSettled = id === this.#lastId;
    this.#lastId = id;
    const names = [...new Set(uses.filter(({ key }) => !this.#keysAtStart.has(key)).map(({ device }) => device))];
    return names.length > 0 && isSettled ? { id, names } : undefined;
  }

  [Symbol.dispose](): void {
    for (const descriptor of this.#descriptors.splice(0)) closeSync(descriptor);
  }

  #readUses(): Use[] {
    const { names = [] } = this.#source;
    const open = openDevices(this.#sysfs);
    // After a reload, a device may have another device file, which only a new container gets.
    const mayOpen = (name: string): boolean => open.includes(name) || this.#openAtStart.includes(name);
    // SR-IOV virtual functions come and go with the pods of jobs.
    const isWanted = (name: string): boolean =>
      !this.#sysfs.has(DEVICES, name, 'device/physfn') || [name, ...interfacesOf(this.#sysfs, name)].some((own) => names.includes(own));
    const devices = this.#sysfs.list(DEVICES).filter((name) => mayOpen(name) && isWanted(name));
    return devices.flatMap((name) => this.#usesOf(name));
  }

  /** GID tables take hundreds of reads, which block the control plane. So they are read only if the device can have gained a use. */
  #usesOf(name: string): readonly Use[] {
    const inodes = this.#directoriesOf(name).map((directory) => readOr(0n, () => statSync(directory, { bigint: true }).ino));
    const ports = this.#sysfs.list(DEVICES, name, 'ports');
    const active = ports.filter((port) => this.#sysfs.read(DEVICES, name, 'ports', port, 'state').endsWith(' ACTIVE'));
    if (active.length === 0) return [];
    const addresses = active.map((port) => addressMarkOf(this.#sysfs, `${DEVICES}/${name}/ports/${port}`, this.#source.addressesOf));
    const state = JSON.stringify({ inodes: inodes.map(String), active, addresses });
    const known = this.#known.get(name);
    if (known?.state === state) return known.uses;

    const nics = listNics([{ ...readDevice(this.#sysfs, name, this.#source.addressesOf), isOpen: true }], this.#source.names);
    const roles = nics.flatMap(({ port, link }) => [`${port.number}/clients`, ...(link === undefined ? [] : [`${port.number}/nodes`])]);
    const uses = roles.map((role) => ({ device: name, key: [name, ...inodes, role].join(' ') }));
    this.#known.set(name, { state, uses });
    return uses;
  }

  /** The kernel creates these again when it registers a device, also under the same name. */
  #directoriesOf(device: string): string[] {
    const files = this.#sysfs.list(VERBS).filter((file) => this.#sysfs.read(VERBS, file, 'ibdev') === device);
    return [path.join(this.#root, DEVICES, device), ...files.map((file) => path.join(this.#root, VERBS, file))];
  }
}
