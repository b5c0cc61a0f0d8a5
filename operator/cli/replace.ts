/** `openlake replace`: gives a member of a local cluster to a new node. */

import { dataPaths } from '../local/directory/paths.ts';
import { replaceNode } from '../local/replace.ts';
import { type Command, DATA_OPTION, parseOptions, print } from './command.ts';

export const replace: Command = {
  name: 'replace',
  summary: 'replace a node of a local cluster',
  help: `Usage: openlake replace OLD NEW [--data DIR]

Stops node OLD and starts node NEW in its place, with blank drives that are backfilled from the other nodes. OLD is fenced for good.
Remove DIR/OLD once \`openlake status\` shows no healing. If the cluster is stopped, NEW starts with the next \`openlake up\`.
On Kubernetes, use \`kubectl openlake replace\`.

  --data DIR   the data directory (default: .openlake)
  --help       show this help
`,
  run: async (args) => {
    const { values, positionals } = parseOptions(args, { options: DATA_OPTION, positionals: 2 });
    const [from = '', to = ''] = positionals;
    print(await replaceNode(dataPaths(values.data), { from, to }));
    return 0;
  },
};
