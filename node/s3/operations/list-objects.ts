/** ListObjects: like ListObjectsV2, but paginated by a marker, which is the last name. */
import { LIST_PARAMETERS, listContents, listPrefixes, readListParameters, readPageBehind } from '../objects/listing.ts';
import type { Operation } from '../operation.ts';
import { xmlReply } from '../service.ts';

export const listObjects = {
  name: 'ListObjects',
  method: 'GET',
  target: 'bucket',
  parameters: [...LIST_PARAMETERS, 'marker'],
  handler: async (request, service) => {
    const parameters = readListParameters(request);
    const { prefix, delimiter, maxKeys, encode, isEncoded } = parameters;
    const marker = request.query.get('marker') ?? '';
    const { page, next } = await readPageBehind(marker, request, { service, parameters });
    // AWS leaves it out without a delimiter, where it is the last key itself. Not every client knows that.
    const nextMarker = next === undefined ? undefined : encode(next);
    return xmlReply('ListBucketResult', {
      Name: request.bucket,
      Prefix: encode(prefix),
      Marker: encode(marker),
      Delimiter: delimiter === '' ? undefined : encode(delimiter),
      MaxKeys: maxKeys,
      EncodingType: isEncoded ? 'url' : undefined,
      IsTruncated: next !== undefined,
      NextMarker: nextMarker,
      '#elements': listContents(page, { encode, owner: service.owner }),
      CommonPrefixes: listPrefixes(page, encode),
    });
  },
} as const satisfies Operation;
