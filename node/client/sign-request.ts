/** Signs requests to S3, IAM and STS with AWS Signature Version 4. */
import { hash } from 'node:crypto';
import aws4 from 'aws4';
import { formatTimestamp } from '../text/time.ts';

/** Who sends a request. */
export type Signer = {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken?: string | undefined;
  readonly region: string;
};

/** The headers that sign a request. `path` and `query` are percent-encoded. */
export function signedHeaders(
  { accessKey, secretKey, sessionToken, region }: Signer,
  request: Readonly<Record<'host' | 'method' | 'path' | 'query' | 'body' | 'service', string>> & { readonly nowMs: number },
): Record<string, string> {
  const { host, method, path, query, body, service, nowMs } = request;
  // Given the body itself, the library would declare it a form.
  const headers = { 'x-amz-content-sha256': hash('sha256', body), 'x-amz-date': formatTimestamp(nowMs).replaceAll(/[-:]/g, '') };
  const credentials = { accessKeyId: accessKey, secretAccessKey: secretKey, ...(sessionToken !== undefined && { sessionToken }) };
  const signed = aws4.sign({ host, method, path: `${path}?${query}`, service, region, headers }, credentials);
  return signed.headers as Record<string, string>;
}
