/**
 * Signs requests to S3, IAM and STS, as AWS describes it ("Authenticating Requests: Using the Authorization Header (AWS Signature Version 4)").
 */
import { createHash, createHmac } from 'node:crypto';

/** Who sends a request. */
export type Signer = {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken?: string | undefined;
  readonly region: string;
};

const hmac = (key: Buffer | string, text: string): Buffer => createHmac('sha256', key).update(text).digest();
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/** The headers that a request needs besides `host`. */
export function signedHeaders(
  { accessKey, secretKey, sessionToken, region }: Signer,
  request: Readonly<Record<'host' | 'method' | 'path' | 'query' | 'body' | 'service', string>> & { readonly nowMs: number },
): Record<string, string> {
  const stamp = new Date(request.nowMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const day = stamp.slice(0, 8);
  const payload = sha256(request.body);
  const headers: Record<string, string> = {
    'x-amz-content-sha256': payload,
    'x-amz-date': stamp,
    ...(sessionToken === undefined ? {} : { 'x-amz-security-token': sessionToken }),
  };
  const signed: [string, string][] = [['host', request.host], ...Object.entries(headers)];
  const names = signed.map(([name]) => name).join(';');
  const pairs = request.query.split('&').filter((pair) => pair !== '');
  const query = pairs.map((pair) => (pair.includes('=') ? pair : `${pair}=`)).toSorted();
  const lines = signed.map(([name, value]) => `${name}:${value}`);
  const canonical = [request.method, request.path, query.join('&'), ...lines, '', names, payload].join('\n');
  const scope = `${day}/${region}/${request.service}/aws4_request`;
  const key = hmac(hmac(hmac(hmac(`AWS4${secretKey}`, day), region), request.service), 'aws4_request');
  const signature = hmac(key, ['AWS4-HMAC-SHA256', stamp, scope, sha256(canonical)].join('\n')).toString('hex');
  return { ...headers, authorization: `AWS4-HMAC-SHA256 Credential=${accessKey}/${scope}, SignedHeaders=${names}, Signature=${signature}` };
}
