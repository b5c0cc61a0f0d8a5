/**
 * The Secret with a user's access key, for `envFrom`: it has the environment variables that the AWS CLI and SDKs read.
 *
 * They read a CA bundle only from a file, so it is stored under the conventional key `ca.crt`. Setting AWS_CA_BUNDLE would break pods that
 * have nothing at its path. A pod that has the file sets it from the optional key `ca.path`, and so runs with and without a CA.
 * The pod adds the public roots itself: here they would exceed Linux's limit for one variable.
 * `envFrom` skips both keys or, from Kubernetes 1.30, creates unused variables of these names.
 *
 * The Secret is always read from the API server, not from a cache, because it determines which access keys are revoked.
 */
import type { V1Secret } from '@kubernetes/client-node';
import { GROUP } from '../../api/cluster.ts';
import { hashOf } from '../../desired/hash.ts';
import { MANAGER } from '../../desired/names.ts';
import type { KubeClient } from '../../kube/client.ts';
import { isNotFound, unless } from '../../kube/errors.ts';
import { applyObject, createObject, getObject, mergeObject } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import { decodeData, encodeData } from '../../kube/secret-data.ts';
import type { User } from '../members.ts';

/** Hash of the access key ID and secret key, to detect edits of the Secret. */
const KEYS_HASH = `${GROUP}/keys-hash`;
const ROTATION = `${GROUP}/keys-rotation`;
const MANAGED_BY = 'app.kubernetes.io/managed-by';
const CA_KEY = 'ca.crt';
const CA_PATH_KEY = 'ca.path';

export type SecretPlace = { readonly namespace: string; readonly name: string };
/** `rotation`: what `keys.rotation` was when the key was created. */
export type Keys = { readonly accessKeyId: string; readonly secretKey: string; readonly rotation: string };
type SecretContent = Keys & { readonly endpoint: string; readonly region: string; readonly caBundle: string | undefined };

export type SecretSeen = {
  /** Whether it has no owner yet, as after a restore from a backup. */
  readonly isAdopted: boolean;
  /** Undefined if they were edited. */
  readonly keys: Keys | undefined;
  readonly data: Readonly<Record<string, string>>;
};
/** Undefined if there is none. */
type Lookup = SecretSeen | 'taken' | undefined;

export const secretOf = ({ namespace, name, spec }: User): SecretPlace => ({ namespace, name: spec.secretName ?? name });

/** `isForeign`: whether an access key belongs to another user. */
export async function readKeysSecret(client: KubeClient, user: User, isForeign: (id: string) => boolean): Promise<Lookup> {
  const secret: V1Secret | undefined = await unless([isNotFound], getObject(client, resources.secrets, secretOf(user)));
  if (secret === undefined) return undefined;
  const { ownerReferences = [], labels = {}, annotations = {} } = secret.metadata ?? {};
  const data = decodeData(secret.data);
  const { AWS_ACCESS_KEY_ID: accessKeyId = '', AWS_SECRET_ACCESS_KEY: secretKey = '' } = data;
  // The cluster's own Secrets have the label too, but no such key.
  const isAdopted = ownerReferences.length === 0 && labels[MANAGED_BY] === MANAGER && accessKeyId !== '' && !isForeign(accessKeyId);
  if (!isAdopted && !ownerReferences.some(({ uid }) => uid === user.uid)) return 'taken';
  const isIntact = annotations[KEYS_HASH] === hashOf([accessKeyId, secretKey]);
  const rotation = annotations[ROTATION] ?? '';
  return { isAdopted, keys: isIntact ? { accessKeyId, secretKey, rotation } : undefined, data };
}

/** By key. boto3 reads the region only from the second variable. */
export function dataOf({ accessKeyId, secretKey, endpoint, region, caBundle }: SecretContent): Readonly<Record<string, string>> {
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
  user: User,
  { seen, content }: { readonly seen: SecretSeen | undefined; readonly content: SecretContent },
): Promise<void> {
  const place = secretOf(user);
  const data = dataOf(content);
  const isCurrent = seen?.isAdopted === false && seen.keys?.rotation === content.rotation && hashOf(seen.data) === hashOf(data);
  if (isCurrent) return;
  const { apiVersion, kind } = user.resource;
  const metadata = {
    ...place,
    labels: { [MANAGED_BY]: MANAGER },
    annotations: { [KEYS_HASH]: hashOf([content.accessKeyId, content.secretKey]), [ROTATION]: content.rotation },
    ownerReferences: [{ apiVersion, kind, name: user.name, uid: user.uid, controller: true, blockOwnerDeletion: true }],
  };
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque', data: encodeData(data) };
  await (seen === undefined ? createObject(client, secret) : applyObject(client, secret));
  // What was there when the Secret was created is not taken back by leaving it out.
  const isOutdated = seen !== undefined && CA_KEY in seen.data && !(CA_KEY in data);
  if (isOutdated) await mergeObject(client, resources.secrets, { ...place, body: { data: { [CA_KEY]: null, [CA_PATH_KEY]: null } } });
}
