/** The element `Reason` of an error document, which distinguishes the causes that share a code. */
import { AwsError } from './aws-client.ts';

export type ErrorReason = 'SetByAdministrator' | 'ManagedByResource' | 'OlderNodes';

/** Nodes of 0.4.0 send only these texts, and their operator looks for them, so they must not change. */
export const SET_BY_ADMINISTRATOR = 'An administrator has set the';
const HAS_OLDER_NODES = 'does not support linked buckets';

export function reasonElement(reason: ErrorReason): { readonly Reason: ErrorReason } {
  return { Reason: reason };
}

export function hasReason(error: unknown, reason: ErrorReason): boolean {
  return error instanceof AwsError && (error.reason ?? reasonOfOlderNode(error)) === reason;
}

/** Other errors can quote these words from the request. */
function reasonOfOlderNode({ code, message }: AwsError): ErrorReason | undefined {
  if (code === 'AccessDenied' && message.includes(SET_BY_ADMINISTRATOR)) return 'SetByAdministrator';
  return code === 'ServiceUnavailable' && message.includes(HAS_OLDER_NODES) ? 'OlderNodes' : undefined;
}
