/**
 * The `[[remotes]]` of a node's TOML: the S3 services that buckets can be linked to, and who may link what.
 *
 * schema.ts explains the annotations and how the comments become the reference page.
 */
import { Type } from 'typebox';
import { LINK_MODES } from '../text/link-options.ts';
import { type Problem, Unshown } from './check.ts';
import { ORIGIN_PATTERN } from './console.ts';
import { closed, live } from './settings.ts';

export const PROVIDERS = ['AWS', 'GCS', 'R2', 'Other'] as const;
export const MAX_REMOTES = 64;
export const MAX_ALLOW_RULES = 1024;
export const DEFAULT_REMOTE_TIMEOUT_MS = 30_000;
export const DEFAULT_REMOTE_REQUESTS = 256;

/** The forms of values. The operator checks its resource and Secrets against them. */
export const REMOTE_NAME = { pattern: '^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$', expected: 'up to 63 lower-case letters, digits and "-"' };
export const REMOTE_ENDPOINT = { pattern: ORIGIN_PATTERN, maxLength: 280, expected: 'a URL without a path, as https://s3.example.com' };
export const REMOTE_REGION = { pattern: '^[A-Za-z0-9][-_A-Za-z0-9]{0,62}$', expected: 'a region name such as us-east-1' };
/** Wider than the rules for new buckets: GCS and old AWS buckets have underscores, capitals and longer names. */
export const REMOTE_BUCKET = {
  pattern: '^[A-Za-z0-9][-._A-Za-z0-9]{1,253}[A-Za-z0-9]$',
  expected: '3 to 255 letters, digits, ".", "_" or "-", with a letter or digit at both ends',
};
export const REMOTE_KEY = { pattern: '^[ -~]{1,1024}$', expected: 'up to 1024 printable ASCII characters' };
export const SESSION_TOKEN = { pattern: '^[!-~]{1,8192}$', expected: 'a session token without spaces' };

/** Sensitive, because an invalid value may be the secret itself. */
const SecretPath = Type.String({ pattern: '^/', maxLength: 4096, expected: 'an absolute path of a file', sensitive: true });

const AllowRule = Type.Object(
  {
    /** The Kubernetes namespace whose buckets may link. */
    namespace: Type.String({ pattern: REMOTE_NAME.pattern, expected: 'the name of a Kubernetes namespace' }),
    /** The bucket at the remote. */
    bucket: Type.String(REMOTE_BUCKET),
    /** The folder that contains the prefix of a link. If absent, the whole bucket. */
    prefix: Type.Optional(Type.String({ maxLength: 1024 })),
    /** Any of `Backup`, `ReadOnly` and `WriteBack`. If absent, all three. */
    modes: Type.Optional(Type.Array(Type.Enum(LINK_MODES), { minItems: 1, maxItems: 3 })),
  },
  closed,
);

export const Remote = Type.Object(
  {
    /** The name by which links refer to the remote. */
    name: Type.String(REMOTE_NAME),
    /** `AWS`, `GCS` (with HMAC keys), `R2`, or `Other` for any S3-compatible service. */
    provider: Type.Optional(Type.Enum(PROVIDERS, { fallback: 'Other' })),
    /** The URL of the service. Optional for `AWS` and `GCS`. */
    endpoint: Type.Optional(Type.String(REMOTE_ENDPOINT)),
    /** The region that requests are signed for. If absent, `auto` for `GCS` and `R2`, otherwise `us-east-1`. */
    region: Type.Optional(Type.String(REMOTE_REGION)),
    /** The access key ID. */
    access_key: Type.Optional(Type.String({ ...REMOTE_KEY, sensitive: true })),
    /** A file that contains the access key ID. */
    access_key_file: Type.Optional(SecretPath),
    /** The secret access key. */
    secret_key: Type.Optional(Type.String({ ...REMOTE_KEY, sensitive: true })),
    /** A file that contains the secret access key. */
    secret_key_file: Type.Optional(SecretPath),
    /** The session token of temporary credentials. */
    session_token: Type.Optional(Type.String({ ...SESSION_TOKEN, sensitive: true })),
    /** A file that contains the session token. */
    session_token_file: Type.Optional(SecretPath),
    /** If `true`, requests are not signed, as for a public dataset. */
    anonymous: Type.Optional(Type.Boolean()),
    /** The CA bundle that verifies the service (PEM). If absent, the CAs that Node.js includes. */
    ca_file: Type.Optional(Type.String({ pattern: '^/', maxLength: 4096, expected: 'an absolute path of a file' })),
    /** The same CA bundle, inline. */
    ca: Type.Optional(Type.String({ maxLength: 262_144, expected: 'certificates as PEM' })),
    /** Timeout for a request that makes no progress. A request's signature expires after the same time. */
    timeout_ms: Type.Optional(Type.Integer({ minimum: 1000, maximum: 600_000, unit: 'ms', fallback: DEFAULT_REMOTE_TIMEOUT_MS })),
    /** Maximum number of concurrent uploads of a link, and of concurrent downloads of a warm-up. */
    max_requests: Type.Optional(Type.Integer({ minimum: 1, maximum: 4096, fallback: DEFAULT_REMOTE_REQUESTS })),
    /** What the buckets of Kubernetes namespaces may link to. Only the root user can link other buckets, and needs no rule. */
    allow: Type.Optional(Type.Array(AllowRule, { maxItems: MAX_ALLOW_RULES })),
  },
  live,
);

