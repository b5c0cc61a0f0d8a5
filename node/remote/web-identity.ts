/** Temporary credentials for a remote's role, from STS AssumeRoleWithWebIdentity. */
import { rootCertificates } from 'node:tls';
import { httpRequest } from '../client/http-request.ts';
import { type RemoteConfig, stsEndpointOf } from '../config/remotes.ts';
import { messageOf } from '../text/message-of.ts';
import { parseXml, type XmlElement } from '../xml/reader.ts';
import { AccessError, type Credentials, readCa, readSecret } from './secrets.ts';

const TIMEOUT_MS = 10_000;
const MAX_BYTES = 64 * 1024;
const RETRY_MS = 5_000;
/** Credentials are renewed after this part of their life, which leaves time for an outage of STS. */
const RENEWED_PART = 1 / 2;
/** The cores cache them for some seconds, so they are not handed out to the end. */
const USED_PART = 9 / 10;

type Session = { readonly credentials: Credentials; readonly renewMs: number; readonly untilMs: number };

export class WebIdentity {
  readonly #remote: RemoteConfig;
  readonly #nowMs: () => number;
  #session: Session | undefined;
  #attempt: { readonly session: Promise<Session>; endedMs: number } | undefined;

  constructor(remote: RemoteConfig, nowMs: () => number) {
    this.#remote = remote;
    this.#nowMs = nowMs;
  }

  /** Waits for STS only if there are no valid ones. Throws AccessError. */
  async credentials(): Promise<Credentials> {
    const [known, nowMs] = [this.#session, this.#nowMs()];
    if (known !== undefined && nowMs < known.renewMs) return known.credentials;
    if (this.#attempt === undefined || nowMs >= this.#attempt.endedMs + RETRY_MS) {
      const attempt = { session: this.#assumeRole(), endedMs: Number.POSITIVE_INFINITY };
      const end = (session?: Session): void => {
        attempt.endedMs = this.#nowMs();
        this.#session = session ?? this.#session;
      };
      attempt.session.then(end, () => end());
      this.#attempt = attempt;
    }
    return (known !== undefined && nowMs < known.untilMs ? known : await this.#attempt.session).credentials;
  }

  async #assumeRole(): Promise<Session> {
    const remote = this.#remote;
    const [endpoint, role, beganMs] = [stsEndpointOf(remote), remote.role_arn ?? '', this.#nowMs()];
    const token = readSecret(remote, 'web_identity_token_file') ?? '';
    const form = { Action: 'AssumeRoleWithWebIdentity', Version: '2011-06-15', RoleArn: role, RoleSessionName: 'openlake' };
    // A private CA of the S3 endpoint need not have issued the certificate of a public STS.
    const ca = [...rootCertificates, readCa(remote) ?? ''];
    const { status, headers, body } = await httpRequest(endpoint, {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: new URLSearchParams({ ...form, WebIdentityToken: token }).toString(),
      signal: AbortSignal.timeout(TIMEOUT_MS),
      maximumBytes: MAX_BYTES,
      ca,
    }).catch((error: unknown) => {
      throw new AccessError('unavailable', `STS at ${endpoint} is unreachable: ${messageOf(error)}`);
    });
    const root = readDocument(body);
    const text = (name: string): string => root?.texts(name)[0]?.trim() ?? '';
    const credentials = { accessKey: text('AccessKeyId'), secretKey: text('SecretAccessKey'), sessionToken: text('SessionToken') };
    // By the clock of STS, as this node's may differ.
    const lifeMs = Date.parse(text('Expiration')) - (Date.parse(headers.date ?? '') || beganMs);
    if (status === 200 && !Object.values(credentials).includes('') && lifeMs > 0) {
      return { credentials, renewMs: beganMs + lifeMs * RENEWED_PART, untilMs: beganMs + lifeMs * USED_PART };
    }
    const isRefusal = status >= 300 && status < 500 && status !== 429 && !/^(Throttling|IDPCommunicationError)/.test(text('Code'));
    const reason = `status ${status} ${text('Code')} ${text('Message').replaceAll(token, '(the token)').slice(0, 300)}`.trim();
    throw new AccessError(isRefusal ? 'denied' : 'unavailable', `STS at ${endpoint} returned no credentials for ${role}: ${reason}`);
  }
}

function readDocument(text: string): XmlElement | undefined {
  try {
    return parseXml(Buffer.from(text));
  } catch {
    return undefined;
  }
}
