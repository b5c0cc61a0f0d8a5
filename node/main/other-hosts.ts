/** Queries the other hosts of a cluster without an operator (GET /v1/host), and reports disagreements. */
import { askNode } from '../admin/ask-node.ts';
import type { HostView } from '../admin/schemas.ts';
import { HostView as HostViewSchema } from '../admin/schemas.ts';
import { check, joinEndpoint } from '../config/check.ts';
import { deriveSecrets } from '../config/host/secrets.ts';
import { compareSettings, describeDifference, hostSettings } from '../config/host/settings.ts';
import type { NodeConfig } from '../config/schema.ts';

const TIMEOUT_MS = 3_000;

export type HostAnswer = {
  readonly name: string;
  /** Absent: it did not answer, or not to us. */
  readonly view?: HostView;
  /** Why it cannot form a cluster with this host yet; empty if it can. */
  readonly problem: string;
};

/** All hosts but this one, at once. */
export function askHosts(config: NodeConfig): Promise<HostAnswer[]> {
  return Promise.all(config.nodes.filter((node) => node.id !== config.node.id).map((node) => askHost(config, node)));
}

/** The IDs of the hosts that are ready and fully redundant. Uses the route that older hosts have too. */
export async function redundantHosts(config: NodeConfig): Promise<ReadonlySet<number>> {
  const replies = await Promise.all(
    config.nodes.map(async ({ id, address, admin_port: port }) => ({
      id,
      ...(await askNode({ address, port, route: '/wholez', token: '', timeoutMs: TIMEOUT_MS }, { prefersTls: false })),
    })),
  );
  return new Set(replies.filter(({ status }) => status === 200).map(({ id }) => id));
}

async function askHost(config: NodeConfig, node: NodeConfig['nodes'][number]): Promise<HostAnswer> {
  const place = joinEndpoint(node.address, node.admin_port);
  const name = `node ${node.id} (${place})`;
  // During a credential rotation, the other host may list a different one first.
  const tokens = new Set([config.secrets.admin_token, ...config.credentials.slice(0, 2).map((each) => deriveSecrets(each).adminToken)]);
  for (const token of tokens) {
    const call = { address: node.address, port: node.admin_port, route: '/v1/host', token, timeoutMs: TIMEOUT_MS };
    const reply = await askNode(call, { prefersTls: config.s3_tls !== undefined });
    if (reply.status === 401) continue;
    if (reply.status !== 200) return { name, problem: `${name} does not answer: ${reply.text}` };
    const view = readView(reply.text);
    if (view === undefined) return { name, problem: `${name} returned an invalid response` };
    if (view.node !== node.id) return { name, problem: `${name} identifies as node ${view.node}: its self_id is wrong` };
    const differences = compareSettings(hostSettings(config), view.settings).map(describeDifference);
    if (differences.length > 0) return { name, view, problem: `${name} disagrees with this host: ${differences.join(', ')}` };
    return { name, view, problem: view.problem === '' ? '' : `${name}: ${view.problem}` };
  }
  return { name, problem: `${name} disagrees with this host: other credentials there than here` };
}

function readView(text: string): HostView | undefined {
  try {
    const { value, problems } = check(HostViewSchema, JSON.parse(text));
    return problems.length === 0 ? (value as HostView) : undefined;
  } catch {
    return undefined;
  }
}
