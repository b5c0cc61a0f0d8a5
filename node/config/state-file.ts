/**
 * Locates the state files that a node needs after a restart even if no drive is available: in systemd's STATE_DIRECTORY (StateDirectory=),
 * or else next to its configuration.
 */

import path from 'node:path';
import { readWholeNumber } from '../text/number.ts';

/** The file of this kind that belongs to a configuration. */
export function stateFile(configFile: string, kind: string): string {
  const folder = process.env['STATE_DIRECTORY']?.split(':')[0] ?? path.dirname(configFile);
  const name = path.basename(configFile, path.extname(configFile));
  // Hosts that get their ids this way may share one file in a shared folder.
  const self = process.env['OPENLAKE_SELF_ID']?.trim() ?? '';
  return path.join(folder, `${name}${readWholeNumber(self) === undefined ? '' : `.${self}`}.${kind}.json`);
}
