/** The admin API's response about lifecycle rules. */
import { Type } from 'typebox';

const closed = { additionalProperties: false } as const;

/** GET /v1/lifecycle: what lifecycle rules removed in the sets that drives of this node lead, since the process started. */
export const LifecycleView = Type.Object(
  {
    sets: Type.Array(
      Type.Object(
        {
          /** The drive that leads the set. */
          index: Type.Integer(),
          setId: Type.Integer(),
          /** The bucket being scanned, if any. */
          bucket: Type.String(),
          /** Why the last pass was incomplete, if it was. */
          reason: Type.String(),
          passes: Type.Integer(),
          /** When the last pass ended. */
          endedAt: Type.Union([Type.String(), Type.Null()]),
          objects: Type.Integer(),
          /** Noncurrent versions. */
          versions: Type.Integer(),
          /** Expired delete markers. */
          markers: Type.Integer(),
          uploads: Type.Integer(),
          /** Removals that failed, and are retried. */
          failed: Type.Integer(),
        },
        closed,
      ),
    ),
  },
  closed,
);

export type LifecycleView = Type.Static<typeof LifecycleView>;
