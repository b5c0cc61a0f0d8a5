/** The startup message of `openlake serve`: shell exports to paste, and a command to try. */
import { joinEndpoint } from '../../config/check.ts';
import { shellQuote } from '../../text/escape.ts';
import type { Keys } from './keys.ts';
import type { ServeOptions } from './options.ts';

type Place = {
  readonly port: number;
  readonly region: string;
  readonly keys: Keys;
  /** Of this process. Credentials that came from it are not printed. */
  readonly environment: Readonly<Record<string, string | undefined>>;
};

export function servingText({ folder, bucket, address, readOnly }: ServeOptions, { port, region, keys, environment }: Place): string {
  // For a wildcard address, print the loopback address.
  const host = address === '0.0.0.0' ? '127.0.0.1' : address === '::' ? '::1' : address;
  const isLocal = address.startsWith('127.') || address === '::1';
  const areKnown = environment['AWS_SECRET_ACCESS_KEY'] === keys.secretKey;
  return [
    `Serving ${JSON.stringify(folder)} as the bucket ${bucket}${readOnly ? ', read-only' : ''}`,
    '',
    `  export AWS_ENDPOINT_URL=http://${joinEndpoint(host, port)}`,
    ...(areKnown
      ? []
      : [`  export AWS_ACCESS_KEY_ID=${shellQuote(keys.accessKey)}`, `  export AWS_SECRET_ACCESS_KEY=${shellQuote(keys.secretKey)}`]),
    `  export AWS_REGION=${region} AWS_DEFAULT_REGION=${region} AWS_ALLOW_HTTP=true`,
    // Clients would send it with these credentials, although it belongs to others.
    ...(environment['AWS_SESSION_TOKEN'] ? ['  unset AWS_SESSION_TOKEN'] : []),
    '',
    `  aws s3 ls s3://${bucket}/`,
    '',
    ...(areKnown ? ['Using the credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.'] : []),
    ...(isLocal ? [] : ['The server is reachable from other hosts. Requests are signed, but not encrypted.']),
    'Press Ctrl-C to stop. The files are kept.',
    '',
  ].join('\n');
}
