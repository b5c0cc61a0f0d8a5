/** `openlake plan`: prints the Kubernetes objects for a resource, without applying them. */

import { availableParallelism, totalmem } from 'node:os';
import type { KubernetesObject } from '@kubernetes/client-node';
import { stringify } from 'yaml';
import { describeProblem } from '../../node/config/check.ts';
import { objectReadLimits, writeDowntime } from '../../node/layout/forecast.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { ClusterSecrets } from '../desired/config.ts';
import { decodeLayout } from '../desired/layout.ts';
import { defaultPeerName, type PeerTlsSettings } from '../desired/peer-tls.ts';
import type { S3TlsSettings } from '../desired/s3-tls.ts';
import { desiredS3Tls, resolveTls } from '../desired/tls-mode.ts';
import type { LocalState } from '../local/directory/local-state.ts';
import { lockHolder } from '../local/directory/lock.ts';
import { type DataPaths, dataPaths } from '../local/directory/paths.ts';
import { readSecrets } from '../local/directory/secrets.ts';
import { readState } from '../local/directory/state-file.ts';
import { forgetUnusedPools } from '../local/directory/unused-pools.ts';
import { chooseResource } from '../local/resource/choose-resource.ts';
import { localize } from '../local/resource/localize.ts';
import { readOtherDocuments } from '../local/resource/other-documents.ts';
import { type ResourceSource, readDocument } from '../local/resource/read-resource.ts';
import { checkAddedPools, unplacedCandidates } from '../local/start/added-pools.ts';
import { nodeNames, planLocally } from '../local/start/local-plan.ts';
import { adminAccess } from '../local/status.ts';
import { fetchReports } from '../observe/admin-client.ts';
import { whyTolerationsAreRefused } from '../plan/health/node-hazards.ts';
import { drainDeadline } from '../plan/members/drain-deadline.ts';
import { forecast, localPaths } from '../plan/members/forecast.ts';
import { previewPools } from '../plan/pools/preview.ts';
import { describeRebalance } from '../plan/pools/states.ts';
import { findConflicts, hostRequirements } from '../plan/resource/conflicts.ts';
import { nodeRuleOf } from '../plan/secrets/allow-rules.ts';
import { publicSettings } from '../plan/secrets/remotes.ts';
import { type Command, DATA_OPTION, parseOptions, print, UsageError } from './command.ts';

/** Replaces every secret, so that a plan can be shared. */
const HIDDEN = '0'.repeat(32);

export const plan: Command = {
  name: 'plan',
  summary: 'print the layout and the Kubernetes objects for a resource',
  help: `Usage: openlake plan [--file FILE] [--data DIR] [--json]

Prints the members, the layout with its fault tolerance, and the Kubernetes objects (secrets redacted) that \`openlake up\` would run.
Also validates and prints the buckets and users in the file, and lists the documents that \`openlake up\` would skip.
If the resource adds or decommissions pools of the cluster in DIR, \`rebalance\` says how much data would move, how long that takes and
which failures the cluster tolerates meanwhile. During a move, it shows the progress. Sizes are known only while the cluster is running.

\`writeDowntime\` is the percentage of time in which writes fail if each node is down 2% of the time, independently of the others: as
planned, and if all pools had the default or the minimal write quorum. \`oneKey\` is for a given key, \`allSets\` for a checkpoint with
objects in every erasure set, and \`storageWriter\` for a checkpoint of StorageWriter, which needs only the set of its \`.metadata\`.
\`objectReadLimits\` has the drives and nodes that serve one object of each pool. Their bandwidth limits all of its readers together.
\`drainDeadline\` estimates how many bytes, with parity, a node of the resource may hold if its platform waits only an hour for a spare to be backfilled.

\`conflictsOnKubernetes\` lists the combinations of fields with which pods cannot run, such as a memory limit below \`io.memory\`.

\`paths\` says how object data will travel on this machine, with the field to set where a path is slow.

For a new cluster, \`onKubernetes\` describes the resource as you wrote it: its \`paths\` there, and the \`memory\` that its cores, erasure sets,
NICs and nodes need. It counts one NIC for each RDMA resource, unless \`network.rdmaDevices\` names them.

  -f, --file FILE  the resource as YAML (default: the one stored in DIR); - reads standard input
  --data DIR       the data directory whose members and layout to keep (default: .openlake; with --file: plan a new cluster)
  --json           print JSON instead of YAML
  --help           show this help
`,
  run: async (args) => {
    const { values } = parseOptions(args, {
      options: { data: { type: 'string' }, file: { type: 'string', short: 'f' }, json: { type: 'boolean', default: false } },
    });
    const paths = dataPaths(values.data ?? DATA_OPTION.data.default);
    const asked = values.file === undefined || values.data !== undefined;
    const repairs: string[] = [];
    const { state } = asked
      ? forgetUnusedPools(
          readState(paths, (line) => repairs.push(line)),
          paths,
        )
      : { state: undefined };
    if (values.file === undefined && state === undefined)
      throw new UsageError('no resource: expected --file, or --data with the directory of a cluster');
    const source = values.file === undefined ? undefined : readDocument(values.file);
    const chosen = chooseResource(state, source);
    const others = readOtherDocuments(source);
    const { cluster, notes } = localize(chosen.cluster, { cores: availableParallelism(), memoryBytes: totalmem() });
    const names = nodeNames(cluster, state?.members ?? []);
    const result = planLocally({
      cluster,
      names,
      addresses: state?.members.map((member) => member.address) ?? names.map((_, index) => `127.0.0.${index + 1}`),
      portOffsets: state?.portOffsets,
      secrets: { ...hiddenSecrets(cluster), ...(state === undefined ? {} : { clusterId: state.clusterId }) },
      recorded: state ?? { bootstrapped: false, members: [], layout: undefined },
    });
    const { config, serviceAccount, services, daemonSets, guards } = result.children;
    const objects = [
      config,
      ...(serviceAccount === undefined ? [] : [serviceAccount]),
      ...services,
      ...daemonSets,
      ...guards.flatMap(({ deployment, budget }) => [deployment, budget]),
    ];
    const rebalance = state === undefined ? [] : await describeMoves(cluster, { state, paths });
    const layout = decodeLayout(result.layout);
    const summary = {
      ...describeConflicts(chosen.cluster, source),
      ...(rebalance.length === 0 ? {} : { rebalance }),
      writeDowntime: writeDowntime(layout),
      objectReadLimits: objectReadLimits(layout),
      drainDeadline: drainDeadline(chosen.cluster.spec, layout.sets),
      paths: localPaths(cluster),
      members: result.members,
      layout: result.layout,
      buckets: others.buckets.map(({ metadata, spec }) => ({ name: metadata.name, ...spec })),
      users: others.users.map(({ metadata, spec }) => ({ name: metadata.name, ...spec })),
      warnings: [...result.warnings, ...hostRequirements(chosen.cluster.spec), ...warnOfTolerations(chosen.cluster, state)],
      notes: [...repairs, ...chosen.notes, ...notes, ...others.notes],
      ...(state === undefined && { onKubernetes: forecast(chosen.cluster, { layout: result.layout }) }),
    };
    // As a block of text, because YAML would quote each line of a list.
    const readable = rebalance.length === 0 ? summary : { ...summary, rebalance: `${rebalance.join('\n')}\n` };
    if (values.json) print(JSON.stringify({ ...summary, objects }, null, 2));
    else
      print(
        [readable, ...objects]
          .map((object) => stringify(object, { version: '1.1', aliasDuplicateObjects: false, lineWidth: 0 }))
          .join('---\n'),
      );
    return 0;
  },
};

