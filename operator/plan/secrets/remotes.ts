/**
 * The `[[remotes]]` of the nodes, with the keys and CA bundles from the Secrets that the resource references.
 *
 * One unusable remote must not stop restarts, replacements or other remotes, so it is only reported.
 */
import { check, describeProblem } from '../../../node/config/check.ts';
import {
  MAX_REMOTE_PARTS,
  PROXY_USER,
  REMOTE_KEY,
  Remote,
  type RemoteConfig,
  remotesAreComplete,
  SESSION_TOKEN,
} from '../../../node/config/remotes.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../../../node/runtime/service-account.ts';
import { rewriteChain } from '../../../node/tls/peer-certificates.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { RemoteSpec } from '../../api/remotes.ts';
import { tokenFileOf } from '../../desired/remote-tokens.ts';
import { type Finding, no } from '../conditions.ts';
import { gravest, missingSecret } from '../missing-secret.ts';
import type { ObservedSecret } from '../snapshot.ts';
import { nodeRuleOf, planAllowRules } from './allow-rules.ts';

export type RemotesPlan = {
  readonly remotes: readonly RemoteConfig[];
  /** One for each unusable remote. None shows a value of a Secret. */
  readonly problems: readonly { readonly name: string; readonly finding: Finding; readonly isKept: boolean }[];
  /** What is wrong with `allow` rules. */
  readonly refusedRules: readonly string[];
};

type Sources = {
  readonly secrets: readonly ObservedSecret[];
  readonly applied: readonly RemoteConfig[];
  /** The cluster has run with this spec, but `applied` may be lost. The rules of a remote that it lacks then count as applied. */
  readonly isRestored?: boolean;
  /** No kubelet projects tokens for the nodes. */
  readonly isLocal?: boolean;
};

const KEYS = [
  { from: 'AWS_ACCESS_KEY_ID', to: 'access_key', form: REMOTE_KEY },
  { from: 'AWS_SECRET_ACCESS_KEY', to: 'secret_key', form: REMOTE_KEY },
  { from: 'AWS_SESSION_TOKEN', to: 'session_token', form: SESSION_TOKEN },
] as const;

/** Those of a Secret of the type kubernetes.io/basic-auth. */
const PROXY_KEYS = [
  { from: 'username', to: 'proxy_username', form: PROXY_USER },
  { from: 'password', to: 'proxy_password', form: REMOTE_KEY },
] as const;

/**
 * An unusable remote keeps its applied settings as a whole, so that the old keys never go to a new endpoint. Only `allow` follows the
 * resource, because a withdrawn rule must take effect.
 */
export function planRemotes({ spec }: OpenLakeCluster, sources: Sources): RemotesPlan {
  const problems: RemotesPlan['problems'][number][] = [];
  const refusedRules: string[] = [];
  const remotes = (spec.remotes ?? []).flatMap((remote): RemoteConfig[] => {
    const { name } = remote;
    const applied = sources.applied.find((other) => other.name === name);
    const restored = sources.isRestored === true ? remote.allow?.map(nodeRuleOf) : undefined;
    const rules = planAllowRules(remote, applied?.allow ?? restored ?? []);
    refusedRules.push(...rules.problems.map(describeProblem));
    const found = resolve(remote, sources);
    const finding = gravest([typeof found === 'string' ? no('RemoteUnusable', found) : undefined, ...findMissing(remote, sources)]);
    const settings = finding === undefined && typeof found !== 'string' ? found : applied;
    if (finding !== undefined) problems.push({ name, finding, isKept: settings !== undefined });
    return settings === undefined ? [] : [{ ...settings, allow: rules.allow }];
  });
  return { remotes, problems, refusedRules };
}

export function describeUnusable({ name, finding: { message }, isKept }: RemotesPlan['problems'][number]): string {
  return `remote ${name} ${isKept ? 'keeps its previous settings' : 'is not available'}: ${message}`;
}

