/**
 * `openlake status --config FILE`: the status of hosts without an operator, as the console shows it.
 *
 * Exit codes: 0 every erasure set accepts writes, 1 one does not or no host answers, 2 usage error.
 */
import { askNode } from '../admin/ask-node.ts';
import { REPORT_ROUTE } from '../admin/proof.ts';
import type { ClusterStatus } from '../cluster-api/contract.ts';
import { layoutOf } from '../config/layout-record.ts';
import { wallMs } from '../engine/clock.ts';
import { assess } from '../overview/assess.ts';
import { observeHosts } from '../overview/observe-hosts.ts';
import { loadLines } from '../text/load-summary.ts';
import { textTable } from '../text/table.ts';
import { transferLines } from '../text/transfer-summary.ts';
import { parseCommandLine, runCommand, UsageError } from './run-command.ts';
import { loadRunningConfig } from './running-config.ts';

function describe(name: string, { state, headline, summary, problems, nodes, transfers, load }: ClusterStatus): string {
  const rows = nodes.map(({ id, details, ...node }) => [
    node.name,
    String(id),
    node.address,
    node.state,
    details?.version ?? '-',
    details?.rdma.devices.join(', ') || '-',
  ]);
  const uses = nodes.flatMap(({ details, ...node }) =>
    details?.rdma.uses === undefined ? [] : [`${node.name} RDMA: ${details.rdma.uses}`],
  );
  return [
    `cluster ${name}: ${state}`,
    `${headline}. ${summary}`,
    ...problems.flatMap(({ severity, title, cause, nextStep, command }) => [
      '',
      `${severity}: ${title}`,
      ...[cause, nextStep, ...(command === undefined ? [] : [command])].map((line) => `  ${line}`),
    ]),
    '',
    textTable([['NODE', 'ID', 'ADDRESS', 'STATE', 'VERSION', 'RDMA'], ...rows]),
    ...(uses.length === 0 ? [] : ['', ...uses]),
    ...(transfers === undefined ? [] : ['', ...transferLines(transfers)]),
    ...loadLines(load),
  ].join('\n');
}

await runCommand('status', async () => {
  const { values } = parseCommandLine({ config: { type: 'string' }, json: { type: 'boolean' } });
  if (values.config === undefined) throw new UsageError("--config is required: expected a host's file");
  const { config, wishes } = await loadRunningConfig(values.config);
  if (wishes === undefined) throw new Error(`an operator manages ${values.config}: use the status command of its cluster`);
  const members = await observeHosts(config.nodes, (member, signal) => askNode(config, { member, route: REPORT_ROUTE, signal }));
  const site = { platform: 'hosts', namespace: '', cluster: config.cluster.name } as const;
  const status = assess({ nowMs: wallMs(), site, layout: layoutOf(config), members, traffic: [] });
  console.log(values.json === true ? JSON.stringify(status, null, 2) : describe(config.cluster.name, status));
  if (status.state === 'ReadOnly' || status.state === 'Offline') process.exitCode = 1;
});
