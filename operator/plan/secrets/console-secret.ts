/** The console's OIDC client secret, from the Secret that the resource references. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { no } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { missingSecret } from '../missing-secret.ts';

/** An unusable Secret is only reported, because a console setting must not stop restarts and replacements. No message shows a value. */
export function findConsoleSecret({ snapshot, events, status }: Draft, { spec, metadata }: OpenLakeCluster): string | undefined {
  const reference = spec.console.enabled ? spec.console.oidc?.clientSecretRef : undefined;
  if (reference === undefined) return undefined;
  const found = snapshot.secrets.find(({ name }) => name === reference.name);
  const secret = found?.data[reference.key]?.trim() ?? '';
  if (/^[ -~]{1,4096}$/.test(secret)) return secret;
  const place = `Secret ${metadata.namespace}/${reference.name}`;
  const problem =
    found === undefined
      ? `${place} does not exist, expected a client secret in its key ${reference.key}`
      : `${place}: key ${reference.key} is not a client secret of 1 to 4096 printable ASCII characters`;
  const message = `spec.console.oidc.clientSecretRef: ${problem}`;
  const reason = 'ConsoleOidcDisabled';
  events.push({ type: 'Warning', reason, message });
  status.unmet = [...status.unmet, found === undefined ? missingSecret(reason, { name: reference.name, message }) : no(reason, message)];
  return undefined;
}
