/**
 * The Secret with a user's access key, for `envFrom`: it has the environment variables that the AWS CLI and SDKs read.
 *
 * They read a CA bundle only from a file, so it is stored under the conventional key `ca.crt`. Setting AWS_CA_BUNDLE would break pods that
 * mount nothing at its path. A pod that mounts the Secret sets it from the optional key `ca.path`, and so runs with and without a CA.
 * `envFrom` skips both keys or, from Kubernetes 1.30, creates unused variables of these names.
 *
 * The Secret is always read from the API server, not from a cache, because it determines which access keys are revoked.
 */
import type { V1Secret } from '@kubernetes/client-node';
import { GROUP } from '../../api/cluster.ts';
import { TENANT_VERSION } from '../../api/tenant.ts';
import { USER_KIND } from '../../api/user.ts';
import { hashOf } from '../../desired/hash.ts';
import { MANAGER } from '../../desired/names.ts';
import type { KubeClient } from '../../kube/client.ts';
import { isNotFound, unless } from '../../kube/errors.ts';
import { applyObject, createObject, getObject, mergeObject } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import { decodeData, encodeData } from '../../kube/secret-data.ts';

/** Hash of the access key ID and secret key, to detect edits of the Secret. */
const KEYS_HASH = `${GROUP}/keys-hash`;
const ROTATION = `${GROUP}/keys-rotation`;
const MANAGED_BY = 'app.kubernetes.io/managed-by';
const CA_KEY = 'ca.crt';
const CA_PATH_KEY = 'ca.path';

export type KeyPair = { readonly accessKeyId: string; readonly secretKey: string };
export type SecretPlace = {
  readonly namespace: string;
  readonly name: string;
  readonly owner: { readonly name: string; readonly uid: string };
};

export type SecretSeen =
  | { readonly kind: 'absent' }
  | { readonly kind: 'taken' }
  /** `keys` is undefined if they were edited. */
  | {
      readonly kind: 'ours';
      /** Whether it has no owner yet, as after a restore from a backup. */
      readonly isAdopted: boolean;
      readonly keys: (KeyPair & { readonly rotation: string }) | undefined;
      readonly data: Readonly<Record<string, string>>;
    };

/** `isForeign`: whether an access key belongs to another user. */
export async function readKeysSecret(
  client: KubeClient,
  place: SecretPlace,
  isForeign: (accessKeyId: string) => boolean,
): Promise<SecretSeen> {
  const secret: V1Secret | undefined = await unless([isNotFound], getObject(client, resources.secrets, place));
  if (secret === undefined) return { kind: 'absent' };
  const { ownerReferences = [], labels = {}, annotations = {} } = secret.metadata ?? {};
  const data = decodeData(secret.data);
  const { AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretKey = '' } = data;
  // The cluster's own Secrets have the label too, but no such key.
  const isAdopted = ownerReferences.length === 0 && labels[MANAGED_BY] === MANAGER && accessKeyId !== '' && !isForeign(accessKeyId);
  if (!isAdopted && !ownerReferences.some(({ uid }) => uid === place.owner.uid)) return { kind: 'taken' };
  const isIntact = annotations[KEYS_HASH] === hashOf([accessKeyId, secretKey]);
  const rotation = annotations[ROTATION] ?? '';
  return { kind: 'ours', isAdopted, keys: isIntact ? { accessKeyId, secretKey, rotation } : undefined, data };
}

export type SecretContent = KeyPair & {
  readonly rotation: string;
  readonly endpoint: string;
  readonly region: string;
  readonly caBundle: string | undefined;
};

/** By key. boto3 reads the region only from the second variable. */
function dataOf({ accessKeyId, secretKey, endpoint, region, caBundle }: SecretContent): Readonly<Record<string, string>> {
  return {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretKey,
    AWS_ENDPOINT_URL: endpoint,
    AWS_REGION: region,
    AWS_DEFAULT_REGION: region,
    ...(caBundle === undefined ? {} : { [CA_KEY]: caBundle, [CA_PATH_KEY]: `/etc/openlake/${CA_KEY}` }),
  };
}

/** Writes the Secret unless it already has this content. Throws a conflict (409) if it was created concurrently. */
export async function writeKeysSecret(
  client: KubeClient,
  place: SecretPlace,
  write: { readonly seen: SecretSeen; readonly content: SecretContent },
): Promise<void> {
  const { seen, content } = write;
  const data = dataOf(content);
  const isThere = seen.kind === 'ours' && !seen.isAdopted && seen.keys?.rotation === content.rotation && hashOf(seen.data) === hashOf(data);
  if (isThere) return;
  const owner = { apiVersion: `${GROUP}/${TENANT_VERSION}`, kind: USER_KIND, ...place.owner, controller: true, blockOwnerDeletion: true };
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: {
      name: place.name,
      namespace: place.namespace,
      labels: { [MANAGED_BY]: MANAGER },
      annotations: { [KEYS_HASH]: hashOf([content.accessKeyId, content.secretKey]), [ROTATION]: content.rotation },
      ownerReferences: [owner],
    },
    type: 'Opaque',
    data: encodeData(data),
  };
  await (seen.kind === 'absent' ? createObject(client, secret) : applyObject(client, secret));
  // What was there when the Secret was created is not taken back by leaving it out.
  const isOutdated = seen.kind === 'ours' && CA_KEY in seen.data && !(CA_KEY in data);
  if (isOutdated) await mergeObject(client, resources.secrets, { ...place, body: { data: { [CA_KEY]: null, [CA_PATH_KEY]: null } } });
}
