/** Shared parts of the `openlake` commands: option parsing, help, and exit codes (0 success, 1 failure, 2 usage error). */
import { type ParseArgsConfig, parseArgs } from 'node:util';
import { messageOf } from '../../node/text/message-of.ts';
import { printable } from '../local/terminal-text.ts';

export type Command = {
  readonly name: string;
  /** One line for the list of commands. */
  readonly summary: string;
  /** What --help prints. */
  readonly help: string;
  /** Set if another program prints the help of this command. */
  readonly passesHelp?: true;
  /** Returns the exit code. Throws UsageError for invalid arguments, and LocalError for failures that the user can fix. */
  readonly run: (args: readonly string[]) => Promise<number>;
};

export class UsageError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'UsageError';
  }
}

type Options = NonNullable<ParseArgsConfig['options']>;

/** Options and positional arguments, of which `positionals` are expected and `optional` more may follow. Throws UsageError. */
export function parseOptions<const O extends Options>(
  args: readonly string[],
  expected: { readonly options: O; readonly positionals?: number; readonly optional?: number },
): {
  readonly values: ReturnType<typeof parseArgs<{ options: O; args: string[]; allowPositionals: true; strict: true }>>['values'];
  readonly positionals: readonly string[];
} {
  const parsed = parse(args, expected.options);
  const count = expected.positionals ?? 0;
  const most = count + (expected.optional ?? 0);
  if (parsed.positionals.length < count || parsed.positionals.length > most) {
    const wanted = most === count ? `${count}` : `${count} to ${most}`;
    throw new UsageError(`${parsed.positionals.length} arguments (${parsed.positionals.join(' ')}): expected ${wanted}`);
  }
  return parsed;
}

function parse<const O extends Options>(
  args: readonly string[],
  options: O,
): ReturnType<typeof parseArgs<{ options: O; args: string[]; allowPositionals: true; strict: true }>> {
  try {
    const parsed = parseArgs({ args: [...args], options, allowPositionals: true, strict: true, tokens: true });
    // kubectl reads all files that it is given; here all but the last would be skipped silently.
    if (parsed.tokens.filter((token) => token.kind === 'option' && token.name === 'file').length > 1) {
      throw new Error("--file is given several times: expected one file, with '---' between its documents");
    }
    return parsed;
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

/** The option of all commands on local clusters. */
export const DATA_OPTION = { data: { type: 'string', default: '.openlake' } } as const;

export function print(text: string): void {
  process.stdout.write(`${printable(text)}\n`);
}
