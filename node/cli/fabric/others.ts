/** Fetches the MTUs that the other nodes of the cluster report. */
import { askNode } from '../../admin/ask-node.ts';
import type { NodeConfig } from '../../config/schema.ts';
import type { Frames } from '../../rdma/frames.ts';

/** The RDMA interfaces of another node. */
export type OtherNode = { readonly address: string; readonly frames: readonly Frames[] };

const TIMEOUT_MS = 3000;

/** Omits nodes that are unreachable, or too old to report their MTU. */
export async function askOthers({ nodes, node, secrets, s3_tls }: NodeConfig): Promise<readonly OtherNode[]> {
  const others = nodes.filter(({ id }) => id !== node.id);
  const answers = await Promise.all(
    others.map(async ({ address, admin_port: port }): Promise<OtherNode | undefined> => {
      const request = { address, port, route: '/v1/info', token: secrets.admin_token, timeoutMs: TIMEOUT_MS };
      const { text } = await askNode(request, { prefersTls: s3_tls !== undefined });
      try {
        const { rdma } = JSON.parse(text) as { readonly rdma?: { readonly frames?: readonly Frames[] } };
        return rdma?.frames === undefined ? undefined : { address, frames: rdma.frames };
      } catch {
        return undefined;
      }
    }),
  );
  return answers.filter((answer) => answer !== undefined);
}
