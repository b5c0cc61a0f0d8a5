/** Encryption at rest: which master key new objects get, and where keys of a Vault come from. The resource itself never holds a key. */
import { Type } from 'typebox';

const closed = { additionalProperties: false } as const;

const SecretField = (key: string, description: string) =>
  Type.Object(
    {
      name: Type.String({ minLength: 1, maxLength: 253, expected: 'the name of a Secret in the namespace of the resource' }),
      key: Type.String({ minLength: 1, maxLength: 253, default: key }),
    },
    { ...closed, description },
  );

const KubernetesAuth = Type.Object(
  {
    role: Type.String({ minLength: 1, maxLength: 256, description: "Role of Vault's Kubernetes auth method that nodes log in to." }),
    mount: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$',
        maxLength: 256,
        expected: 'the path of an auth method',
        description: 'Path of the auth method. If absent, `kubernetes`.',
      }),
    ),
    audience: Type.String({
      minLength: 1,
      maxLength: 253,
      default: 'vault',
      description: 'Audience of the ServiceAccount token that nodes log in with. Setting or changing it restarts the pods.',
    }),
  },
  closed,
);

const Kms = Type.Object(
  {
    address: Type.String({
      pattern: '^https?://[^ /@?#]+(/[^ ?#]*)?$',
      maxLength: 1024,
      expected: 'the URL of a Vault server, as https://vault.example.com:8200',
      description: 'URL of a Vault server, for objects with SSE-KMS.',
    }),
    mount: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$',
        maxLength: 256,
        expected: 'the path of a transit engine',
        description: 'Path of its transit engine. If absent, `transit`.',
      }),
    ),
    key: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9_.-]{1,128}$',
        maxLength: 128,
        expected: 'the name of a key of the transit engine',
        description: 'Key for objects whose request or bucket names none.',
      }),
    ),
    tokenSecretRef: Type.Optional(
      SecretField('token', 'Secret with a token that may use the keys. Nodes renew it. It takes precedence over `kubernetesAuth`.'),
    ),
    kubernetesAuth: Type.Optional(KubernetesAuth),
    caSecretRef: Type.Optional(SecretField('ca.crt', 'Secret with the authorities of the server, if they are not well known.')),
  },
  closed,
);

export const Encryption = Type.Object(
  {
    masterKey: Type.Optional(
      Type.String({
        pattern: '^[a-z0-9]([-a-z0-9.]{0,30}[a-z0-9])?$',
        maxLength: 32,
        expected: '1 to 32 lower-case letters, digits, "-" or "."',
        description:
          'Id of the master key for new objects. Another id replaces the key: the operator makes one if there is none of this id, and nodes ' +
          'use it once all of them have it. If absent, the key in use stays.',
      }),
    ),
    kms: Type.Optional(Kms),
  },
  { ...closed, default: {} },
);
