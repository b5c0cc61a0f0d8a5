/** The element `Initiator` of a multipart upload. */

import type { XmlValue } from '../../xml/writer.ts';
import type { S3Service } from '../service.ts';

/** `recorded`: a unique id and an ARN with a space between them; undefined for the root user, who is shown as the owner. */
export function initiatorElement(recorded: string | undefined, owner: S3Service['owner']): XmlValue {
  if (recorded === undefined) return { ID: owner.id, DisplayName: owner.displayName };
  const arn = recorded.slice(recorded.indexOf(' ') + 1);
  // S3 shows a user's name without its path, and a session's name behind that of its role.
  const nameAt = arn.startsWith('arn:aws:sts:') ? arn.indexOf('/') : arn.lastIndexOf('/');
  return { ID: arn, DisplayName: arn.slice(nameAt + 1) };
}
