/** The KMS settings, with the token and CA bundle from the Secrets that the resource references. */
import type { KmsConfig } from '../../../node/config/schema.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { type Finding, no } from '../conditions.ts';
import { gravest, missingSecret } from '../missing-secret.ts';
import type { Snapshot } from '../snapshot.ts';

export type KmsPlan =
  { readonly kind: 'known'; readonly kms: KmsConfig | undefined } | { readonly kind: 'blocked'; readonly finding: Finding };

type Reference = { readonly name: string; readonly key: string };

/** The settings, or what is wrong with a Secret. No message shows a value. */
export function planKms({ spec, metadata }: OpenLakeCluster, { secrets }: Pick<Snapshot, 'secrets'>): KmsPlan {
  if (spec.encryption.kms === undefined) return { kind: 'known', kms: undefined };
  const { tokenSecretRef, caSecretRef, kubernetesAuth, ...settings } = spec.encryption.kms;
  const read = ({ name, key }: Reference): string | undefined => secrets.find((secret) => secret.name === name)?.data[key]?.trim();
  const problemOf = (reference: Reference | undefined, form: RegExp, expected: string): Finding | undefined => {
    if (reference === undefined) return undefined;
    const { name, key } = reference;
    const place = `Secret ${metadata.namespace}/${name}`;
    if (!secrets.some((secret) => secret.name === name))
      return missingSecret('SecretMissing', { name, message: `${place} does not exist` });
    return form.test(read(reference) ?? '') ? undefined : no('SecretInvalid', `${place}: key ${key} is not ${expected}`);
  };
  const finding = gravest([
    problemOf(tokenSecretRef, /^[!-~]{1,4096}$/, 'a Vault token'),
    problemOf(caSecretRef, /^-----BEGIN CERTIFICATE-----/, 'a PEM certificate'),
  ]);
  if (finding !== undefined) return { kind: 'blocked', finding };
  const ca = caSecretRef === undefined ? undefined : read(caSecretRef);
  const credentials = tokenSecretRef === undefined ? loginKeys(kubernetesAuth) : { token: read(tokenSecretRef) ?? '' };
  return { kind: 'known', kms: { ...settings, ...credentials, ...(ca === undefined ? {} : { ca }) } };
}

function loginKeys(auth: { readonly role: string; readonly mount?: string } | undefined): Partial<KmsConfig> {
  if (auth === undefined) return {};
  return { kubernetes_role: auth.role, ...(auth.mount === undefined ? {} : { kubernetes_mount: auth.mount }) };
}
