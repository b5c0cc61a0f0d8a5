/**
 * `kubectl openlake report`: writes a support bundle.
 *
 * It contains no secrets: Secrets are not read, and environment variables are removed. What can't be read is listed in missing.txt.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { KubernetesObject, V1Pod } from '@kubernetes/client-node';
import { stringify } from 'yaml';
import { messageOf } from '../../../node/text/message-of.ts';
import { type Resource, resourcePath, resources } from '../../kube/resources.ts';
import { explainSystemError } from '../../local/local-error.ts';
import type { Access } from './access.ts';
import { readClusters, statusText } from './status.ts';

const LOG_LINES = 2000;
const OPERATOR = 'app.kubernetes.io/name=openlake-operator';
const PODS_AT_ONCE = 8;

type Report = {
  readonly write: (file: string, text: string) => void;
  /** Writes what `read` returns. If it fails, the file is listed as missing. */
  readonly add: (file: string, read: () => Promise<string>) => Promise<void>;
  readonly missing: readonly string[];
};

/** Writes a new folder. Returns the exit code. */
export async function writeReport(
  access: Access,
  options: { readonly name: string; readonly folder: string | undefined; readonly print: (text: string) => void },
): Promise<number> {
  const { name, folder = `openlake-report-${name}` } = options;
  const [cluster] = await readClusters(access, name);
  if (cluster === undefined) return 1;
  const report = openReport(folder);
  const list = (resource: Resource, query: Readonly<Record<string, string>> = {}): Promise<readonly KubernetesObject[]> =>
    listObjects(access, { resource, query });
  const own = { labelSelector: `app.kubernetes.io/instance=${name}` };
  await report.add('status.txt', () => statusText(access, cluster));
  await report.add('cluster.yaml', async () => asText(cluster));
  await report.add('events.yaml', async () => asText(await list(resources.events)));
  await report.add('daemonsets.yaml', async () => asText(await list(resources.daemonSets, own)));
  await report.add('disruption-budgets.yaml', async () => asText(await list(resources.disruptionBudgets, own)));
  const members = cluster.status?.members ?? [];
  await report.add('nodes.yaml', async () =>
    asText((await list(resources.nodes)).filter((node) => members.some((member) => member.nodeName === node.metadata?.name))),
  );
  const pods: V1Pod[] = [];
  await report.add('pods.yaml', async () => {
    pods.push(...((await list(resources.pods, own)) as V1Pod[]), ...((await list(resources.pods, { labelSelector: OPERATOR })) as V1Pod[]));
    return asText(pods);
  });
  for (let first = 0; first < pods.length; first += PODS_AT_ONCE)
    await Promise.all(pods.slice(first, first + PODS_AT_ONCE).map((pod) => addPod(report, { access, pod })));
  if (report.missing.length > 0) report.write('missing.txt', `${report.missing.join('\n')}\n`);
  const count = report.missing.length === 1 ? '1 item' : `${report.missing.length} items`;
  const gaps = report.missing.length === 0 ? '' : `; ${count} could not be read, see missing.txt there`;
  options.print(`wrote ${folder}${gaps}. Logs contain object names and addresses: review them before sharing.`);
  return 0;
}

function openReport(folder: string): Report {
  const missing: string[] = [];
  try {
    // Fails if the folder exists, and only the user may read it.
    mkdirSync(folder, { mode: 0o700 });
  } catch (error) {
    throw explainSystemError(error, `Cannot write the report to ${folder}`);
  }
  const write = (file: string, text: string): void => {
    mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
    writeFileSync(path.join(folder, file), text);
  };
  const add = async (file: string, read: () => Promise<string>): Promise<void> => {
    try {
      write(file, await read());
    } catch (error) {
      missing.push(`${file}: ${messageOf(error)}`);
    }
  };
  return { write, add, missing };
}

/** The end of a pod's log, that of its previous container, and its metrics. */
async function addPod(report: Report, { access, pod }: { readonly access: Access; readonly pod: V1Pod }): Promise<void> {
  const { name = '', namespace } = pod.metadata ?? {};
  const log = (query: Readonly<Record<string, boolean>>): Promise<string> =>
    access.client.text({
      method: 'GET',
      path: resourcePath(resources.pods, { namespace, name, part: 'log' }),
      query: { tailLines: LOG_LINES, ...query },
    });
  await report.add(`logs/${name}.log`, () => log({}));
  if ((pod.status?.containerStatuses?.[0]?.restartCount ?? 0) > 0)
    await report.add(`logs/${name}.previous.log`, () => log({ previous: true }));
  const port = pod.spec?.containers[0]?.ports?.find((candidate) => ['admin', 'http'].includes(candidate.name ?? ''))?.containerPort;
  if (port !== undefined) await report.add(`metrics/${name}.txt`, () => readMetrics(access, { name, port }));
}

function readMetrics({ client, namespace }: Access, pod: { readonly name: string; readonly port: number }): Promise<string> {
  return client.text({
    method: 'GET',
    path: `${resourcePath(resources.pods, { namespace, name: `${pod.name}:${pod.port}` })}/proxy/metrics`,
  });
}

async function listObjects(
  { client, namespace }: Access,
  of: { readonly resource: Resource; readonly query: Readonly<Record<string, string>> },
): Promise<readonly KubernetesObject[]> {
  const answer = await client.request({ method: 'GET', path: resourcePath(of.resource, { namespace }), query: of.query });
  return (answer as { readonly items: readonly KubernetesObject[] }).items;
}

function asText(value: unknown): string {
  return stringify(withoutSecrets(value), { aliasDuplicateObjects: false, lineWidth: 0 });
}

/**
 * Environment variables may hold secrets, and the last-applied annotation repeats them. Managed fields only add noise.
 */
function withoutSecrets(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutSecrets);
  if (typeof value !== 'object' || value === null) return value;
  const kept = Object.entries(value).filter(
    ([key]) => key !== 'managedFields' && key !== 'kubectl.kubernetes.io/last-applied-configuration',
  );
  return Object.fromEntries(kept.map(([key, field]) => [key, key === 'env' ? hideValues(field) : withoutSecrets(field)]));
}

function hideValues(variables: unknown): unknown {
  if (!Array.isArray(variables)) return 'HIDDEN';
  return variables.map((variable: { readonly name?: string; readonly value?: string }) =>
    variable.value === undefined ? variable : { name: variable.name, value: 'HIDDEN' },
  );
}
