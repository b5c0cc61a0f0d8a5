/** The ID and the initiator of a multipart upload. */
import type { ControlRequest } from '../../engine/requests.ts';
import type { XmlValue } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import type { S3Service } from '../service.ts';

/** `recorded`: a unique id and an ARN with a space between them; undefined for the root user, who is shown as the owner. */
export function initiatorElement(recorded: string | undefined, owner: S3Service['owner']): XmlValue {
  if (recorded === undefined) return { ID: owner.id, DisplayName: owner.displayName };
  const arn = recorded.slice(recorded.indexOf(' ') + 1);
  // S3 shows a user's name without its path, and a session's name behind that of its role.
  const nameAt = arn.startsWith('arn:aws:sts:') ? arn.indexOf('/') : arn.lastIndexOf('/');
  return { ID: arn, DisplayName: arn.slice(nameAt + 1) };
}

/** Upload IDs are 32 hex digits, opaque to clients. */
export function isUploadId(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}

/** The upload id of a request. An id that we can never have given is NoSuchUpload. */
export function uploadOf(request: ControlRequest): string {
  const upload = request.query.get('uploadId') ?? '';
  if (!isUploadId(upload)) throw new S3Error('NoSuchUpload', undefined, { UploadId: upload });
  return upload;
}
