/** Queries the other hosts of a cluster without an operator, and reports disagreements. */
import type { Type } from 'typebox';
import { askNode, type Member as Host, type NodeReply } from '../../admin/ask-node.ts';
import { askSets } from '../../admin/ask-sets.ts';
import { HostView } from '../../admin/schemas.ts';
import { check, joinEndpoint } from '../../config/check.ts';
import type { HostWishes } from '../../config/host/pools.ts';
import type { HostRecord } from '../../config/host/record.ts';
import { deriveSecrets } from '../../config/host/secrets.ts';
import { compareSettings, describeDifference, hostSettings } from '../../config/host/settings.ts';
import { layoutOf } from '../../config/layout-record.ts';
import type { NodeConfig } from '../../config/schema.ts';
import type { SetFacts } from '../../layout/health.ts';
import type { Layout } from '../../layout/succession.ts';
import { parseJson } from '../../text/json.ts';
import { OLDEST_RELEASE } from '../../text/release.ts';

const TIMEOUT_MS = 3_000;
const REJECTION_CAUSES = `it has other credentials, a wrong self_id, a clock that is over 15 minutes off, or a release before ${OLDEST_RELEASE}`;

export type HostAnswer = {
  readonly id: number;
  readonly name: string;
  /** Absent: it did not answer, or not to us. */
  readonly view?: HostView;
  /** Why it cannot form a cluster with this host yet; empty if it can. */
  readonly problem: string;
};

/** The members, and the other hosts of the file. */
export function knownHosts({ nodes }: NodeConfig, { hosts }: HostWishes): Host[] {
  const members = new Set(nodes.map(({ id }) => id));
  return [...nodes, ...hosts.filter(({ id }) => !members.has(id))];
}

/** All hosts but this one, at once. */
export function askHosts(config: NodeConfig, wishes: HostWishes): Promise<HostAnswer[]> {
  const others = knownHosts(config, wishes).filter(({ id }) => id !== config.node.id);
  return Promise.all(others.map((host) => askHost(config, host, wishes)));
}

/** The record with the latest layout among those of a cluster that is fully formed. */
export function newestRecord(answers: readonly HostAnswer[]): HostRecord | undefined {
  const records = answers.flatMap(({ view }) => (view?.formed?.whole === true ? [view.formed] : []));
  return records.toSorted((left, right) => (right.layout?.epoch ?? 1) - (left.layout?.epoch ?? 1))[0];
}

/** The IDs of the hosts that are ready and have nothing to heal, slow or not. */
export async function redundantHosts(config: NodeConfig): Promise<ReadonlySet<number>> {
  const replies = await Promise.all(
    config.nodes.map(async (host) => ({ id: host.id, ...(await askRoute(config, host, '/redundancyz?slow=ignore')) })),
  );
  return new Set(replies.filter(({ status }) => status === 200).map(({ id }) => id));
}

/** The erasure sets, as all hosts report them, this one included. */
export function askHostsForSets(config: NodeConfig, layout: Layout = layoutOf(config)): Promise<SetFacts[]> {
  return askSets({ nodes: config.nodes, layout }, (host, route) => askRoute(config, host, route));
}

/** GET /v1/host */
export async function askHost(config: NodeConfig, host: Host, wishes: HostWishes): Promise<HostAnswer> {
  const who = { id: host.id, name: `node ${host.id} (${joinEndpoint(host.address, host.admin_port)})` };
  const { name } = who;
  const reply = await askRoute(config, host, '/v1/host');
  if (reply.status === 401) return { ...who, problem: `${name} rejects this host: ${REJECTION_CAUSES}` };
  if (reply.status !== 200) return { ...who, problem: `${name} does not answer: ${reply.text}` };
  const view = readView(HostView, reply.text);
  if (view === undefined) return { ...who, problem: `${name} returned an invalid response` };
  if (view.node !== host.id) return { ...who, problem: `${name} identifies as node ${view.node}: its self_id is wrong` };
  const differences = compareSettings(hostSettings(config, wishes), view.settings).map(describeDifference);
  if (differences.length > 0) return { ...who, view, problem: `${name} disagrees with this host: ${differences.join(', ')}` };
  return { ...who, view, problem: view.problem === '' ? '' : `${name}: ${view.problem}` };
}

/** Tries each token, because during a credential rotation the other host may list a different one first. */
export async function askRoute(config: NodeConfig, member: Host, route: string): Promise<NodeReply> {
  const tokens = new Set([config.secrets.admin_token, ...config.credentials.slice(0, 2).map((each) => deriveSecrets(each).adminToken)]);
  for (const token of tokens) {
    const reply = await askNode(config, { member, route, token, timeoutMs: TIMEOUT_MS });
    if (reply.status !== 401) return reply;
  }
  return { status: 401, text: '' };
}

/** Undefined if the text is not JSON of this schema. */
export function readView<Schema extends Type.TSchema>(schema: Schema, text: string): Type.Static<Schema> | undefined {
  const { value, problems } = check(schema, parseJson(text) ?? null);
  return problems.length === 0 ? (value as Type.Static<Schema>) : undefined;
}
