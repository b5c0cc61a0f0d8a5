/** The response of GET /v1/load. `LoadSummary` in node/text/load-summary.ts describes its fields. */
import { Type } from 'typebox';

const rates = {
  requestsPerSecond: Type.Number(),
  readBytesPerSecond: Type.Number(),
  writeBytesPerSecond: Type.Number(),
  refusalsPerSecond: Type.Number(),
  requestsPerSecondLimit: Type.Optional(Type.Number()),
  bytesPerSecondLimit: Type.Optional(Type.Number()),
  isEstimate: Type.Optional(Type.Boolean()),
};

export const LoadView = Type.Object({
  periodSeconds: Type.Number(),
  missingNodes: Type.Integer(),
  users: Type.Array(
    Type.Object({
      kind: Type.Enum(['user', 'role', 'root', 'anonymous']),
      name: Type.String(),
      ...rates,
      resource: Type.Optional(Type.Object({ namespace: Type.String(), name: Type.Optional(Type.String()) })),
    }),
  ),
  buckets: Type.Array(Type.Object({ name: Type.String(), ...rates })),
});
