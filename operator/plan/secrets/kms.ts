/** The KMS settings, with the token and CA bundle from the Secrets that the resource references. */
import type { KmsConfig } from '../../../node/config/schema.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { Reason } from '../../api/reasons.ts';
import type { Snapshot } from '../snapshot.ts';

export type KmsPlan =
  | { readonly kind: 'known'; readonly kms: KmsConfig | undefined }
  | { readonly kind: 'blocked'; readonly reason: Reason; readonly message: string };

type Reference = { readonly name: string; readonly key: string };

/** The settings, or what is wrong with a Secret. No message shows a value. */
export function planKms({ spec, metadata }: OpenLakeCluster, { secrets }: Pick<Snapshot, 'secrets'>): KmsPlan {
  if (spec.encryption.kms === undefined) return { kind: 'known', kms: undefined };
  const { tokenSecretRef, caSecretRef, kubernetesAuth, ...settings } = spec.encryption.kms;
  const read = ({ name, key }: Reference): string | undefined => secrets.find((secret) => secret.name === name)?.data[key]?.trim();
  for (const reference of [tokenSecretRef, caSecretRef].filter((named) => named !== undefined)) {
    const place = `Secret ${metadata.namespace}/${reference.name}`;
    if (!secrets.some(({ name }) => name === reference.name))
      return { kind: 'blocked', reason: 'SecretMissing', message: `${place} does not exist` };
    const text = read(reference);
    const form = reference === tokenSecretRef ? /^[!-~]{1,4096}$/ : /^-----BEGIN CERTIFICATE-----/;
    const expected = reference === tokenSecretRef ? 'a Vault token' : 'a PEM certificate';
    if (text === undefined || !form.test(text))
      return { kind: 'blocked', reason: 'SecretInvalid', message: `${place}: key ${reference.key} is not ${expected}` };
  }
  const ca = caSecretRef === undefined ? undefined : read(caSecretRef);
  const credentials = tokenSecretRef === undefined ? loginKeys(kubernetesAuth) : { token: read(tokenSecretRef) ?? '' };
  return { kind: 'known', kms: { ...settings, ...credentials, ...(ca === undefined ? {} : { ca }) } };
}

function loginKeys(auth: { readonly role: string; readonly mount?: string } | undefined): Partial<KmsConfig> {
  if (auth === undefined) return {};
  return { kubernetes_role: auth.role, ...(auth.mount === undefined ? {} : { kubernetes_mount: auth.mount }) };
}
