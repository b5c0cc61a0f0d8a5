/** `spec.remotes`: the S3 services that buckets can be linked to, and who may link what. The resource never contains a key. */
import { Type } from 'typebox';
import { RemoteHeaders } from '../../node/config/remote-headers.ts';
import {
  ADDRESSING_STYLES,
  DEFAULT_REMOTE_REQUESTS,
  DEFAULT_REMOTE_TIMEOUT_MS,
  ETAG_KINDS,
  MAX_ALLOW_RULES,
  MAX_REMOTE_PARTS,
  MAX_REMOTES,
  PROVIDERS,
  PROXY_URL,
  REMOTE_BUCKET,
  REMOTE_ENDPOINT,
  REMOTE_NAME,
  REMOTE_REGION,
  ROLE_ARN,
  SIGNATURE_PLACES,
  STS_ENDPOINT,
} from '../../node/config/remotes.ts';
import { LINK_MODES } from '../../node/text/link-options.ts';
import { AllKeys } from './all-keys.ts';
import { SecretField } from './encryption.ts';
import { guarded, refusesNull } from './unknown-fields.ts';

const closed = { additionalProperties: false } as const;

export const RemoteName = (description: string) => Type.String({ ...REMOTE_NAME, maxLength: 63, description });
export const RemoteBucket = (description: string) => Type.String({ ...REMOTE_BUCKET, maxLength: 255, description });

const SecretName = (description: string) => Type.Object({ name: SecretField('', '').properties.name }, { ...closed, description });

const WebIdentity = Type.Object(
  {
    roleArn: Type.String({ ...ROLE_ARN, description: 'Role that nodes assume with AssumeRoleWithWebIdentity.' }),
    stsEndpoint: Type.String({ ...STS_ENDPOINT, description: "URL of the STS service that issues the role's credentials." }),
    audience: Type.String({
      minLength: 1,
      maxLength: 253,
      default: 'sts.amazonaws.com',
      description: "Audience of the nodes' projected ServiceAccount token. Adding or removing an audience restarts the pods.",
    }),
    tokenFile: Type.Optional(
      Type.String({
        pattern: '^/',
        maxLength: 4096,
        expected: 'an absolute path of a file',
        description: 'File with an OIDC token that nodes use instead of a projected one. Required for a local cluster.',
      }),
    ),
  },
  closed,
);

const HttpProxy = Type.Object(
  {
    url: Type.String({ ...PROXY_URL, sensitive: true, description: 'URL of an HTTP proxy for all requests to the service and to STS.' }),
    secretRef: Type.Optional(SecretName("Secret with `username` and `password` for the proxy's Basic authentication.")),
  },
  closed,
);

const Credentials = Type.Object(
  {
    secretRef: Type.Optional(SecretName('Secret with `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and, optionally, `AWS_SESSION_TOKEN`.')),
    webIdentity: Type.Optional(WebIdentity),
    anonymous: Type.Optional(Type.Boolean({ description: 'If `true`, requests are not signed, as for a public dataset.' })),
  },
  closed,
);

const AllowRule = Type.Object(
  {
    namespace: Type.String({
      pattern: REMOTE_NAME.pattern,
      maxLength: 63,
      expected: 'the name of a namespace',
      description: 'Namespace whose buckets may be linked.',
    }),
    bucket: RemoteBucket('Bucket at the remote.'),
    prefix: Type.Optional(Type.String({ ...refusesNull, maxLength: 1024, description: 'Folder that a link must be in.' })),
    allKeys: AllKeys('If `true`, allows links to any part of the bucket. A new rule needs this or `prefix`.'),
    modes: Type.Optional(
      Type.Array(Type.Enum(LINK_MODES), {
        ...refusesNull,
        minItems: 1,
        maxItems: 3,
        description:
          'Allowed modes of a link. Defaults to all three, but removing the field from a rule allows no further mode. ' +
          'Without `WriteBack`, a link deletes only the remote objects that it uploaded.',
      }),
    ),
  },
  guarded,
);

