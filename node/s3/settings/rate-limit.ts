/**
 * The rate limit of a bucket, an extension of S3. The data plane enforces the stored text: a line `requests-per-second N`, a line
 * `bytes-per-second N`, or both.
 */
import { RATE_LIMIT_ROOT, RATE_LIMIT_SETTING } from '../../client/rate-limits.ts';
import { verbatimLines } from '../../text/lines.ts';
import * as rates from '../../text/rate-limit.ts';
import { invalidArgument, malformedXml } from '../errors.ts';
import type { BucketRequest } from '../operation.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting } from './setting.ts';

const DOCUMENT = xmlDocument(RATE_LIMIT_ROOT, texts('RequestsPerSecond', 'BytesPerSecond'));

export const rateLimit = bucketSetting(RATE_LIMIT_SETTING, {
  GET: {
    name: 'GetBucketRateLimit',
    action: 's3:GetBucketRateLimit',
    handler: getSetting(RATE_LIMIT_SETTING, 'NoSuchConfiguration', toDocument),
  },
  PUT: { name: 'PutBucketRateLimit', action: 's3:PutBucketRateLimit', handler: putSetting(RATE_LIMIT_SETTING, toText) },
  DELETE: { name: 'DeleteBucketRateLimit', action: 's3:PutBucketRateLimit', handler: deleteSetting(RATE_LIMIT_SETTING) },
});

async function toText({ body }: BucketRequest): Promise<string> {
  const document = DOCUMENT.parse(body);
  const rateOf = (element: string, read: (text: string) => number | undefined, expected: string): number | undefined => {
    const text = document.text(element)?.trim();
    if (text === undefined) return undefined;
    const rate = read(text);
    if (rate === undefined) throw invalidArgument(element, text, `${element} is '${text}', expected ${expected}`);
    return rate;
  };
  const limit = {
    requestsPerSecond: rateOf('RequestsPerSecond', rates.readRequestRate, rates.REQUEST_RATE_FORMS),
    bytesPerSecond: rateOf('BytesPerSecond', rates.readByteRate, rates.BYTE_RATE_FORMS),
  };
  if (!rates.isLimited(limit)) throw malformedXml(`${RATE_LIMIT_ROOT} is empty, expected RequestsPerSecond, BytesPerSecond or both.`);
  return verbatimLines.encode(...rates.rateLimitLines(limit));
}

function toDocument(text: string): string {
  return DOCUMENT.build({
    RequestsPerSecond: verbatimLines.value(text, rates.REQUESTS_KEYWORD),
    BytesPerSecond: verbatimLines.value(text, rates.BYTES_KEYWORD),
  });
}
