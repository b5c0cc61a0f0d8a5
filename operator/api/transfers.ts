/** `status.transfers`: which paths the cluster's bytes took. It is a `TransferSummary` of node/text/transfer-summary.ts. */
import { Type } from 'typebox';

const Name = Type.String({ maxLength: 64 });
const part = { bytes: Type.Integer(), share: Type.Number({ description: "Fraction of the flow's bytes, from 0 to 1." }) };

const Flow = Type.Object({
  flow: Type.String({ maxLength: 64, description: '`client`, `delivery` (reads by RDMA) or `peer` (between nodes).' }),
  bytes: Type.Integer(),
  paths: Type.Array(Type.Object({ path: Name, ...part }), { maxItems: 16, description: 'The paths that carried bytes, fastest first.' }),
  fallback: Type.Optional(
    Type.Object(
      {
        reason: Name,
        ...part,
        kind: Type.Enum(['design', 'setting', 'fault']),
        cause: Type.String({ maxLength: 256 }),
        remedy: Type.String({ maxLength: 256 }),
        hasEnded: Type.Optional(Type.Boolean({ description: 'True if RDMA has worked since it last occurred. It then has no remedy.' })),
      },
      { description: 'The main reason for a slow path. Unset if all bytes took fast ones.' },
    ),
  ),
});

export const TransferStatus = Type.Object(
  {
    periodSeconds: Type.Integer({ description: 'Length of the period, which ends at `lastUpdateTime`.' }),
    missingNodes: Type.Integer({ description: 'Members that are not counted, because they did not respond.' }),
    flows: Type.Array(Flow, { maxItems: 16 }),
    lastUpdateTime: Type.String({ maxLength: 40, description: 'When these values last changed.' }),
  },
  { description: 'The paths that object data took recently. Unset if there were no transfers.' },
);

export type TransferStatus = Type.Static<typeof TransferStatus>;