export type RemoteConfig = Type.Static<typeof Remote>;
export type LinkMode = (typeof LINK_MODES)[number];

export function regionOf({ provider, region }: RemoteConfig): string {
  return region ?? (provider === 'GCS' || provider === 'R2' ? 'auto' : 'us-east-1');
}

/** Empty if the provider has no default. */
export function endpointOf(remote: RemoteConfig): string {
  if (remote.endpoint !== undefined) return remote.endpoint;
  const region = regionOf(remote);
  if (remote.provider === 'AWS') return `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  return remote.provider === 'GCS' ? 'https://storage.googleapis.com' : '';
}

/** The cross-field rules (rules.ts). */
export function remotesAreComplete({ remotes = [] }: { readonly remotes?: readonly RemoteConfig[] }): Problem[] {
  return remotes.flatMap((remote, index) => {
    const first = remotes.findIndex(({ name }) => name === remote.name);
    const repeated =
      first === index ? [] : [{ path: '.name', value: remote.name, expected: `a name that remotes[${first}] does not have` }];
    const problems = [...repeated, ...endpointProblems(remote), ...credentialProblems(remote)];
    return problems.map((problem) => ({ ...problem, path: `remotes[${index}]${problem.path}` }));
  });
}

function endpointProblems(remote: RemoteConfig): Problem[] {
  const expected = remote.endpoint === undefined ? REMOTE_ENDPOINT.expected : 'a valid URL';
  return URL.canParse(endpointOf(remote)) ? [] : [{ path: '.endpoint', value: remote.endpoint, expected }];
}

function wrongKeys(keys: readonly string[], expected: string): Problem[] {
  return [{ path: '', value: new Unshown(` has ${keys.join(' and ') || 'no credentials'}`), expected }];
}

function credentialProblems(remote: RemoteConfig): Problem[] {
  const given = (...keys: readonly (keyof RemoteConfig)[]): string[] => keys.filter((key) => (remote[key] ?? false) !== false);
  const forms = (key: 'access_key' | 'secret_key' | 'session_token' | 'ca'): string[] => given(key, `${key}_file`);
  const doubled = (['access_key', 'secret_key', 'session_token', 'ca'] as const).map(forms).find((keys) => keys.length > 1);
  if (doubled !== undefined) return wrongKeys(doubled, 'one of them');
  const keys = [...forms('access_key'), ...forms('secret_key'), ...forms('session_token')];
  const ways = [...keys.slice(0, 1), ...given('anonymous')];
  if (ways.length !== 1) return wrongKeys(ways, 'either access_key with secret_key, or anonymous = true');
  const missing = keys.length === 0 ? [] : (['access_key', 'secret_key'] as const).filter((key) => forms(key).length === 0);
  return missing.map((key) => ({ path: `.${key}`, value: undefined, expected: `a value, because ${ways.join()} is set` }));
}
