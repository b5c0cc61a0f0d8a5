/** `openlake down`: stops a local cluster. */

import { dataPaths } from '../local/directory/paths.ts';
import { stopCluster } from '../local/down.ts';
import { type Command, DATA_OPTION, parseOptions, print } from './command.ts';

export const down: Command = {
  name: 'down',
  summary: 'stop a local cluster',
  help: `Usage: openlake down [--data DIR]

Stops the nodes and their supervisor. The data is retained.

  --data DIR   the data directory (default: .openlake)
  --help       show this help
`,
  run: async (args) => {
    const { values } = parseOptions(args, { options: DATA_OPTION });
    await stopCluster(dataPaths(values.data), print);
    return 0;
  },
};
