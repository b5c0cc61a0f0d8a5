/** A content hash that is independent of key order. */
import { createHash } from 'node:crypto';
import { canonicalJson } from '../../node/text/json.ts';

/** SHA-256 in hex of the value as JSON with sorted keys. An undefined key counts as absent. */
export function hashOf(value: unknown): string {
  return createHash('sha256').update(canonicalJson(value)).digest('hex');
}