/** The settings without `allow` and without those that come from Secrets. */
export function publicSettings(remote: RemoteSpec): RemoteConfig {
  const { name, provider, endpoint, region, addressing, signature, etags, proxy, credentials, timeoutSeconds, maxRequests } = remote;
  const { headers = {}, maxParts = MAX_REMOTE_PARTS } = remote;
  const { webIdentity } = credentials;
  return {
    name,
    provider,
    ...(endpoint !== undefined && { endpoint }),
    ...(region !== undefined && { region }),
    ...(addressing !== undefined && { addressing }),
    ...(signature !== undefined && { signature }),
    ...(remote.requesterPays === true && { requester_pays: true }),
    ...(etags === 'Opaque' && { etags }),
    ...(Object.keys(headers).length > 0 && { headers }),
    ...(maxParts !== MAX_REMOTE_PARTS && { max_parts: maxParts }),
    ...(proxy !== undefined && { proxy: proxy.url }),
    ...(webIdentity !== undefined && {
      role_arn: webIdentity.roleArn,
      sts_endpoint: webIdentity.stsEndpoint,
      web_identity_token_file: webIdentity.tokenFile ?? `${SERVICE_ACCOUNT_FOLDER}/${tokenFileOf(webIdentity.audience)}`,
    }),
    ...(timeoutSeconds !== undefined && { timeout_ms: timeoutSeconds * 1000 }),
    ...(maxRequests !== undefined && { max_requests: maxRequests }),
    ...(credentials.anonymous === true && { anonymous: true }),
  };
}

function findMissing({ credentials, caSecretRef, proxy }: RemoteSpec, { secrets }: Sources): Finding[] {
  return [credentials.secretRef, caSecretRef, proxy?.secretRef]
    .flatMap((reference) => reference?.name ?? [])
    .filter((name) => !secrets.some((secret) => secret.name === name))
    .map((name) => missingSecret('RemoteUnusable', { name, message: `Secret ${name} does not exist` }));
}

/** Stands for the keys of a missing Secret, so that the other settings are checked while it is waited for. */
const PLACEHOLDER = 'placeholder';

/** The settings without `allow`, or what is wrong with them. They are usable only if no Secret is missing. */
function resolve(remote: RemoteSpec, { secrets, isLocal = false }: Sources): RemoteConfig | string {
  const { caSecretRef, proxy } = remote;
  const { secretRef, webIdentity } = remote.credentials;
  if (isLocal && webIdentity !== undefined && webIdentity.tokenFile === undefined) {
    return 'credentials.webIdentity.tokenFile is missing: expected a file with a token, because a local cluster has no ServiceAccount';
  }
  const config = publicSettings(remote);
  const dataOf = (reference: { readonly name: string }): ObservedSecret['data'] | undefined =>
    secrets.find((secret) => secret.name === reference.name)?.data;
  const wanted = [
    ...(secretRef === undefined ? [] : KEYS.map((key) => ({ ...key, name: secretRef.name }))),
    ...PROXY_KEYS.flatMap((key) => (proxy?.secretRef === undefined ? [] : [{ ...key, name: proxy.secretRef.name }])),
  ];
  for (const { name, from, to, form } of wanted) {
    const data = dataOf({ name });
    const value = data === undefined ? PLACEHOLDER : (data[from]?.trim() ?? '');
    if (new RegExp(form.pattern).test(value)) config[to] = value;
    else if (value !== '') return `Secret ${name}: key ${from} is not ${form.expected}`;
    else if (to !== 'session_token') return `Secret ${name}: key ${from} is missing or empty`;
  }
  if (caSecretRef !== undefined && dataOf(caSecretRef) !== undefined) {
    config.ca = readBundle(dataOf(caSecretRef)?.[caSecretRef.key] ?? '');
    if (config.ca === '') return `Secret ${caSecretRef.name}: key ${caSecretRef.key} is missing, or not certificates in PEM`;
  }
  // A node rejects its entire configuration for one invalid remote, such as one with the port 99999.
  const [problem] = [...check(Remote, config).problems, ...remotesAreComplete({ remotes: [config] })];
  return problem === undefined ? config : describeProblem({ ...problem, path: problem.path.replace('remotes[0].', '') });
}

/** Empty if it has no certificate, or a damaged one. */
function readBundle(text: string): string {
  try {
    return rewriteChain(text);
  } catch {
    return '';
  }
}
