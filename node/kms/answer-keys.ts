/** Serves the data plane's requests for KMS keys. A reply has the key's name, the wrapped key, and the plaintext key in hex. */
import type { KmsConfig } from '../config/schema.ts';
import { messageOf } from '../text/message-of.ts';
import { KeyService } from './key-service.ts';
import { KmsError } from './kms-error.ts';

type Reply = { readonly status: number; readonly headers: Readonly<Record<string, string>>; readonly body: string };

const NONE = 'This cluster has no key management service, so objects can be encrypted with AES256 only';

/** Clients can cause failures at any rate, so each kind is logged once in this time. */
const LOG_PERIOD_MS = 60_000;

export type KeyAnswers = {
  readonly answer: (wanted: { readonly name: string; readonly sealed?: string | undefined }) => Promise<Reply>;
  /** Renews Vault's token if that is due. To be called every second, also on a node without requests. Never rejects. */
  readonly renewToken: () => Promise<void>;
};

export type KeyAnswersOptions = {
  /** The current configuration. When it changes, no key of the previous one stays in memory. */
  readonly config: () => KmsConfig | undefined;
  readonly nowMs: () => number;
  readonly warn: (event: string, fields: { readonly reason: string }) => void;
};

export function keyAnswers({ config, nowMs, warn }: KeyAnswersOptions): KeyAnswers {
  let last: { readonly text: string; readonly service: KeyService } | undefined;
  const currentService = (): KeyService | undefined => {
    const kms = config();
    const text = JSON.stringify(kms);
    if (last?.text !== text) last = kms === undefined ? undefined : { text, service: new KeyService(kms, nowMs) };
    return last?.service;
  };
  const loggedMs = new Map<string, number>();
  const log = (event: string, reason: string | undefined): void => {
    if (reason === undefined || nowMs() - (loggedMs.get(event) ?? Number.NEGATIVE_INFINITY) < LOG_PERIOD_MS) return;
    loggedMs.set(event, nowMs());
    warn(event, { reason });
  };
  return {
    answer: async ({ name, sealed }) => {
      const service = currentService();
      if (service === undefined) return { status: 501, headers: { code: 'NotImplemented' }, body: NONE };
      try {
        const key = sealed === undefined ? await service.newKey(name) : await service.openKey(name, sealed);
        return { status: 200, headers: { name: key.name, sealed: key.sealed }, body: key.secret.toString('hex') };
      } catch (error) {
        const { code, message, detail } = toKmsError(error);
        log(message, detail);
        return { status: 503, headers: { code }, body: message };
      }
    },
    renewToken: async () => {
      const warning = await currentService()
        ?.renewToken()
        .catch((error: unknown) => toKmsError(error).detail);
      log('the token for Vault cannot be renewed', warning);
    },
  };
}

function toKmsError(error: unknown): KmsError {
  if (error instanceof KmsError) return error;
  return new KmsError('ServiceUnavailable', 'The key management service is unavailable', messageOf(error));
}