/** A local cluster has no drains, so only the plan of a new resource mentions this. */
function warnOfTolerations({ spec }: OpenLakeCluster, state: LocalState | undefined): readonly string[] {
  const bypass = state === undefined ? whyTolerationsAreRefused(spec) : undefined;
  return bypass === undefined ? [] : [`Kubernetes would reject this as a new resource: ${bypass}`];
}

function describeConflicts({ spec }: OpenLakeCluster, source: ResourceSource | undefined): { readonly conflictsOnKubernetes?: string[] } {
  const conflicts = findConflicts(spec, (source?.document as KubernetesObject | undefined)?.metadata?.annotations);
  return conflicts.length === 0 ? {} : { conflictsOnKubernetes: conflicts.map(describeProblem) };
}

/** The move that is in progress, and those that the resource asks for. */
async function describeMoves(
  cluster: OpenLakeCluster,
  { state, paths }: { readonly state: LocalState; readonly paths: DataPaths },
): Promise<readonly string[]> {
  const { members, layout } = state;
  if (layout === undefined) return [];
  checkAddedPools(cluster, state, paths);
  const token = lockHolder(paths) === undefined ? undefined : readSecrets(paths)?.adminToken;
  const reports = token === undefined ? [] : await fetchReports(members, adminAccess(paths, { state, token }));
  const rebalance = reports.length === 0 ? undefined : describeRebalance(layout, reports);
  const drives = reports.flatMap((report) => report.drives);
  return previewPools({ cluster, members, layout, rebalance, drives, candidatesOf: unplacedCandidates }).lines;
}

/** Placeholders for all secrets of a cluster. */
export function hiddenSecrets(cluster: OpenLakeCluster): ClusterSecrets & { readonly clusterId: string } {
  return {
    clusterId: HIDDEN,
    peerSecrets: [HIDDEN],
    adminToken: HIDDEN,
    credentials: [{ accessKey: 'HIDDEN', secretKey: HIDDEN }],
    peerTls: hiddenPeerTls(cluster),
    s3Tls: hiddenS3Tls(cluster),
    remotes: cluster.spec.remotes?.map((remote) => ({
      ...publicSettings(remote),
      ...(remote.credentials.secretRef && { access_key: 'HIDDEN', secret_key: HIDDEN }),
      ...(remote.proxy?.secretRef && { proxy_username: 'HIDDEN', proxy_password: HIDDEN }),
      ...(remote.caSecretRef && { ca: HIDDEN }),
      allow: remote.allow?.map(nodeRuleOf) ?? [],
    })),
  };
}

function hiddenPeerTls(cluster: OpenLakeCluster): PeerTlsSettings | undefined {
  const { mode, name = defaultPeerName(cluster) } = resolveTls(cluster.spec.tls).peer;
  if (mode === 'Disabled') return undefined;
  return { mode: mode === 'Require' ? 'require' : 'accept', name, certificate: HIDDEN, key: HIDDEN, ca: HIDDEN };
}

function hiddenS3Tls(cluster: OpenLakeCluster): S3TlsSettings | undefined {
  const desired = desiredS3Tls(cluster);
  return desired.kind === 'off' ? undefined : { mode: desired.isRequired ? 'require' : 'accept', certificate: HIDDEN, key: HIDDEN };
}
