/** The account ID in the cluster's ARNs. */
import { createHash } from 'node:crypto';

/** Twelve digits, as AWS has them, always the same for one owner. The first is no zero: spreadsheets and YAML would drop it. */
export function accountIdOf(ownerId: string): string {
  const number = createHash('sha256').update(ownerId).digest().readBigUInt64BE();
  return String(100_000_000_000n + (number % 900_000_000_000n));
}
