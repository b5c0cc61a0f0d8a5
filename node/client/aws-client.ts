/** The S3 and IAM client of the CLI and the operator: signs requests, decodes errors, parses responses and follows pagination. */
import { createHash } from 'node:crypto';
import { parseXml, XmlElement } from '../xml/reader.ts';
import { type HttpRequest, type HttpResponse, httpRequest } from './http-request.ts';
import { type Signer, signedHeaders } from './sign-request.ts';

export type AwsRequest = {
  readonly method: string;
  readonly path: string;
  readonly query?: string;
  readonly body?: string;
  /** Default: S3. */
  readonly service?: 'iam';
};

export type IamParameters = Readonly<Record<string, string>>;
/** Calls an IAM action and returns the response body. */
export type IamCall = (action: string, parameters?: IamParameters) => Promise<string>;

/** An error response of S3 or IAM. */
export class AwsError extends Error {
  readonly status: number;
  /** Such as NoSuchBucket. The status, if the response has no error document. */
  readonly code: string;
  /** An extension of the error document (error-reasons.ts). */
  readonly reason: string | undefined;

  constructor(response: {
    readonly status: number;
    readonly code: string;
    readonly message: string;
    readonly reason?: string | undefined;
  }) {
    super(response.message);
    this.name = 'AwsError';
    this.status = response.status;
    this.code = response.code;
    this.reason = response.reason;
  }
}

/** Throws AwsError for a status of 400 or more, and the error of `httpRequest` if there is no response. */
export async function sendSigned(
  { method, path, query = '', body = '', service }: AwsRequest,
  { origin, signer, nowMs, ...transport }: { readonly origin: string; readonly signer: Signer; readonly nowMs: number } & HttpRequest,
): Promise<HttpResponse> {
  const headers = {
    ...signedHeaders(signer, { host: new URL(origin).host, method, path, query, body, service: service ?? 's3', nowMs }),
    ...(body === '' ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') }),
    ...(service === 'iam' ? { 'content-type': 'application/x-www-form-urlencoded' } : {}),
    'content-length': Buffer.byteLength(body),
  };
  const response = await httpRequest(`${origin}${path}${query === '' ? '' : `?${query}`}`, { ...transport, method, headers, body });
  if (response.status >= 400) throw decodeError(response);
  return response;
}

function decodeError({ status, body }: HttpResponse): AwsError {
  try {
    const error = parseResponse(body);
    const [code, message = '', detail, reason] = ['Code', 'Message', 'Detail', 'Reason'].map((name) => error.texts(name)[0]);
    if (code !== undefined)
      return new AwsError({ status, code, reason, message: `${code}: ${message}${detail === undefined ? '' : ` (${detail})`}` });
  } catch {
    // A proxy's error page need not be XML.
  }
  return new AwsError({ status, code: String(status), message: String(status) });
}

export function iamRequest(action: string, parameters: IamParameters = {}): AwsRequest {
  const body = new URLSearchParams({ Action: action, Version: '2010-05-08', ...parameters }).toString();
  return { method: 'POST', path: '/', body, service: 'iam' };
}

/** The root element of a response body; an empty element for an empty body. */
export function parseResponse(body: string): XmlElement {
  return body === '' ? new XmlElement('Empty') : parseXml(Buffer.from(body));
}

/** The outermost `member` elements of all pages of an IAM list. */
export async function listMembers(call: IamCall, action: string, parameters: IamParameters = {}): Promise<readonly XmlElement[]> {
  const members: XmlElement[] = [];
  let marker: string | undefined;
  do {
    const page = parseResponse(
      await call(action, { ...parameters, ...(marker === undefined ? {} : { Marker: marker }), MaxItems: '1000' }),
    );
    members.push(...page.find('member'));
    [marker] = page.texts('Marker');
  } while (marker !== undefined);
  return members;
}
