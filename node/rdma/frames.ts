/** Reads the MTUs of a host's RoCE NICs. Nodes compare them, because large transfers hang without an error if the MTUs differ. */
import { DEVICES, interfacesOf, isIpoib } from './ports.ts';
import { sysfsAt } from './sysfs.ts';

export type Frames = { readonly interface: string; readonly mtuBytes: number };

/** The network interfaces of all RoCE devices. The MTU of an IPoIB interface has no effect on RDMA. */
export function readFrames(root = '/'): readonly Frames[] {
  const sysfs = sysfsAt(root);
  const names = sysfs.list(DEVICES).flatMap((device) => interfacesOf(sysfs, device));
  return [...new Set(names)].toSorted().flatMap((name) => {
    const mtu = sysfs.read('sys/class/net', name, 'mtu');
    return mtu === '' || isIpoib(sysfs, name) ? [] : [{ interface: name, mtuBytes: Number(mtu) }];
  });
}
