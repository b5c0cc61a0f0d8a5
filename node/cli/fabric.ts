/**
 * `openlake fabric check`: diagnoses whether this host or pod can use RDMA, and suggests fixes.
 *
 * Exit codes: 0 RDMA is available, 1 it is not, 2 usage error.
 */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { loadNodeConfig } from '../config/load.ts';
import { type FabricTools, loadAddon } from '../engine/addon.ts';
import { withDevices } from '../rdma/device-names.ts';
import { prepareFabricEnvironment } from '../runtime/fabric-environment.ts';
import { messageOf } from '../text/message-of.ts';
import { type Machine, readMachine } from './fabric/devices.ts';
import { diagnoseHost, type Finding, NIC_PROVIDER, type Requirements, usableDevices } from './fabric/findings.ts';
import { askOthers } from './fabric/others.ts';

const HELP = `Usage: openlake fabric check [--config FILE] [--json]

Reports whether nodes on this host can use RDMA and over which devices, and how to fix what prevents it. In a pod:
kubectl exec POD -- openlake fabric check

  --config FILE  the node's TOML: also checks network.rdma_devices, and compares the MTU with that of the other nodes.
                 In a pod, the file is found automatically
  --json         print JSON
  --help         show this help`;

const HEADINGS: Readonly<Record<Finding['kind'], string>> = { stops: 'No RDMA', slows: 'Slow', excludes: 'Not used' };

function formatFindings(
  machine: Machine,
  tools: FabricTools,
  from: { readonly findings: readonly Finding[]; readonly requirements: Requirements },
): string {
  const ports = machine.devices.flatMap(({ name, ports: all }) =>
    all.map(({ number, state, linkLayer, rate, interface: of, addresses }) => {
      const over = of === undefined ? '' : ` over ${[of.name, ...addresses].join(' ')} (MTU ${of.mtuBytes})`;
      return `${name} port ${number}: ${state}, ${linkLayer}${over}, ${rate}`;
    }),
  );
  const nics = new Set(tools.interfaces.filter(({ provider }) => provider === NIC_PROVIDER).map(({ domain }) => domain));
  const library = tools.release ? `libfabric ${tools.release} finds ${[...nics].join(', ') || 'no RDMA device'}` : 'no libfabric';
  const problems = from.findings.map(({ kind, what, remedy }) => `\n${HEADINGS[kind]}: ${what}.\n  ${remedy}`);
  const names = usableDevices(machine, from.requirements).map(({ name }) => name);
  const summary = from.findings.some(({ kind }) => kind === 'stops') ? [] : [`\nRDMA is available over ${names.join(', ')}.`];
  return [...ports, library, ...problems, ...summary].join('\n');
}

/** What the local node's configuration requires. Without a configuration there is nothing to compare with. */
async function readRequirements(file: string | undefined): Promise<Requirements> {
  const ofPod = `/etc/openlake/${process.env['NODE_NAME'] ?? 'node'}.toml`;
  if (file === undefined && !existsSync(ofPod)) return { devices: [], others: [] };
  const config = loadNodeConfig(file ?? ofPod);
  return { devices: withDevices(config.network?.rdma_devices ?? []), others: await askOthers(config) };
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
  const machine = readMachine();
  prepareFabricEnvironment();
  const tools = loadAddon().inspectFabric();
  const requirements = await readRequirements(values.config);
  const findings = diagnoseHost(machine, tools, requirements);
  const text = (): string => formatFindings(machine, tools, { findings, requirements });
  // `mend` is the released name of `remedy`.
  const withAlias = findings.map((finding) => Object.assign({ mend: finding.remedy }, finding));
  console.log(values.json === true ? JSON.stringify({ machine, tools, findings: withAlias }, null, 2) : text());
  return findings.some(({ kind }) => kind === 'stops') ? 1 : 0;
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  console.error(`openlake fabric: ${messageOf(error)}\nTry 'openlake fabric --help'.`);
  process.exitCode = 2;
}
