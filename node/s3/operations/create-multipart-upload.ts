/** CreateMultipartUpload: records the metadata of the future object. */
import { checksumKindHeaders } from '../../engine/list-page.ts';
import { replaceUnprintable } from '../../xml/writer.ts';
import type { Operation } from '../operation.ts';
import { readUploadChecksum } from '../request/checksum.ts';
import { xmlReply } from '../service.ts';
import { repeatedKeyDigest } from '../settings/encryption.ts';

export const createMultipartUpload = {
  name: 'CreateMultipartUpload',
  method: 'POST',
  target: 'object',
  selector: { name: 'uploads', value: '' },
  parameters: [],
  handler: async (request, service) => {
    const { bucket, key } = request;
    const checksum = readUploadChecksum(request.headers);
    const { upload, encryption } = await service.primitives.createUpload({ bucket, key }, { headers: request.headers, checksum });
    const content = { Bucket: bucket, Key: replaceUnprintable(key), UploadId: upload };
    return xmlReply('InitiateMultipartUploadResult', content, {
      ...checksumKindHeaders(checksum),
      ...encryption,
      ...repeatedKeyDigest(request.headers),
    });
  },
} as const satisfies Operation;
