/** `openlake local`: stops or starts one node of a local cluster, to simulate a failure. */

import { messageOf } from '../../node/text/message-of.ts';
import { parseSignal, sendOrder } from '../local/control.ts';
import { dataPaths } from '../local/directory/paths.ts';
import { readSecrets } from '../local/directory/secrets.ts';
import { readState } from '../local/directory/state-file.ts';
import { LocalError } from '../local/local-error.ts';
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
    const control = readState(paths)?.control;
    const secrets = readSecrets(paths);
    if (control === undefined || secrets === undefined) throw new LocalError(`No cluster is running in ${paths.root}`);
    const order = verb === 'stop-node' ? ({ kind: 'stop', name, signal } as const) : ({ kind: 'start', name } as const);
    try {
      const reply = await sendOrder(order, { control, token: secrets.adminToken });
      if (reply.status !== 200) throw new LocalError(reply.message);
      print(reply.message);
      return 0;
    } catch (error) {
      if (error instanceof LocalError) throw error;
      throw new LocalError(`The supervisor of ${paths.root} does not respond at ${control}: ${messageOf(error)}`);
    }
  },
};
