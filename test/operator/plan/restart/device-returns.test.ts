/** A pod that runs without its RDMA device restarts when the device appears: once, and through the gates of a rollout. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { APPROVE_ROLLOUT } from '../../../../operator/api/annotations.ts';
import { devicesOf } from '../../../../operator/observe/pods.ts';
import { type Machine, PodFleet } from './pod-fleet.ts';

const [A, B] = ['rdma/a', 'rdma/b'];
/** Seconds in which a pod can time out twice. */
const LONG = 450;
const RAW_DRIVES = { drives: { devices: { paths: ['/dev/disk/by-id/nvme-0'] } } };

const heldBy = ({ pod }: Machine): string[] => (pod?.status?.phase === 'Running' ? devicesOf(pod.spec) : ['not running']);
const reporting = (id: string): Machine['rdma'] => ({ newDevices: { id, names: ['mlx5_0'] } });

function startFleet(resources: readonly string[], ofPool: object = {}): PodFleet {
  return new PodFleet(({ spec, pool }) => {
    if (resources.length > 0) spec['transport'] = { rdma: { resources } };
    Object.assign(pool, ofPool);
  }, resources);
}

/** Reboots these machines into a kernel whose driver is late, until their pods run without devices. */
function reboot(fleet: PodFleet, machines: readonly Machine[]): void {
  for (const machine of machines) Object.assign(machine, { pod: undefined, advertised: [] });
  fleet.run(LONG);
  assert.deepEqual(machines.flatMap(heldBy), []);
  for (const machine of machines) machine.restarts = 0;
  Object.assign(fleet.down, { most: 0, seconds: 0 });
}

for (const crashes of [false, true]) {
  const operator = crashes ? 'an operator that is killed after each deletion' : 'one operator';

  test(`pods get a late device one after the other, under ${operator}`, () => {
    const fleet = Object.assign(startFleet([A]), { crashes });
    reboot(fleet, fleet.machines.slice(1));
    for (const machine of fleet.machines) machine.advertised = [A];
    fleet.run(LONG);
    assert.deepEqual([fleet.restarts, fleet.down.most], [[0, 1, 1, 1], 1]);
    assert.deepEqual(fleet.machines.map(heldBy), [[A], [A], [A], [A]]);
    const { cause, done, total } = fleet.status.rollout ?? {};
    assert.deepEqual([cause, done, total, fleet.status.rdmaReturns], ['RDMA devices', 3, 3, undefined]);
  });

  test(`if a job takes the device first, the pod runs without it until it appears again, under ${operator}`, () => {
    const fleet = Object.assign(startFleet([A]), { crashes });
    const machine = fleet.machine(2);
    reboot(fleet, [machine]);
    Object.assign(machine, { advertised: [A], heldByJobs: [A] });
    fleet.run(LONG);
    assert.deepEqual([fleet.restarts, heldBy(machine)], [[0, 0, 2, 0], []], 'one restart, and the replacement of the unschedulable pod');
    Object.assign(machine, { advertised: [], heldByJobs: [] });
    fleet.run(LONG);
    machine.advertised = [A];
    fleet.run(LONG);
    assert.deepEqual([machine.restarts, heldBy(machine)], [3, [A]]);
  });

  test(`a privileged pod restarts once for each reload, even if that does not help, under ${operator}`, () => {
    const fleet = Object.assign(startFleet([], RAW_DRIVES), { crashes });
    const machine = fleet.machine(1);
    for (const [index, id] of ['first', 'second'].entries()) {
      machine.rdma = reporting(id);
      machine.admit = () => Object.assign(machine, { rdma: reporting(id) });
      fleet.run(LONG);
      assert.deepEqual(fleet.restarts, [0, index + 1, 0, 0]);
    }
  });
}

/** A pod that has restarted for its device in vain, because jobs hold it. */
function startOutbid(): { readonly fleet: PodFleet; readonly machine: Machine } {
  const fleet = startFleet([A]);
  const machine = fleet.machine(2);
  reboot(fleet, [machine]);
  Object.assign(machine, { advertised: [A], heldByJobs: [A] });
  fleet.run(LONG);
  machine.restarts = 0;
  fleet.down.seconds = 0;
  return { fleet, machine };
}

test('restarts of the device plugin do not repeat a restart that was in vain', () => {
  const { fleet, machine } = startOutbid();
  for (const seconds of [10, 240, 240]) {
    machine.advertised = [];
    fleet.run(seconds);
    machine.advertised = [A];
    fleet.run(LONG);
  }
  assert.deepEqual([machine.restarts, fleet.down.seconds], [0, 0]);
});

test('a reboot ends the jobs, so the pod restarts for the device however soon it is back', () => {
  const { fleet, machine } = startOutbid();
  Object.assign(machine, { advertised: [], heldByJobs: [], refuse: () => 'ContainerCreating' });
  delete machine.pod?.status;
  fleet.run(10);
  machine.refuse = () => undefined;
  fleet.run(30);
  machine.advertised = [A];
  fleet.run(LONG);
  assert.deepEqual([machine.restarts, heldBy(machine)], [1, [A]]);
});

test('a webhook that removes the device causes no loop', () => {
  const fleet = startFleet([A]);
  const machine = fleet.machine(0);
  machine.admit = (pod) => delete pod.spec?.containers[0]?.resources?.limits;
  machine.pod = undefined;
  fleet.run(LONG);
  assert.deepEqual(fleet.restarts, [1, 0, 0, 0]);
});

