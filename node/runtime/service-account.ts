/** The pod's ServiceAccount credentials and the address of the API server, from the files and variables that Kubernetes provides. */
import { readFileSync } from 'node:fs';
import path from 'node:path';

/** Where all programs in pods look for them. */
export const SERVICE_ACCOUNT_FOLDER = '/var/run/secrets/kubernetes.io/serviceaccount';

/** In that folder: a token with Vault's audience, which the API server does not accept. */
export const VAULT_TOKEN_FILE = 'vault-token';

export type ApiServer = { readonly url: string; readonly token: string; readonly ca: string };

/** Undefined outside Kubernetes. Not cached, because the token is rotated every hour. */
export function ownApiServer(folder = SERVICE_ACCOUNT_FOLDER): ApiServer | undefined {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = process.env;
  if (host === undefined) return undefined;
  try {
    const [token, ca] = ['token', 'ca.crt'].map((name) => readFileSync(path.join(folder, name), 'utf8'));
    if (token === undefined || ca === undefined) return undefined;
    return { url: `https://${host.includes(':') ? `[${host}]` : host}:${port}`, token: token.trim(), ca };
  } catch {
    return undefined;
  }
}
