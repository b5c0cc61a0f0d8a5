/** `kubectl openlake status`: describes clusters by the status of their resources, their latest warnings and their load. */
import type { CoreV1Event } from '@kubernetes/client-node';
import { loadLines } from '../../../node/text/load-summary.ts';
import { messageOf } from '../../../node/text/message-of.ts';
import type { ClusterStatus } from '../../api/status.ts';
import { resourcePath, resources } from '../../kube/resources.ts';
import { LocalError } from '../../local/local-error.ts';
import type { RawCluster } from '../../observe/observe.ts';
import type { Access } from './access.ts';
import { describeCluster, type Warning } from './describe-cluster.ts';
import { readLoad } from './load.ts';

const SHOWN_EVENTS = 5;

/** Prints one cluster, or all in the namespace. Returns the exit code. */
export async function showStatus(
  access: Access,
  options: { readonly name: string | undefined; readonly json: boolean; readonly print: (text: string) => void },
): Promise<number> {
  const clusters = await readClusters(access, options.name);
  if (clusters.length === 0) throw new LocalError(`There is no OpenLakeCluster in namespace ${access.namespace}: expected -n NAMESPACE`);
  if (options.json) {
    const statuses = await Promise.all(clusters.map((cluster) => statusJson(access, cluster)));
    options.print(JSON.stringify(options.name === undefined ? statuses : statuses[0], null, 2));
  } else {
    options.print((await Promise.all(clusters.map((cluster) => statusWithLoad(access, cluster)))).join('\n\n'));
  }
  return clusters.every((cluster) => isReady(cluster.status)) ? 0 : 1;
}

async function statusJson(access: Access, cluster: RawCluster): Promise<object> {
  const { load, problem } = await readLoad(access, cluster);
  return { name: cluster.metadata?.name, namespace: cluster.metadata?.namespace, status: cluster.status, load, loadProblem: problem };
}

async function statusWithLoad(access: Access, cluster: RawCluster): Promise<string> {
  const [text, { load, problem }] = await Promise.all([statusText(access, cluster), readLoad(access, cluster)]);
  const missing = problem === undefined ? [] : ['', `The busiest users and buckets cannot be shown: ${problem}`];
  return [text, ...loadLines(load), ...missing].join('\n');
}

/** Without the load, so that a support bundle gets no names of users from it. */
export async function statusText(access: Access, cluster: RawCluster): Promise<string> {
  return describeCluster(cluster, await readWarnings(access, cluster));
}

/** The resource with this name, or all in the namespace. */
export async function readClusters({ client, namespace }: Access, name: string | undefined): Promise<readonly RawCluster[]> {
  const path = resourcePath(resources.clusters, { namespace, name });
  const answer = await client.request({ method: 'GET', path });
  return name === undefined ? (answer as { readonly items: readonly RawCluster[] }).items : [answer as RawCluster];
}

function isReady(status: ClusterStatus | undefined): boolean {
  return status?.conditions?.some((condition) => condition.type === 'Ready' && condition.status === 'True') === true;
}

async function readWarnings({ client, namespace }: Access, cluster: RawCluster): Promise<readonly Warning[] | string> {
  const fieldSelector = `involvedObject.uid=${cluster.metadata?.uid},type=Warning`;
  try {
    const answer = await client.request({ method: 'GET', path: resourcePath(resources.events, { namespace }), query: { fieldSelector } });
    return (answer as { readonly items: readonly CoreV1Event[] }).items
      .filter((event) => event.type === 'Warning' && event.involvedObject.uid === cluster.metadata?.uid)
      .toSorted((left, right) => timeOf(left).localeCompare(timeOf(right)))
      .slice(-SHOWN_EVENTS)
      .map((event) => ({ time: timeOf(event), reason: event.reason ?? '', message: event.message ?? '' }));
  } catch (error) {
    return `Events cannot be read: ${messageOf(error)}`;
  }
}

/** Timestamps are strings in JSON, although the library types them as Date. */
function timeOf({ lastTimestamp, eventTime, metadata }: CoreV1Event): string {
  return String(lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? '');
}
