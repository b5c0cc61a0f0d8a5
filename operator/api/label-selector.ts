/** Schema of a standard Kubernetes label selector. */
import { Type } from 'typebox';
import { Strings } from './pod.ts';
import type { refusesNull } from './unknown-fields.ts';

const closed = { additionalProperties: false } as const;

export const LabelSelector = (description: string, strictness: typeof closed = closed, labelOptions?: typeof refusesNull) =>
  Type.Object(
    {
      matchLabels: Type.Optional(Strings(32, undefined, labelOptions)),
      matchExpressions: Type.Optional(
        Type.Array(
          Type.Object(
            {
              key: Type.String({ minLength: 1, maxLength: 316 }),
              operator: Type.Enum(['In', 'NotIn', 'Exists', 'DoesNotExist']),
              values: Type.Optional(Type.Array(Type.String({ maxLength: 63 }), { maxItems: 64 })),
            },
            strictness,
          ),
          { ...labelOptions, maxItems: 16 },
        ),
      ),
    },
    { ...strictness, description },
  );

export type SelectorSpec = Type.Static<ReturnType<typeof LabelSelector>>;
