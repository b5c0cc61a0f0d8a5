/** `openlake bench`: gives `bench cluster` the file of a node of a local cluster, and passes everything on to node/cli/bench.ts. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { dataPaths } from '../local/directory/paths.ts';
import { runningNodes } from '../local/directory/running-nodes.ts';
import { LocalError } from '../local/local-error.ts';
import { openlakeCommand } from '../local/terminal-text.ts';
import { type Command, DATA_OPTION, UsageError } from './command.ts';
import { benchProgram } from './pass-on.ts';

export const bench: Command = {
  ...benchProgram,
  run: (args) => benchProgram.run(args[0] === 'cluster' && !args.includes('--help') && !args.includes('-h') ? withLocalConfig(args) : args),
};

function withLocalConfig(args: readonly string[]): readonly string[] {
  const options = { data: { type: 'string' }, config: { type: 'string' } } as const;
  const { values, tokens } = parseArgs({ args: [...args], options, strict: false, tokens: true });
  const folder = values.data ?? DATA_OPTION.data.default;
  if (typeof folder !== 'string') throw new UsageError('--data has no value: expected a data directory');
  if (values.data !== undefined && values.config !== undefined) throw new UsageError('--config and --data are given: expected one of them');
  const paths = dataPaths(folder);
  if (values.config !== undefined || (values.data === undefined && !existsSync(paths.state))) return args;
  const [node] = runningNodes(paths);
  if (node === undefined)
    throw new LocalError(`No cluster is running in ${paths.root}: start it with ${openlakeCommand('up', paths.root)}`);
  const own = tokens.flatMap((token) => {
    if (token.kind !== 'option' || token.name !== 'data') return [];
    return token.inlineValue === true ? [token.index] : [token.index, token.index + 1];
  });
  return [...args.filter((_, index) => !own.includes(index)), `--config=${path.join(paths.node(node.name).config, `${node.name}.toml`)}`];
}
