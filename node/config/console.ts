/**
 * The `[console]` table of a node's TOML, and its values with the defaults applied.
 *
 * schema.ts explains the annotations and how the comments become the reference page.
 */
import { Type } from 'typebox';
import { splitEndpoint } from './check.ts';
import { CONSOLE_PORT_OFFSET, DEFAULT_S3_PORT } from './defaults.ts';
import { live } from './settings.ts';

/** A scheme, a host and an optional port. */
export const ORIGIN_PATTERN = '^https?://([A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?|\\[[0-9A-Fa-f:.]+\\])(:[0-9]{1,5})?/?$';

const Origin = (example: string) =>
  Type.String({ pattern: ORIGIN_PATTERN, maxLength: 280, expected: `a URL without a path, as ${example}` });
const Word = (maxLength: number, expected: string) => Type.String({ pattern: '^[!-~]+$', maxLength, expected });

export const Console = Type.Object(
  {
    /** Whether the node serves the [console](docs/operating/console.md). */
    enabled: Type.Optional(Type.Boolean({ fallback: true })),
    /** Its port, on the address of `listen.s3`. If absent, the S3 port plus 80. If the port is in use, the node logs that and retries. */
    port: Type.Optional(Type.Integer({ minimum: 1, maximum: 65535 })),
    /** The console's public URL behind a proxy. */
    url: Type.Optional(Origin('https://console.example.com')),
    /** The S3 URL for browsers that came through `url`, or without `url` for all remote ones. Others use the page's host and the S3 port. */
    s3_url: Type.Optional(Origin('https://s3.example.com')),
    /** The issuer URL of the IAM OpenID Connect provider that users sign in with. Requires `oidc_client_id` and `oidc_roles`. */
    oidc_issuer: Type.Optional(
      Type.String({
        pattern: '^https://[^\\s/@?#]+(/[^\\s?#]*)?$',
        maxLength: 255,
        expected: 'an https URL, as https://login.example.com',
      }),
    ),
    /** The console's client ID at that provider. */
    oidc_client_id: Type.Optional(Word(255, 'a client ID without spaces')),
    /** The client secret. If absent, the console is a public client. */
    oidc_client_secret: Type.Optional(Type.String({ minLength: 1, maxLength: 4096, expected: 'a client secret', sensitive: true })),
    /** Names or ARNs of roles. A user gets the first one that their token can assume. */
    oidc_roles: Type.Optional(Type.Array(Word(2048, 'the name or ARN of a role'), { minItems: 1, maxItems: 16 })),
    /** The scopes to request in addition to `openid`. If absent, `profile` and `email`. */
    oidc_scopes: Type.Optional(Type.Array(Word(255, 'a scope without spaces'), { maxItems: 32 })),
    /** The provider's name on the sign-in page. If absent, the issuer's host. */
    oidc_name: Type.Optional(Type.String({ minLength: 1, maxLength: 64 })),
  },
  live,
);

export type ConsoleTable = Type.Static<typeof Console>;

export type ConsoleOidc = {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret: string | undefined;
  /** Names or ARNs. */
  readonly roles: readonly string[];
  /** With `openid`. */
  readonly scopes: readonly string[];
  readonly name: string;
};

export type ConsoleConfig = {
  readonly enabled: boolean;
  readonly port: number;
  /** Origins as a browser writes them: lower case, without a default port or a slash. */
  readonly url: string | undefined;
  readonly s3Url: string | undefined;
  readonly oidc: ConsoleOidc | undefined;
  /** Selects the commands that the console suggests. The operator sets it, and the namespace of the OpenLakeCluster. */
  readonly platform: 'kubernetes' | 'hosts' | 'local';
  readonly namespace: string | undefined;
};

type Source = { readonly console?: ConsoleTable | undefined; readonly listen: { readonly s3: string } };

/** The console's port if none is configured. */
export function defaultConsolePort(s3Port: number): number {
  return s3Port + CONSOLE_PORT_OFFSET <= 65535 ? s3Port + CONSOLE_PORT_OFFSET : s3Port - CONSOLE_PORT_OFFSET;
}

export function consoleOf({ console: table = {}, listen }: Source): ConsoleConfig {
  // Not keys, because older nodes would report them as unknown in every cluster.
  const platform = process.env['OPENLAKE_PLATFORM'];
  return {
    enabled: table.enabled ?? true,
    port: table.port ?? defaultConsolePort(splitEndpoint(listen.s3)?.port ?? DEFAULT_S3_PORT),
    url: parsed(table.url)?.origin,
    s3Url: parsed(table.s3_url)?.origin,
    oidc: oidcOf(table),
    platform: platform === 'kubernetes' || platform === 'local' ? platform : 'hosts',
    namespace: platform === 'kubernetes' ? process.env['OPENLAKE_NAMESPACE'] : undefined,
  };
}

function oidcOf(table: ConsoleTable): ConsoleOidc | undefined {
  const { oidc_issuer: issuer, oidc_client_id: clientId, oidc_roles: roles, oidc_scopes: scopes = ['profile', 'email'] } = table;
  if (issuer === undefined || clientId === undefined || roles === undefined) return undefined;
  const name = table.oidc_name ?? parsed(issuer)?.hostname ?? issuer;
  return { issuer, clientId, clientSecret: table.oidc_client_secret, roles, scopes: [...new Set(['openid', ...scopes])], name };
}

function parsed(url: string | undefined): URL | undefined {
  return url !== undefined && URL.canParse(url) ? new URL(url) : undefined;
}
