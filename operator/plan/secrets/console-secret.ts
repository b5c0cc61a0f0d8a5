/** The console's OIDC client secret, from the Secret that the resource references. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { Reason } from '../../api/reasons.ts';
import type { Snapshot } from '../snapshot.ts';

export type ConsoleSecretPlan =
  | { readonly kind: 'known'; readonly secret: string | undefined }
  | { readonly kind: 'blocked'; readonly reason: Reason; readonly message: string };

/** The secret, or what is wrong with its Secret. No message shows a value. */
export function planConsoleSecret({ spec, metadata }: OpenLakeCluster, { secrets }: Pick<Snapshot, 'secrets'>): ConsoleSecretPlan {
  const reference = spec.console.enabled ? spec.console.oidc?.clientSecretRef : undefined;
  if (reference === undefined) return { kind: 'known', secret: undefined };
  const place = `Secret ${metadata.namespace}/${reference.name}`;
  const found = secrets.find(({ name }) => name === reference.name);
  if (found === undefined) return { kind: 'blocked', reason: 'SecretMissing', message: `${place} does not exist` };
  const secret = found.data[reference.key]?.trim() ?? '';
  if (/^[ -~]{1,4096}$/.test(secret)) return { kind: 'known', secret };
  const message = `${place}: key ${reference.key} is not a client secret of 1 to 4096 printable ASCII characters`;
  return { kind: 'blocked', reason: 'SecretInvalid', message };
}