test('a pod that restarts for one rail does not wait for another', () => {
  const fleet = startFleet([A, B]);
  const machine = fleet.machine(2);
  reboot(fleet, [machine]);
  machine.advertised = [A];
  fleet.run(LONG);
  assert.deepEqual([machine.restarts, heldBy(machine)], [1, [A]]);
  machine.advertised = [A, B];
  fleet.run(LONG);
  assert.deepEqual(
    [fleet.restarts, heldBy(machine)],
    [
      [0, 0, 2, 0],
      [A, B],
    ],
  );
  assert.ok(fleet.down.seconds < 180);
});

test('the timeout of another pod, whenever it comes, does not cost a pod the device that it restarts for', () => {
  for (let seconds = 150; seconds <= 190; seconds += 5) {
    const fleet = startFleet([A]);
    const [early, late] = [fleet.machine(1), fleet.machine(2)];
    // So that the sets can spare both.
    fleet.edit({ update: { availability: 'Readable' } });
    reboot(fleet, [early]);
    Object.assign(late, { pod: undefined, advertised: [] });
    fleet.run(seconds);
    early.advertised = [A];
    fleet.run(300);
    assert.deepEqual([fleet.restarts, heldBy(early), heldBy(late)], [[0, 1, 1, 0], [A], []], `after ${seconds} s`);
  }
});

test('a reload waits for the driver and for the device plugin', () => {
  const fleet = startFleet([A]);
  const machine = fleet.machine(3);
  const loading = { 'network.nvidia.com/operator.mofed.wait': 'true' };
  machine.rdma = reporting('first');
  for (const [state, restarts] of [
    [{ labels: loading }, 0],
    [{ labels: {}, advertised: [] }, 0],
    [{ advertised: [A] }, 1],
  ] as const) {
    Object.assign(machine, state);
    fleet.run(300);
    assert.deepEqual([machine.restarts, heldBy(machine)], [restarts, [A]]);
  }
});

test('a privileged pod that has restarted for the driver does not restart for the device plugin too', () => {
  const fleet = startFleet([A], RAW_DRIVES);
  const machine = fleet.machine(0);
  reboot(fleet, [machine]);
  machine.rdma = reporting('first');
  fleet.run(120);
  Object.assign(machine, { advertised: [A], rdma: { devices: [{ name: 'mlx5_0', provider: 'verbs;ofi_rxm', endpoints: 0 }] } });
  fleet.run(LONG);
  assert.deepEqual([fleet.restarts, heldBy(machine)], [[1, 0, 0, 0], []]);
});

test('the restart waits while the resource is paused, and each one needs its own approval', () => {
  const fleet = startFleet([], RAW_DRIVES);
  fleet.edit({ paused: true });
  fleet.machine(0).rdma = reporting('first');
  fleet.run(120);
  fleet.edit({ paused: false, update: { type: 'OnApproval' } });
  for (const [index, id] of ['first', 'second'].entries()) {
    fleet.machine(0).rdma = reporting(id);
    fleet.run(120);
    assert.deepEqual([fleet.machine(0).restarts, fleet.status.rollout?.blockedReason], [index, 'WaitingForApproval']);
    fleet.annotate({ [APPROVE_ROLLOUT]: fleet.status.rollout?.id ?? '' });
    fleet.run(120);
    assert.deepEqual(fleet.restarts, [index + 1, 0, 0, 0]);
  }
});

test('nothing restarts for devices where RDMA is off', () => {
  const fleet = new PodFleet(({ spec }) => Object.assign(spec, { network: { rdma: 'Off' } }), [A]);
  fleet.machine(0).rdma = reporting('first');
  fleet.run(120);
  assert.deepEqual(fleet.restarts, [0, 0, 0, 0]);
});

test('no pod restarts while an outdated CRD drops the record of its restart', () => {
  const fleet = startFleet([A]);
  const { stores } = fleet;
  fleet.stores = ({ rdmaReturns: _dropped, ...status }) => status;
  const machine = fleet.machine(2);
  reboot(fleet, [machine]);
  machine.advertised = [A];
  fleet.machine(1).rdma = reporting('first');
  fleet.run(LONG);
  assert.deepEqual(fleet.restarts, [0, 0, 0, 0]);
  fleet.stores = stores;
  fleet.run(LONG);
  assert.deepEqual([fleet.restarts, heldBy(machine)], [[0, 1, 1, 0], [A]]);
});

test('an operator that finds no record, as after an upgrade, restarts only the pod that gains a device', () => {
  const fleet = startFleet([A]);
  const { stores } = fleet;
  fleet.stores = ({ rdmaReturns: _unknown, ...status }) => status;
  reboot(fleet, [fleet.machine(1), fleet.machine(2)]);
  fleet.machine(1).advertised = [A];
  fleet.machine(3).advertised = [];
  fleet.stores = stores;
  fleet.run(LONG);
  assert.deepEqual(fleet.restarts, [0, 1, 0, 0]);
});

test('the restart waits while its erasure set cannot spare the member', () => {
  const fleet = startFleet([A]);
  const [late, broken] = [fleet.machine(1), fleet.machine(2)];
  reboot(fleet, [late]);
  Object.assign(broken, { pod: undefined, refuse: () => 'CrashLoopBackOff' });
  late.advertised = [A];
  fleet.run(LONG);
  assert.deepEqual(fleet.restarts, [0, 0, 0, 0]);
  broken.refuse = () => undefined;
  fleet.run(120);
  assert.deepEqual([fleet.restarts, fleet.down.most], [[0, 1, 0, 0], 1]);
});
