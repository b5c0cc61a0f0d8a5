/** The element `Reason` of an error document, which distinguishes the causes that share a code. */
import { AwsError } from './aws-client.ts';

export type ErrorReason = 'SetByAdministrator' | 'ManagedByResource';

export function reasonElement(reason: ErrorReason): { readonly Reason: ErrorReason } {
  return { Reason: reason };
}

export function hasReason(error: unknown, reason: ErrorReason): boolean {
  return error instanceof AwsError && error.reason === reason;
}
