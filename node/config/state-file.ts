/**
 * Where a node keeps what it must know again after a restart, even if no drive is there: in the folder that systemd names in
 * STATE_DIRECTORY (StateDirectory=), else beside its configuration.
 */

import path from 'node:path';
import { readWholeNumber } from '../text/number.ts';

/** The file of this kind that belongs to a configuration. */
export function stateFile(configFile: string, kind: string): string {
  const folder = process.env['STATE_DIRECTORY']?.split(':')[0] ?? path.dirname(configFile);
  const name = path.basename(configFile, path.extname(configFile));
  // Hosts that are told their ids this way may read one file in a folder that they share.
  const self = process.env['OPENLAKE_SELF_ID']?.trim() ?? '';
  return path.join(folder, `${name}${readWholeNumber(self) === undefined ? '' : `.${self}`}.${kind}.json`);
}
