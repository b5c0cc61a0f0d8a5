/** AbortMultipartUpload: discards an upload and its parts, optionally only if it was initiated at a given time. */
import { wallMs } from '../../engine/clock.ts';
import type { Primitives, UploadPlace } from '../../engine/primitives.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { uploadOf } from '../objects/upload.ts';
import type { Operation } from '../operation.ts';
import { emptyReply, isoTime } from '../service.ts';

const BEGUN = 'x-amz-if-match-initiated-time';

export const abortMultipartUpload = {
  name: 'AbortMultipartUpload',
  method: 'DELETE',
  target: 'object',
  selector: { name: 'uploadId' },
  parameters: [],
  ownHeaders: [BEGUN],
  handler: async (request, { primitives }) => {
    const { bucket, key } = request;
    const place = { bucket, key, upload: uploadOf(request) };
    const time = request.headers.get(BEGUN);
    if (time !== undefined) await checkBegin(place, time, primitives);
    await primitives.abortUpload(place);
    return emptyReply(204);
  },
} as const satisfies Operation;

/** Throws PreconditionFailed if the upload was initiated at another time, by the second. */
async function checkBegin(place: UploadPlace, time: string, primitives: Primitives): Promise<void> {
  const askedMs = Date.parse(time);
  if (Number.isNaN(askedMs)) {
    throw invalidArgument(BEGUN, time, `${BEGUN} is "${time}", expected a date like Sun, 06 Nov 1994 08:49:37 GMT`);
  }
  // S3 ignores a condition with a date in the future.
  if (askedMs > wallMs()) return;
  const begunMs = await begin(place, primitives);
  if (begunMs === undefined || isoTime(begunMs) === isoTime(askedMs)) return;
  throw new S3Error('PreconditionFailed', `The upload was initiated at ${isoTime(begunMs)}.`, { Condition: BEGUN });
}

/** The initiation time as lists report it; undefined if the upload does not exist. */
async function begin({ bucket, key, upload }: UploadPlace, primitives: Primitives): Promise<number | undefined> {
  const before = (BigInt(`0x${upload}`) - 1n).toString(16).padStart(upload.length, '0');
  const page = await primitives.listUploads({ bucket, prefix: key, delimiter: '', after: { key, upload: before }, limit: 1 });
  return page.rows.find((row) => row.upload === upload)?.begunMs;
}
