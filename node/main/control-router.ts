/** Routes clients' requests to the S3 API, to IAM and STS, or to the cluster API, and the data plane's own messages to their services. */
import type { ClusterStatus } from '../cluster-api/contract.ts';
import { clusterRouter, isClusterQuery } from '../cluster-api/router.ts';
import type { KmsConfig, NodeConfig } from '../config/schema.ts';
import { every, wallMs } from '../engine/clock.ts';
import type { Primitives } from '../engine/primitives.ts';
import type { ControlRequest, Handlers, RequestHandler } from '../engine/requests.ts';
import type { IamService } from '../iam/calls.ts';
import { iamRouter, isQuery, type Observation } from '../iam/router.ts';
import { IdentityStore } from '../identity/identity-store.ts';
import { KeyUses } from '../identity/key-uses.ts';
import { providerKeys } from '../identity/provider-keys.ts';
import { Revocations } from '../identity/revocations.ts';
import { WebTokens } from '../identity/web-tokens.ts';
import { keyAnswers } from '../kms/answer-keys.ts';
import { accountIdOf } from '../policy/account-id.ts';
import { accessAnswers } from '../remote/answer-access.ts';
import { ownApiServer } from '../runtime/service-account.ts';
import { answerLogTarget } from '../s3/access/access-log-bucket.ts';
import { LinkClaims } from '../s3/access/link-claims.ts';
import { NAMESPACE_SETTING } from '../s3/namespace/setting-authors.ts';
import { s3Router } from '../s3/router.ts';
import type { ClusterNetwork } from '../s3/service.ts';
import type { Log } from './log.ts';

type Cluster = {
  readonly primitives: Primitives;
  readonly cluster: Pick<NodeConfig['cluster'], 'id' | 'name' | 'region'>;
  /** The root user's current access keys. */
  readonly credentials: () => NodeConfig['credentials'];
  /** The key management service as it is configured now. */
  readonly kms: () => KmsConfig | undefined;
  /** `log.access_log_namespace` as it is configured now. */
  readonly logNamespace: () => string | undefined;
  readonly network: () => ClusterNetwork;
  readonly remotes: () => NonNullable<NodeConfig['remotes']>;
  readonly clusterStatus: () => Promise<ClusterStatus>;
  readonly log: Pick<Log, 'warn'>;
};

/** `observe` is called for every request. `iam` is for the admin port. */
export function controlRouter(
  { primitives, cluster, credentials, kms, logNamespace, network, remotes, clusterStatus, log }: Cluster,
  observe: (observation: Observation, request: ControlRequest) => void,
): { readonly handlers: Handlers; readonly iam: IamService } {
  const identities = new IdentityStore(primitives);
  const owner = { id: cluster.id, displayName: cluster.name };
  const hasKeyService = (): boolean => kms() !== undefined;
  const linkClaims = new LinkClaims(primitives);
  const answerS3 = s3Router(
    { primitives, owner, region: cluster.region, identities, hasKeyService, network, remotes, linkClaims },
    observe,
  );
  const keys = keyAnswers({ config: kms, nowMs: wallMs, warn: (event, fields) => log.warn(event, fields) });
  every(1_000, () => void keys.renewToken(), { background: true });
  const webTokens = new WebTokens(providerKeys(ownApiServer));
  every(1_000, () => webTokens.refreshAhead(identities.cached, wallMs()), { background: true });
  const ownerSecretKey = (): string => credentials()[0]?.secret_key ?? '';
  const uses = new KeyUses(primitives);
  const iam = {
    identities,
    revocations: new Revocations(primitives, identities),
    uses,
    account: accountIdOf(cluster.id),
    webTokens,
    ownerSecretKey,
  };
  const answerIam = iamRouter(iam, observe);
  const answerCluster = clusterRouter({ primitives, identities, account: iam.account, clusterStatus }, observe);
  const answerQuery: RequestHandler = (request) => (isClusterQuery(request) ? answerCluster(request) : answerIam(request));
  const handlers: Handlers = {
    request: (request) => (isQuery(request) ? answerQuery(request) : answerS3(request)),
    logTarget: (target) => answerLogTarget(target, { primitives, namespace: logNamespace() }),
    serviceKey: keys.answer,
    remoteAccess: accessAnswers({
      remotes,
      namespaceOf: async (bucket) => (await primitives.readBucketSettings(bucket, NAMESPACE_SETTING))?.text,
      nowMs: wallMs,
    }),
    keyUse: ({ who, ...use }) => uses.note(who, use),
  };
  return { handlers, iam };
}
