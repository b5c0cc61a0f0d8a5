/** Fetches the MTUs that the other nodes of the cluster report. */
import { askNode } from '../../admin/ask-node.ts';
import type { NodeConfig } from '../../config/schema.ts';
import type { Frames } from '../../rdma/frames.ts';
import { parseJson } from '../../text/json.ts';

/** The RDMA interfaces of another node. */
export type OtherNode = { readonly address: string; readonly frames: readonly Frames[] };

const TIMEOUT_MS = 3000;

/** Omits nodes that are unreachable, or too old to accept a proof. */
export async function askOthers(config: NodeConfig): Promise<readonly OtherNode[]> {
  const others = config.nodes.filter(({ id }) => id !== config.node.id);
  const answers = await Promise.all(
    others.map(async (member): Promise<OtherNode[]> => {
      const { text } = await askNode(config, { member, route: '/v1/info', timeoutMs: TIMEOUT_MS });
      const frames = (parseJson(text) as { readonly rdma?: { readonly frames?: readonly Frames[] } } | undefined)?.rdma?.frames;
      return frames === undefined ? [] : [{ address: member.address, frames }];
    }),
  );
  return answers.flat();
}
