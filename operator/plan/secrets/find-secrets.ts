/**
 * The step that loads a cluster's identity, root credentials, KMS settings, remotes and OIDC client secret.
 *
 * Missing Secrets are created in one pass and used in the next, after they were read back: the API server is the source of truth.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { ClusterSecrets } from '../../desired/config.ts';
import { no } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { gravest, together } from '../missing-secret.ts';
import { findConsoleSecret } from './console-secret.ts';
import { planCredentials } from './credentials.ts';
import { type Identity, identitySecret, planIdentity } from './identity.ts';
import { planKms } from './kms.ts';
import { describeUnusable, planRemotes, type RemotesPlan } from './remotes.ts';

/** A condition has room for only a few. */
const NAMED_RULES = 3;

export type KnownSecrets = { readonly identity: Identity } & Pick<ClusterSecrets, 'credentials' | 'kms' | 'remotes' | 'consoleSecret'>;

/** The secrets; undefined while one of them has to be created or corrected first. */
export function findSecrets(draft: Draft, resource: OpenLakeCluster): KnownSecrets | undefined {
  const { snapshot, actions, findings } = draft;
  const remotes = findRemotes(draft, resource);
  const identity = planIdentity(snapshot, resource.spec.adopt);
  const credentials = planCredentials(resource, snapshot);
  if (identity.kind === 'blocked') {
    findings.SpecValid = no(identity.reason, identity.message);
    return undefined;
  }
  if (identity.kind === 'create') actions.push({ kind: 'create', object: identitySecret(snapshot.cluster, identity.identity) });
  if (credentials.kind === 'create') actions.push({ kind: 'create', object: credentials.secret });
  const kms = planKms(resource, snapshot);
  const consoleSecret = findConsoleSecret(draft, resource);
  const problem = gravest([credentials, kms].map((plan) => (plan.kind === 'blocked' ? plan.finding : undefined)));
  if (problem !== undefined) findings.CredentialsValid = problem;
  if (credentials.kind === 'blocked') return undefined;
  if (identity.kind === 'create' || credentials.kind === 'create') {
    draft.events.push({
      type: 'Normal',
      reason: 'SecretsGenerated',
      message: 'generated the Secrets that the resource does not reference',
    });
    draft.requeueAfterMs = 0;
    return undefined;
  }
  if (kms.kind === 'blocked') return undefined;
  return { identity: identity.identity, credentials: credentials.credentials, kms: kms.kms, remotes, consoleSecret };
}

function findRemotes({ snapshot, findings }: Draft, resource: OpenLakeCluster): RemotesPlan['remotes'] {
  const { secrets, applied, cluster } = snapshot;
  const isRestored = cluster.status.bootstrapped === true ? applied === undefined : resource.spec.adopt !== undefined;
  const { remotes, problems, refusedRules } = planRemotes(resource, { secrets, applied: applied?.remotes ?? [], isRestored });
  const finding = together([
    ...problems.map((problem) => ({ ...problem.finding, message: describeUnusable(problem) })),
    ...refusedRules.slice(0, NAMED_RULES).map((message) => no('AllowRuleRefused', message)),
  ]);
  if (finding !== undefined) findings.RemotesValid = finding;
  return remotes;
}
