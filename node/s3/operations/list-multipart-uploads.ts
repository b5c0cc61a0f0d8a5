/** ListMultipartUploads: the uploads in progress in a bucket, by key and upload ID, paginated. */
import type { UploadPage } from '../../engine/primitives.ts';
import { replaceUnprintable } from '../../xml/writer.ts';
import { invalidArgument } from '../errors.ts';
import { DEFAULT_STORAGE_CLASS, KEY_BYTES, lastName, listPrefixes, placeBehind, readListParameters } from '../objects/listing.ts';
import { initiatorElement, isUploadId } from '../objects/upload.ts';
import type { Operation } from '../operation.ts';
import { checksumKindElements } from '../request/checksum.ts';
import { isoTime, xmlReply } from '../service.ts';

const NOTHING: UploadPage = { rows: [], prefixes: [], next: undefined };

export const listMultipartUploads = {
  name: 'ListMultipartUploads',
  method: 'GET',
  target: 'bucket',
  selector: { name: 'uploads', value: '' },
  parameters: ['prefix', 'delimiter', 'key-marker', 'upload-id-marker', 'max-uploads', 'encoding-type'],
  handler: async (request, service) => {
    const parameters = readListParameters(request, { name: 'max-uploads' });
    const { prefix, delimiter, maxKeys: limit, encode, isEncoded } = parameters;
    const bucket = request.bucket;
    const key = request.query.get('key-marker') ?? '';
    // Of no meaning without a key.
    const asked = key === '' ? '' : (request.query.get('upload-id-marker') ?? '');
    if (asked !== '' && !isUploadId(asked)) throw invalidArgument('upload-id-marker', asked, 'Invalid uploadId marker');
    const place = placeBehind(key, parameters);
    // Behind a common prefix no upload of the marker's own key is left.
    const upload = place === key && asked !== '' ? asked : undefined;
    const after = key === '' ? undefined : { key: place, upload };
    const isEmpty = limit === 0 || Buffer.byteLength(prefix) > KEY_BYTES;
    if (isEmpty) await service.primitives.headBucket(bucket);
    let page = isEmpty ? NOTHING : await service.primitives.listUploads({ bucket, prefix, delimiter, after, limit });
    // Among ended uploads a page may end before its first entry, as in `readPageBehind`.
    while (page.next !== undefined && lastName(page) === undefined) {
      page = await service.primitives.listUploads({ bucket, prefix, delimiter, after: page.next, limit });
    }
    const next = page.next === undefined ? undefined : lastName(page);
    const last = page.rows.at(-1);
    const owner = { ID: service.owner.id, DisplayName: service.owner.displayName };
    return xmlReply('ListMultipartUploadsResult', {
      Bucket: bucket,
      KeyMarker: encode(key),
      UploadIdMarker: asked,
      NextKeyMarker: next === undefined ? undefined : encode(next),
      NextUploadIdMarker: next === undefined ? undefined : last?.key === next ? last.upload : '',
      Prefix: encode(prefix),
      Delimiter: delimiter === '' ? undefined : encode(delimiter),
      MaxUploads: limit,
      EncodingType: isEncoded ? 'url' : undefined,
      IsTruncated: next !== undefined,
      Upload: page.rows.map((row) => ({
        // Most parsers reject a page with such characters. Replacing them is safe, because the upload ID is unique.
        Key: replaceUnprintable(encode(row.key)),
        UploadId: row.upload,
        Initiator: initiatorElement(row.initiator, service.owner),
        Owner: owner,
        StorageClass: row.storageClass ?? DEFAULT_STORAGE_CLASS,
        Initiated: isoTime(row.begunMs),
        ...checksumKindElements(row.checksum),
      })),
      CommonPrefixes: listPrefixes(page, encode),
    });
  },
} as const satisfies Operation;
