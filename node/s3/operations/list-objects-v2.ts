/** ListObjectsV2: keys and common prefixes in byte order, paginated by a continuation token. */
import { decodeToken, encodeToken } from '../objects/continuation-token.ts';
import { LIST_PARAMETERS, listContents, listPrefixes, placeBehind, readListParameters, readPage } from '../objects/listing.ts';
import type { Operation } from '../operation.ts';
import { xmlReply } from '../service.ts';

export const listObjectsV2 = {
  name: 'ListObjectsV2',
  method: 'GET',
  target: 'bucket',
  selector: { name: 'list-type', value: '2' },
  parameters: [...LIST_PARAMETERS, 'continuation-token', 'start-after', 'fetch-owner'],
  handler: async (request, service) => {
    const parameters = readListParameters(request);
    const { prefix, delimiter, maxKeys, encode, isEncoded } = parameters;
    const token = request.query.get('continuation-token');
    const startAfter = request.query.get('start-after');
    const after = token === undefined ? placeBehind(startAfter ?? '', parameters) : decodeToken(token);
    const page = await readPage(request, { service, parameters, after });
    const withOwner = request.query.get('fetch-owner') === 'true';
    return xmlReply('ListBucketResult', {
      Name: request.bucket,
      Prefix: encode(prefix),
      Delimiter: delimiter === '' ? undefined : encode(delimiter),
      MaxKeys: maxKeys,
      EncodingType: isEncoded ? 'url' : undefined,
      KeyCount: page.rows.length + page.prefixes.length,
      IsTruncated: page.next !== undefined,
      ContinuationToken: token,
      NextContinuationToken: page.next === undefined ? undefined : encodeToken(page.next),
      StartAfter: startAfter === undefined ? undefined : encode(startAfter),
      '#elements': listContents(page, withOwner ? { encode, owner: service.owner } : { encode }),
      CommonPrefixes: listPrefixes(page, encode),
    });
  },
} as const satisfies Operation;
