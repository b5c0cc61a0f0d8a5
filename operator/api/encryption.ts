/** Encryption at rest: the master key for new objects (SSE-S3) and the Vault server (SSE-KMS). The resource never contains a key. */
import { Type } from 'typebox';

const closed = { additionalProperties: false } as const;

/** A reference to one key of a Secret. */
export const SecretField = (key: string, description: string) =>
  Type.Object(
    {
      name: Type.String({ minLength: 1, maxLength: 253, expected: 'the name of a Secret in the namespace of the resource' }),
      key: Type.String({ minLength: 1, maxLength: 253, default: key }),
    },
    { ...closed, description },
  );

const KubernetesAuth = Type.Object(
  {
    role: Type.String({ minLength: 1, maxLength: 256, description: "Role of Vault's Kubernetes auth method that nodes log in with." }),
    mount: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$',
        maxLength: 256,
        expected: 'the path of an auth method',
        description: 'Mount path of the auth method. Defaults to `kubernetes`.',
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
      description: 'URL of the Vault server that provides keys for SSE-KMS.',
    }),
    mount: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$',
        maxLength: 256,
        expected: 'the path of a transit engine',
        description: 'Mount path of the transit secrets engine. Defaults to `transit`.',
      }),
    ),
    key: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9_.-]{1,128}$',
        maxLength: 128,
        expected: 'the name of a key of the transit engine',
        description: 'Default transit key, used if neither the request nor the bucket specifies one.',
      }),
    ),
    tokenSecretRef: Type.Optional(
      SecretField('token', 'Secret with a Vault token that may use the keys. Nodes renew it. Takes precedence over `kubernetesAuth`.'),
    ),
    kubernetesAuth: Type.Optional(KubernetesAuth),
    caSecretRef: Type.Optional(SecretField('ca.crt', 'Secret with the CA bundle of the Vault server, if it uses a private CA.')),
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
          'ID of the master key for new objects. Changing it rotates the key: the operator generates the key if it does not exist, ' +
          'and nodes use it once all of them have it. If unset, the current key stays in use.',
      }),
    ),
    kms: Type.Optional(Kms),
  },
  { ...closed, default: {} },
);
