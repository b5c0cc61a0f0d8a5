/** Looks for RDMA devices that the node can use only after a restart. The operator reads them from `GET /v1/info`, and decides. */
import type { NewDevicesView } from '../../admin/schemas.ts';
import type { NodeConfig } from '../../config/schema.ts';
import { every } from '../../engine/clock.ts';
import { NewDevices } from '../../rdma/new-devices.ts';
import type { Log } from '../log.ts';

/** Also how long devices must stay unchanged before they are reported. */
const LOOK_EVERY_MS = 15_000;

export type DeviceWatch = Disposable & { readonly found: () => NewDevicesView | undefined };

/** Undefined if RDMA is off. */
export function watchDevices({ network = {} }: NodeConfig, log: Log): DeviceWatch | undefined {
  if (network.rdma === 'off') return undefined;
  const devices = new NewDevices({ names: network.rdma_devices });
  let found: NewDevicesView | undefined;
  const look = (): void => {
    const before = found;
    found = devices.look();
    if (found === undefined || found.id === before?.id) return;
    log.warn('RDMA devices have appeared or were replaced: the node uses them after a restart', { devices: found.names.join(' ') });
  };
  const timer = every(LOOK_EVERY_MS, look, { background: true });
  return {
    found: () => found,
    [Symbol.dispose]: () => {
      timer[Symbol.dispose]();
      devices[Symbol.dispose]();
    },
  };
}
