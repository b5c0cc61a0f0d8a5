/** The directory for downloads and builds, which all checkouts share. */
import { createHash } from 'node:crypto';
import { homedir } from 'node:os';
import { join } from 'node:path';

export const cache = process.env.OPENLAKE_TEST_CACHE ?? join(homedir(), '.cache', 'openlake-test');

/**
 * A folder of the cache whose name changes with `content`.
 * @param {string} kind
 * @param {string} content
 */
export function cachedFolder(kind, content) {
  return join(cache, `${kind}-${createHash('sha256').update(content).digest('hex').slice(0, 12)}`);
}
