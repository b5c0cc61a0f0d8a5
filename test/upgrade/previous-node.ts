/** How a test starts a node of the previous release. */
import { join } from 'node:path';
import { previousFolder } from '../provision/previous-release.mjs';

/** It must not load the data plane that the environment names for current nodes. */
export const PREVIOUS_NODE: { readonly main: string; readonly under: string[] } = {
  main: join(previousFolder, 'node/main.ts'),
  under: ['env', '-u', 'OPENLAKE_DATA_PLANE'],
};
