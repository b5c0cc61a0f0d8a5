/**
 * `kubectl openlake replace`: adds the entry of `spec.replacement.members` that moves a member to another node.
 *
 * It refuses a node that the operator would refuse. Whether the erasure sets tolerate the move is left to the operator, which asks the nodes.
 */
import { stringify } from 'yaml';
import { describeProblem } from '../../../node/config/check.ts';
import { GROUP, KIND, VERSION } from '../../api/cluster.ts';
import type { MemberReplacementSpec } from '../../api/replacement.ts';
import type { MemberStatus } from '../../api/status.ts';
import { validateCluster } from '../../api/validate.ts';
import { resourcePath, resources } from '../../kube/resources.ts';
import { LocalError } from '../../local/local-error.ts';
import type { RawCluster } from '../../observe/observe.ts';
import { resourcesByPool } from '../../plan/members/rdma.ts';
import { whyNotSuccessor } from '../../plan/replace/successor.ts';
import type { Access } from './access.ts';
import { asResource, readNodes } from './plan.ts';
import { readClusters } from './status.ts';

export type ReplaceOptions = {
  readonly oldNode: string;
  readonly newNode: string;
  readonly allowZoneChange: boolean;
  readonly poweredOff: boolean;
  readonly dryRun: boolean;
  readonly print: (text: string) => void;
};

type Found = { readonly cluster: RawCluster; readonly member: MemberStatus };

/** Returns the exit code. Throws LocalError if the replacement is refused. */
export async function replaceNode(access: Access, options: ReplaceOptions): Promise<number> {
  const { oldNode, newNode, print } = options;
  const { cluster, member } = findMember(await readClusters(access, undefined), { ...options, namespace: access.namespace });
  if (member.nodeName !== oldNode) {
    print(`# node ${newNode} has already replaced ${oldNode} as member ${member.id}`);
    return 0;
  }
  const entry: MemberReplacementSpec = {
    id: member.id,
    incarnation: (member.incarnation ?? 0) + 1,
    nodeName: newNode,
    ...(options.allowZoneChange ? { allowZoneChange: true } : {}),
    ...(options.poweredOff ? { poweredOff: true } : {}),
  };
  const notes = await checkSuccessor(access, { cluster, member, entry });
  const { name = '', namespace = '', uid } = cluster.metadata ?? {};
  const spec = { replacement: { members: [entry] } };
  await access.client.request({
    method: 'PATCH',
    path: resourcePath(resources.clusters, { namespace, name }),
    // A field manager for each member, so that a later call keeps the entries of other members.
    query: { fieldManager: `openlake-replace-${member.id}`, force: true, dryRun: options.dryRun ? 'All' : undefined },
    body: { apiVersion: `${GROUP}/${VERSION}`, kind: KIND, metadata: { name, namespace, uid }, spec },
    contentType: 'application/apply-patch+yaml',
  });
  const outcome = options.dryRun
    ? 'dry run: nothing was changed; add this to the resource'
    : `the operator moves it once its erasure sets allow that; follow with: kubectl openlake status ${name} -n ${namespace}`;
  // Comments, so that the whole output is YAML.
  const comments = [`cluster ${namespace}/${name}: member ${member.id} is to move from ${oldNode} to ${newNode}`, ...notes, outcome];
  print([...comments.map((comment) => `# ${comment}`), stringify({ spec }, { version: '1.1' }).trimEnd()].join('\n'));
  return 0;
}

/** The member on the old node, or the one that has already moved from it to the new node. */
function findMember(clusters: readonly RawCluster[], of: ReplaceOptions & { readonly namespace: string }): Found {
  const all = clusters.flatMap((cluster) => (cluster.status?.members ?? []).map((member): Found => ({ cluster, member })));
  const current = all.find(({ member }) => member.nodeName === of.oldNode);
  if (current !== undefined) return current;
  const moved = all.find(({ member }) => member.previousNodes?.some(({ nodeName }) => nodeName === of.oldNode) === true);
  if (moved === undefined) throw new LocalError(`Node ${of.oldNode}: expected a member of a cluster in namespace ${of.namespace}`);
  if (moved.member.nodeName === of.newNode) return moved;
  throw new LocalError(`Node ${of.oldNode} was already replaced: member ${moved.member.id} is on ${moved.member.nodeName}`);
}

/** Returns notes on what was not checked. Throws LocalError if the node cannot take over the member. */
async function checkSuccessor(
  access: Access,
  { cluster, member, entry }: Found & { readonly entry: MemberReplacementSpec },
): Promise<string[]> {
  const { name = '', namespace = '' } = cluster.metadata ?? {};
  const validation = validateCluster(asResource(cluster, { name, namespace }));
  if (validation.kind === 'invalid')
    throw new LocalError(`Cluster ${namespace}/${name} is invalid: ${validation.problems.map(describeProblem).join('; ')}`);
  const nodes = await readNodes(access, { namespace, exceptUid: cluster.metadata?.uid });
  if (typeof nodes === 'string') return [`node ${entry.nodeName} was not checked: ${nodes}`];
  const { members = [], rdma = [] } = cluster.status ?? {};
  const why = whyNotSuccessor(member, entry, { resource: validation.cluster, members, nodes, devices: resourcesByPool(rdma) });
  if (why !== undefined) throw new LocalError(`Cannot replace ${member.nodeName}: node ${entry.nodeName} ${why}`);
  return validation.cluster.spec.paused ? ['nothing moves until spec.paused is false'] : [];
}
