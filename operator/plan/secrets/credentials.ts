/**
 * Root credentials: from the Secrets that the resource references, or from the generated NAME-root.
 *
 * Every pass reads them, so a changed Secret reaches the nodes automatically.
 */

import { ACCESS_KEY, SECRET_KEY } from '../../../node/config/schema.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { ClusterSecrets } from '../../desired/config.ts';
import { rootSecretName } from '../../desired/names.ts';
import { type Finding, no } from '../conditions.ts';
import { gravest, missingSecret } from '../missing-secret.ts';
import type { Snapshot } from '../snapshot.ts';
import { type OwnSecret, ownSecret } from './own-secret.ts';

export type CredentialsPlan =
  | { readonly kind: 'known'; readonly credentials: ClusterSecrets['credentials'] }
  | { readonly kind: 'create'; readonly secret: RootSecret }
  | { readonly kind: 'blocked'; readonly finding: Finding };

type RootSecret = OwnSecret<{ readonly accessKey: string; readonly secretKey: string }>;

/** The keys, the Secret to create first, or what is wrong with a Secret. No message shows a value. */
export function planCredentials(cluster: OpenLakeCluster, snapshot: Snapshot): CredentialsPlan {
  const { namespace } = snapshot.cluster;
  const name = rootSecretName(snapshot.cluster);
  const references = cluster.spec.credentials.root ?? [{ secretRef: { name, accessKeyKey: 'accessKey', secretKeyKey: 'secretKey' } }];
  const credentials: { accessKey: string; secretKey: string }[] = [];
  const problems: Finding[] = [];
  for (const { secretRef } of references) {
    const secret = snapshot.secrets.find((candidate) => candidate.name === secretRef.name);
    if (secret === undefined && cluster.spec.credentials.root === undefined) return { kind: 'create', secret: rootSecret(snapshot) };
    const place = `Secret ${namespace}/${secretRef.name}`;
    const accessKey = secret?.data[secretRef.accessKeyKey];
    const secretKey = secret?.data[secretRef.secretKeyKey];
    const problem = wrongKey(secretRef.accessKeyKey, accessKey, ACCESS_KEY) ?? wrongKey(secretRef.secretKeyKey, secretKey, SECRET_KEY);
    if (secret === undefined) problems.push(missingSecret('SecretMissing', { name: secretRef.name, message: `${place} does not exist` }));
    else if (problem !== undefined || accessKey === undefined || secretKey === undefined)
      problems.push(no('SecretInvalid', `${place}: ${problem}`));
    else if (credentials.some((other) => other.accessKey === accessKey))
      problems.push(no('SecretInvalid', `${place}: key ${secretRef.accessKeyKey} duplicates the access key of the other root Secret`));
    else credentials.push({ accessKey, secretKey });
  }
  const finding = gravest(problems);
  return finding === undefined ? { kind: 'known', credentials } : { kind: 'blocked', finding };
}

/** A node rejects its entire configuration for one invalid key, so none may reach it. */
function wrongKey(
  key: string,
  value: string | undefined,
  form: { readonly pattern: string; readonly expected: string },
): string | undefined {
  if (value === undefined) return `key ${key} is missing`;
  if (new RegExp(form.pattern).test(value)) return undefined;
  return `key ${key} is not ${form.expected}${value.endsWith('\n') ? ': it ends with a line break' : ''}`;
}

function rootSecret(snapshot: Snapshot): RootSecret {
  const { cluster, generated, applied } = snapshot;
  // A Secret that was lost comes back with the keys that clients use.
  const { accessKey = '', secretKey = '' } = (applied ?? generated).credentials[0] ?? {};
  return ownSecret(cluster, { name: rootSecretName(cluster), stringData: { accessKey, secretKey } });
}