export const Remote = Type.Object(
  {
    name: RemoteName('Name by which links refer to the remote.'),
    provider: Type.Enum(PROVIDERS, {
      default: 'Other',
      description: '`AWS`, `GCS` (with HMAC keys), `R2`, or `Other` for any S3-compatible service.',
    }),
    endpoint: Type.Optional(Type.String({ ...REMOTE_ENDPOINT, description: 'URL of the service. Optional for `AWS` and `GCS`.' })),
    region: Type.Optional(
      Type.String({
        ...REMOTE_REGION,
        maxLength: 63,
        description: 'Region that requests are signed for. Defaults to `auto` for `GCS` and `R2`, otherwise to `us-east-1`.',
      }),
    ),
    addressing: Type.Optional(
      Type.Enum(ADDRESSING_STYLES, {
        description:
          '`Path` or `VirtualHosted`, which puts the bucket into the host name. Defaults to `VirtualHosted` only for the endpoints of `AWS`.',
      }),
    ),
    signature: Type.Optional(
      Type.Enum(SIGNATURE_PLACES, {
        description: 'Where requests carry their signatures: `Query` or `Header`. Defaults to `Query`, except for POSTs to `GCS`.',
      }),
    ),
    requesterPays: Type.Optional(
      Type.Boolean({
        description:
          'If `true`, requests accept the charges of Requester Pays buckets. `GCS` needs the billing project in `headers`, as `x-goog-user-project`.',
      }),
    ),
    headers: Type.Optional(
      RemoteHeaders(
        'Extra request headers, whose names begin with `x-`. Those that describe a new object, such as `x-amz-storage-class`, are sent only ' +
          'with PutObject and CreateMultipartUpload. Headers of signatures, checksums, copies, user metadata and SSE-C make the remote ' +
          'unusable.',
      ),
    ),
    maxParts: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: MAX_REMOTE_PARTS,
        description: `Maximum number of parts of a multipart upload. Defaults to ${MAX_REMOTE_PARTS}.`,
      }),
    ),
    etags: Type.Optional(
      Type.Enum(ETAG_KINDS, {
        description:
          '`Opaque` if the service has ETags that look like MD5s, but are not. Downloads are then not checked against them. Defaults to `MD5`.',
      }),
    ),
    proxy: Type.Optional(HttpProxy),
    credentials: Credentials,
    caSecretRef: Type.Optional(SecretField('ca.crt', 'Secret with the CA bundle of the service and of STS, if they use a private CA.')),
    timeoutSeconds: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 600,
        description: `Timeout for a request that makes no progress. Defaults to ${DEFAULT_REMOTE_TIMEOUT_MS / 1000}.`,
      }),
    ),
    maxRequests: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 4096,
        description: `Maximum number of concurrent uploads of a link, or downloads of a \`warm\`. Defaults to ${DEFAULT_REMOTE_REQUESTS}.`,
      }),
    ),
    allow: Type.Optional(
      Type.Array(AllowRule, {
        maxItems: MAX_ALLOW_RULES,
        description: "What the buckets of namespaces, including the cluster's own, may be linked to. Removing a rule suspends its links.",
      }),
    ),
  },
  closed,
);

export type RemoteSpec = Type.Static<typeof Remote>;

export const Remotes = Type.Array(Remote, {
  maxItems: MAX_REMOTES,
  'x-kubernetes-list-type': 'map',
  'x-kubernetes-list-map-keys': ['name'],
  description: 'S3 services that buckets can be linked to. Changes take effect without a restart, except those of a token audience.',
});

/** The names of the Secrets that remotes refer to. They need not be validated yet. */
export function secretsOfRemotes(remotes: readonly Partial<RemoteSpec>[] = []): string[] {
  const names = remotes.flatMap(({ credentials, caSecretRef, proxy }) => [
    credentials?.secretRef?.name,
    caSecretRef?.name,
    proxy?.secretRef?.name,
  ]);
  return [...new Set(names)].filter((name) => name !== undefined);
}
