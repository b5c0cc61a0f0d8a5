/** Argument parsing and exit codes of the subcommands: 1 for a failure, 2 for a usage error. */
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { messageOf } from '../text/message-of.ts';

export class UsageError extends Error {}

type OptionsConfig = NonNullable<ParseArgsConfig['options']>;
type Parsed<Options extends OptionsConfig> = ReturnType<typeof parseArgs<{ options: Options; allowPositionals: true }>>;

/** Calls `parse`, and turns whatever it throws into a UsageError. */
export function asUsage<Result>(parse: () => Result): Result {
  try {
    return parse();
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

/** The options and positional arguments of this process. */
export function parseCommandLine<Options extends OptionsConfig>(options: Options): Parsed<Options> {
  return asUsage(() => parseArgs({ options, allowPositionals: true }));
}

/** Runs `openlake NAME`, and reports its failure. */
export async function runCommand(name: string, main: () => Promise<void>): Promise<void> {
  try {
    await main();
  } catch (error) {
    const isUsage = error instanceof UsageError;
    console.error(`openlake ${name}: ${messageOf(error)}${isUsage ? `\nTry 'openlake ${name} --help'.` : ''}`);
    process.exitCode = isUsage ? 2 : 1;
  }
}
