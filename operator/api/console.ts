/** The web console: its port on the nodes, its Service and Ingress, and sign-in with OpenID Connect. No field restarts a pod. */
import { Type } from 'typebox';
import { defaultConsolePort } from '../../node/config/console.ts';
import { SecretField } from './encryption.ts';
import { Strings } from './pod.ts';

const closed = { additionalProperties: false } as const;

const LABEL = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';

const DnsName = (description: string) =>
  Type.String({ pattern: `^${LABEL}(\\.${LABEL})*$`, maxLength: 253, expected: 'a lower-case DNS name', description });

const Origin = (nodeKey: string, description: string) =>
  Type.String({
    pattern: '^https?://([a-z0-9]([-a-z0-9.]*[a-z0-9])?|\\[[0-9a-f:]+\\])(:[1-9][0-9]{0,4})?$',
    maxLength: 267,
    expected: 'a lower-case URL without a path, such as https://host.example.com',
    nodeKey,
    description,
  });

const Ingress = Type.Object(
  {
    className: Type.Optional(DnsName('IngressClass of the Ingress. If unset, the default class applies.')),
    host: DnsName('Host name of the console. If `ingress` is set, the operator creates the Ingress `NAME-console`.'),
    s3Host: Type.Optional(
      DnsName('Host name that the Ingress routes to the S3 API, which browsers call directly. Required without `s3Url`.'),
    ),
    tlsSecretName: Type.Optional(DnsName('Secret with a certificate for both host names. If set, their URLs use `https`.')),
    annotations: Type.Optional(Strings(32, 'Annotations of the Ingress.')),
  },
  closed,
);

const Word = (maxLength: number, options: { readonly description?: string } = {}) =>
  Type.String({ pattern: '^[!-~]+$', maxLength, expected: 'printable ASCII without spaces', ...options });

const Oidc = Type.Object(
  {
    issuer: Type.String({
      pattern: '^https://[^ /@?#]+(/[^ ?#]*)?$',
      maxLength: 255,
      expected: 'an https URL without a query, such as https://login.example.com',
      description: 'URL of the OpenID Connect provider that users sign in with. It must also be an IAM OIDC provider of the cluster.',
    }),
    clientId: Word(255, { description: 'Client ID of the console at the provider.' }),
    roles: Type.Array(Word(2048), {
      minItems: 1,
      maxItems: 16,
      description: 'Names or ARNs of IAM roles. A user gets the first role that their token can assume.',
    }),
    scopes: Type.Optional(
      Type.Array(Word(128), {
        minItems: 1,
        maxItems: 16,
        description: 'Scopes in addition to `openid`. Defaults to `profile` and `email`.',
      }),
    ),
    name: Type.Optional(Type.String({ minLength: 1, maxLength: 64, description: 'Name of the provider on the sign-in page.' })),
    clientSecretRef: Type.Optional(SecretField('clientSecret', 'Secret with the client secret. If unset, the console is a public client.')),
  },
  closed,
);

export const Console = Type.Object(
  {
    enabled: Type.Boolean({ default: true, nodeKey: 'console.enabled', description: 'Whether nodes serve the web console.' }),
    port: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 65535,
        nodeKey: 'console.port',
        description: 'Port of the console on the nodes and its Service. Defaults to `network.s3Port` + 80.',
      }),
    ),
    url: Type.Optional(Origin('console.url', 'Public URL of the console behind a proxy. Defaults to that of `ingress.host`.')),
    s3Url: Type.Optional(Origin('console.s3_url', 'URL at which browsers reach the S3 API. Defaults to that of `ingress.s3Host`.')),
    service: Type.Object(
      {
        type: Type.Enum(['ClusterIP', 'NodePort', 'LoadBalancer'], {
          default: 'ClusterIP',
          description: 'Type of the Service `NAME-console`: `ClusterIP`, `NodePort` (set `s3Url` too) or `LoadBalancer`.',
        }),
        annotations: Type.Optional(Strings(32, "Annotations of the console's Service.")),
      },
      { ...closed, default: {} },
    ),
    ingress: Type.Optional(Ingress),
    oidc: Type.Optional(Oidc),
  },
  { ...closed, default: {} },
);

export type ConsoleSpec = Type.Static<typeof Console>;

type WithConsole = {
  readonly console: Pick<ConsoleSpec, 'enabled' | 'port'>;
  readonly network: { readonly s3Port: number; readonly peerPort: number; readonly adminPort: number };
};

/**
 * The console's port on a node; undefined if it has no console. Resources of earlier releases stay valid if their ports leave no room for
 * the default, and have no console until they set a port.
 *
 * `offset` is set if nodes share an address. They cannot share `console.port` then, so each uses its default.
 */
export function consolePortOf({ console: { enabled, port }, network }: WithConsole, offset?: number): number | undefined {
  if (!enabled) return undefined;
  if (port !== undefined && offset === undefined) return port;
  const preset = defaultConsolePort(network.s3Port);
  return preset === network.peerPort || preset === network.adminPort ? undefined : preset + (offset ?? 0);
}

/** The origins that browsers use behind a proxy. */
export function publicUrlsOf({ url, s3Url, ingress }: ConsoleSpec): {
  readonly url: string | undefined;
  readonly s3Url: string | undefined;
} {
  const scheme = ingress?.tlsSecretName === undefined ? 'http' : 'https';
  const urlOf = (host: string | undefined): string | undefined => (host === undefined ? undefined : `${scheme}://${host}`);
  return { url: url ?? urlOf(ingress?.host), s3Url: s3Url ?? urlOf(ingress?.s3Host) };
}
