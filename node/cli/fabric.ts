/**
 * `openlake fabric check`: diagnoses whether this host or pod can use RDMA, and suggests fixes.
 *
 * Exit codes: 0 RDMA is available, 1 it is not, 2 usage error.
 */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { loadNodeConfig } from '../config/load.ts';
import { recommendedMemoryBytes } from '../config/memory.ts';
import { mostCores } from '../config/memory-need.ts';
import { type FabricTools, loadAddon } from '../engine/addon.ts';
import { describeUses } from '../rdma/nic-uses.ts';
import { listNics, type Nic } from '../rdma/nics.ts';
import { prepareFabricEnvironment } from '../runtime/fabric-environment.ts';
import { messageOf } from '../text/message-of.ts';
import { describeArp, diagnoseArp, readSharedSubnets, type SharedSubnet } from './fabric/arp.ts';
import { type Machine, readMachine } from './fabric/devices.ts';
import { diagnoseHost, type Finding, NIC_PROVIDER, type Requirements, usableDevices } from './fabric/findings.ts';
import { askOthers } from './fabric/others.ts';
import { diagnoseProbes, type Probe, provenDevices } from './fabric/probes.ts';
import { describeQos, diagnoseQos, type PortQos, readQos } from './fabric/qos.ts';

const HELP = `Usage: openlake fabric check [--config FILE] [--json]

Reports whether nodes on this host can use RDMA and over which devices, and how to fix what prevents it. It transfers
data through each device to this host, which tests no cable or switch. In a pod: kubectl exec POD -- openlake fabric check

  --config FILE  the node's TOML: also checks its devices, traffic class and memory budget, and compares the MTU with
                 that of the other nodes. In a pod, the file is found automatically
  --json         print JSON
  --help         show this help`;

const NEXT_STEP = 'No cable or switch was tested. From a client, run: python -m openlake check s3://BUCKET/ --transport verbs';

const HEADINGS: Readonly<Record<Finding['kind'], string>> = {
  stops: 'No RDMA',
  slows: 'Slow',
  excludes: 'Not used',
  limits: 'Clients only',
};

type Report = {
  readonly machine: Machine;
  readonly tools: FabricTools;
  readonly nics: readonly Nic[];
  readonly qos: readonly PortQos[];
  readonly sharedSubnets: readonly SharedSubnet[];
  readonly probes: readonly Probe[];
  readonly findings: readonly Finding[];
};

const isFatal = ({ kind }: Finding): boolean => kind === 'stops';

async function examine(requirements: Requirements): Promise<Report> {
  const machine = readMachine();
  prepareFabricEnvironment();
  const tools = loadAddon().inspectFabric();
  const ofHost = diagnoseHost(machine, tools, requirements);
  const usable = usableDevices(machine, requirements);
  const nics = listNics(machine.devices, requirements.devices);
  const qos = readQos(usable);
  const sharedSubnets = readSharedSubnets(nics);
  // A transfer that is known to fail would only hide the root cause.
  const names = ofHost.some(isFatal) ? [] : usable.map(({ name }) => name);
  const probes = names.length === 0 ? [] : await loadAddon().probeRdma(names);
  const findings = [
    ...ofHost,
    ...diagnoseProbes(names, probes),
    ...qos.flatMap((port) => diagnoseQos(port, requirements.trafficClass)),
    ...sharedSubnets.flatMap(diagnoseArp),
  ];
  return { machine, tools, nics, qos, sharedSubnets, probes, findings };
}

function formatReport({ machine, tools, nics, qos, sharedSubnets, probes, findings }: Report, requirements: Requirements): string {
  const ports = machine.devices.flatMap(({ name, ports: all }) =>
    all.map(({ number, state, linkLayer, rate, interface: of, addresses }) => {
      const over = of === undefined ? '' : ` over ${[of.name, ...addresses].join(' ')} (MTU ${of.mtuBytes})`;
      return `${name} port ${number}: ${state}, ${linkLayer}${over}, ${rate}`;
    }),
  );
  const found = new Set(tools.interfaces.filter(({ provider }) => provider === NIC_PROVIDER).map(({ domain }) => domain));
  const library = tools.release ? `libfabric ${tools.release} finds ${[...found].join(', ') || 'no RDMA device'}` : 'no libfabric';
  const classes = qos.map((port) => describeQos(port, requirements.trafficClass));
  const problems = findings.map(({ kind, what, remedy }) => `\n${HEADINGS[kind]}: ${what}.\n  ${remedy}`);
  const names = usableDevices(machine, requirements).map(({ name }) => name);
  const proven = provenDevices(names, probes).join(', ');
  const uses = requirements.areLinksOff === true ? undefined : describeUses(nics);
  const available = [
    `\nRDMA is available over ${proven}: a test transfer succeeded on each.`,
    ...(uses === undefined ? [] : [`Use of the NICs: ${uses}.`]),
    NEXT_STEP,
  ];
  return [...ports, ...classes, ...sharedSubnets.map(describeArp), library, ...problems, ...(findings.some(isFatal) ? [] : available)].join(
    '\n',
  );
}

/** What the local node's configuration requires. Without a configuration there is nothing to compare with. */
async function readRequirements(file: string | undefined): Promise<Requirements> {
  const ofPod = `/etc/openlake/${process.env['NODE_NAME'] ?? 'node'}.toml`;
  if (file === undefined && !existsSync(ofPod)) return { devices: [], others: [] };
  const config = loadNodeConfig(file ?? ofPod);
  return {
    devices: config.network?.rdma_devices ?? [],
    areLinksOff: config.network?.rdma === 'off' || config.network?.rdma_links === 'off',
    others: await askOthers(config),
    memoryBytes: config.io.memory_bytes,
    cores: mostCores(config.io.cores, config.drives.length),
    layout: { nodes: config.nodes.length, sets: config.sets, drivesBudgetBytes: recommendedMemoryBytes(config.drives) },
    trafficClass: config.network?.rdma_traffic_class,
  };
}

async function main(words: readonly string[]): Promise<number> {
  if (words.length === 0 || words.includes('--help') || words.includes('-h')) {
    console.log(HELP);
    return words.length === 0 ? 2 : 0;
  }
  const { values, positionals } = parseArgs({
    args: [...words],
    options: { json: { type: 'boolean' }, config: { type: 'string' } },
    allowPositionals: true,
  });
  if (positionals.join(' ') !== 'check') throw new Error(`the action is '${positionals.join(' ')}': expected check`);
  const requirements = await readRequirements(values.config);
  const report = await examine(requirements);
  console.log(values.json === true ? JSON.stringify(report, null, 2) : formatReport(report, requirements));
  return report.findings.some(isFatal) ? 1 : 0;
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  console.error(`openlake fabric: ${messageOf(error)}\nTry 'openlake fabric --help'.`);
  process.exitCode = 2;
}
