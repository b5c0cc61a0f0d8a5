/** `openlake local`: stops or starts one node of a local cluster, to simulate a failure. */

import { askSupervisor } from '../local/ask-supervisor.ts';
import { parseSignal } from '../local/control.ts';
import { dataPaths } from '../local/directory/paths.ts';
import { type Command, DATA_OPTION, parseOptions, print, UsageError } from './command.ts';

export const local: Command = {
  name: 'local',
  summary: 'stop or start one node of a local cluster',
  help: `Usage: openlake local stop-node NAME [--signal SIGNAL] [--data DIR]
       openlake local start-node NAME [--data DIR]

Simulates a node failure. A stopped node stays down until start-node; a node that exits on its own is restarted automatically.

  --signal SIGNAL  TERM (default: graceful shutdown), KILL (simulates a crash), INT, QUIT or ABRT
  --data DIR       the data directory (default: .openlake)
  --help           show this help
`,
  run: async (args) => {
    const { values, positionals } = parseOptions(args, { options: { ...DATA_OPTION, signal: { type: 'string' } }, positionals: 2 });
    const [verb = '', name = ''] = positionals;
    if (verb !== 'stop-node' && verb !== 'start-node') throw new UsageError(`no command local ${verb}: expected stop-node or start-node`);
    const signal = parseSignal(values.signal ?? 'TERM');
    if (signal === undefined) throw new UsageError(`--signal ${values.signal}: expected TERM, KILL, INT, QUIT or ABRT`);
    const paths = dataPaths(values.data);
    const order = verb === 'stop-node' ? ({ kind: 'stop', name, signal } as const) : ({ kind: 'start', name } as const);
    print(await askSupervisor(paths, order, `No cluster is running in ${paths.root}`));
    return 0;
  },
};
