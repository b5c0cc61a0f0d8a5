/** ListParts: the parts of an open upload, by number, in pages. */

import { replaceUnprintable } from '../../xml/writer.ts';
import { DEFAULT_STORAGE_CLASS, readCount } from '../objects/listing.ts';
import { initiatorElement, uploadOf } from '../objects/upload.ts';
import type { Operation } from '../operation.ts';
import { checksumElement, checksumKindElements } from '../request/checksum.ts';
import { initiatorOf, lacksCustomerKey } from '../request/notes.ts';
import { isoTime, xmlReply } from '../service.ts';

const PAGE_LIMIT = 1000;
const HIGHEST_NUMBER = 10_000;

export const listParts = {
  name: 'ListParts',
  method: 'GET',
  target: 'object',
  selector: { name: 'uploadId' },
  parameters: ['max-parts', 'part-number-marker'],
  handler: async (request, service) => {
    const { bucket, key } = request;
    const upload = uploadOf(request);
    const limit = readCount(request, { name: 'max-parts', limit: PAGE_LIMIT });
    const marker = request.query.get('part-number-marker') ? readCount(request, { name: 'part-number-marker', limit: HIGHEST_NUMBER }) : 0;
    const list = await service.primitives.listParts({ bucket, key, upload }, { after: marker, limit: limit + 1 });
    const page = list.parts.slice(0, limit);
    const owner = { ID: service.owner.id, DisplayName: service.owner.displayName };
    return xmlReply('ListPartsResult', {
      Bucket: bucket,
      Key: replaceUnprintable(key),
      UploadId: upload,
      Initiator: initiatorElement(initiatorOf(request), service.owner),
      Owner: owner,
      StorageClass: list.storageClass ?? DEFAULT_STORAGE_CLASS,
      PartNumberMarker: marker,
      NextPartNumberMarker: page.at(-1)?.number ?? marker,
      MaxParts: limit,
      IsTruncated: limit > 0 && list.parts.length > limit,
      ...checksumKindElements(list.checksum),
      Part: page.map((part) => ({
        PartNumber: part.number,
        LastModified: isoTime(part.lastModifiedMs),
        ETag: `"${part.etag}"`,
        Size: part.size,
        ...checksumElement(lacksCustomerKey(request) ? undefined : part.checksum),
      })),
    });
  },
} as const satisfies Operation;
