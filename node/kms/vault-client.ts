/** A client for Vault (or OpenBao, which has the same API) that authenticates with a configured token or a Kubernetes login. */
import { existsSync } from 'node:fs';
import type { KmsConfig } from '../config/schema.ts';
import { SERVICE_ACCOUNT_FOLDER, VAULT_TOKEN_FILE } from '../runtime/service-account.ts';
import { messageOf } from '../text/message-of.ts';
import { readTextFile } from '../text/text-file.ts';
import { KmsError } from './kms-error.ts';
import { postToVault, type VaultReply } from './vault-request.ts';

/** A login is repeated after this part of its TTL. */
const USED_PART = 2 / 3;
/** A configured token is renewed after this part of its TTL, which leaves time for an outage of Vault. */
const RENEWED_PART = 1 / 3;
const LONGEST_RENEWAL_PERIOD_MS = 3_600_000;
const RENEWAL_RETRY_MS = 5_000;

type Login = { readonly token: string; readonly untilMs: number };

export class VaultClient {
  readonly #config: KmsConfig;
  readonly #nowMs: () => number;
  readonly #account: string;
  #login: Promise<Login> | undefined;
  #renewal: { readonly token: string; readonly dueMs: number; readonly ttlSeconds: number; readonly refusals: number } | undefined;

  /** `account`: the folder with the tokens of the pod's ServiceAccount. */
  constructor(config: KmsConfig, nowMs: () => number, account: string = SERVICE_ACCOUNT_FOLDER) {
    this.#config = config;
    this.#account = account;
    this.#nowMs = nowMs;
  }

  /** The `data` of the answer. Throws KmsError. */
  async post(path: string, body: object): Promise<Readonly<Record<string, unknown>>> {
    const send = async (): Promise<VaultReply> => await postToVault(this.#config, { path, body, token: await this.#token() });
    let reply = await send();
    if (reply.status === 403 && this.#login !== undefined) {
      // The token of a login can be revoked at any time.
      this.#login = undefined;
      reply = await send();
    }
    if (reply.status === 200) return reply.data;
    throw refusal(reply);
  }

  /** Renews the configured token if that is due. Returns a warning if the token may expire. Throws KmsError if it cannot be read. */
  async renewToken(): Promise<string | undefined> {
    const token = this.#configuredToken();
    const last = this.#renewal?.token === token ? this.#renewal : undefined;
    const nowMs = this.#nowMs();
    if (token === undefined || (last !== undefined && last.dueMs > nowMs)) return undefined;
    const retry = { token, dueMs: nowMs + RENEWAL_RETRY_MS, ttlSeconds: last?.ttlSeconds ?? 0, refusals: last?.refusals ?? 0 };
    this.#renewal = retry;
    const reply = await postToVault(this.#config, { path: 'auth/token/renew-self', body: {}, token });
    const { lease_duration: ttlSeconds } = reply.data;
    if (reply.status === 200 && typeof ttlSeconds === 'number' && ttlSeconds > 0) {
      this.#renewal = { token, ttlSeconds, refusals: 0, dueMs: nowMs + renewalPeriodMs(ttlSeconds) };
      return ttlSeconds < retry.ttlSeconds ? `it reaches its maximum TTL in ${ttlSeconds} s: replace it with a periodic token` : undefined;
    }
    if (reply.status === 200 || isPermanent(reply)) {
      // Vault answers 400 for a token that is not renewable, also for one that never expires. A missing permission may still be granted.
      const backoffMs = Math.min(RENEWAL_RETRY_MS * 2 ** retry.refusals, renewalPeriodMs(retry.ttlSeconds));
      this.#renewal = {
        ...retry,
        refusals: retry.refusals + 1,
        dueMs: nowMs + (reply.status === 400 ? LONGEST_RENEWAL_PERIOD_MS : backoffMs),
      };
    }
    return reply.summary;
  }

  #configuredToken(): string | undefined {
    const { token, token_file: file } = this.#config;
    return file === undefined ? token : readSecretFile(file);
  }

  async #token(): Promise<string> {
    const configured = this.#configuredToken();
    if (configured !== undefined) return configured;
    const known = this.#login;
    if (known !== undefined) {
      const { token: last, untilMs } = await known;
      if (untilMs > this.#nowMs()) return last;
      // Another request may have logged in meanwhile.
      if (this.#login !== known) return await this.#token();
    }
    const login = this.#logIn(this.#config.kubernetes_role ?? '');
    this.#login = login;
    try {
      return (await login).token;
    } catch (error) {
      if (this.#login === login) this.#login = undefined;
      throw error;
    }
  }

  /** With a token of the pod's ServiceAccount, which the kubelet rotates: the one for Vault's audience if the pod has it. */
  async #logIn(role: string): Promise<Login> {
    const path = `auth/${this.#config.kubernetes_mount ?? 'kubernetes'}/login`;
    const projected = `${this.#account}/${VAULT_TOKEN_FILE}`;
    const jwt = readSecretFile(existsSync(projected) ? projected : `${this.#account}/token`);
    const reply = await postToVault(this.#config, { path, body: { role, jwt }, token: '' });
    const { client_token: token, lease_duration: seconds } = reply.data;
    if (reply.status !== 200 || typeof token !== 'string') {
      const code = isPermanent(reply) ? 'AccessDenied' : 'ServiceUnavailable';
      throw new KmsError(code, 'This node cannot log in to the key management service', `role ${role}: ${reply.summary}`);
    }
    const lasts = typeof seconds === 'number' && seconds > 0 ? seconds * 1000 * USED_PART : Number.POSITIVE_INFINITY;
    return { token, untilMs: this.#nowMs() + lasts };
  }
}

/** `ttlSeconds` is 0 while it is unknown. */
function renewalPeriodMs(ttlSeconds: number): number {
  return ttlSeconds > 0 ? Math.min(ttlSeconds * 1000 * RENEWED_PART, LONGEST_RENEWAL_PERIOD_MS) : LONGEST_RENEWAL_PERIOD_MS;
}

/** Whether a retry would get the same answer. 412, 429, 472 and 473 come from a server that lags, limits the rate, or is not active. */
function isPermanent({ status }: VaultReply): boolean {
  return status >= 400 && status <= 405;
}

function refusal(reply: VaultReply): KmsError {
  const { status, errors, summary } = reply;
  const because = (code: KmsError['code'], reason: string): KmsError => new KmsError(code, `The key management service ${reason}`, summary);
  if (status === 403) return because('AccessDenied', 'does not let this node use the key');
  if (status === 404) return because('KMS.NotFoundException', 'has no transit engine at the configured path');
  if (status === 400 && /not found/.test(errors)) return because('KMS.NotFoundException', 'has no such key');
  if (status === 400 && /too old/.test(errors))
    return because('AccessDenied', "has disabled the key version of this object: it is below the key's min_decryption_version");
  if (isPermanent(reply)) return because('AccessDenied', 'cannot use the key for this object: the key was replaced, or has another type');
  return because('ServiceUnavailable', status === 503 ? 'is sealed, or in maintenance' : 'is unavailable');
}

function readSecretFile(file: string): string {
  try {
    return readTextFile(file).trim();
  } catch (error) {
    throw new KmsError('ServiceUnavailable', 'The token for the key management service cannot be read', messageOf(error));
  }
}
