/** The options that `npm run test:gpu` and `npm run bench:gpu` share, and the frame of a command. */
import { messageOf } from '../../node/text/message-of.ts';
import { multipleOf } from '../bench/option-values.ts';
import { exitCodeOf } from '../bench/processes.ts';

export const SHARED_OPTIONS = {
  python: { type: 'string' },
  package: { type: 'string' },
  data: { type: 'string' },
  cores: { type: 'string', default: '1' },
  tls: { type: 'boolean', default: false },
  rehearse: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

export const SHARED_HELP = `  --python PROGRAM   a Python with PyTorch 2.11 or newer and a CUDA GPU (default python3)
  --package FOLDER   another build of the Python package, to compare it with this one
  --data FOLDER      where to create the drives (default: /dev/shm if it has room, otherwise TMPDIR)
  --cores N          cores of each node (default 1)
  --tls              require TLS, from clients and between nodes
  --rehearse         run the same code on the CPU with small sizes, by default with the Python of the test suite
  --help             print this text`;

export type SharedOptions = {
  readonly python?: string;
  readonly package?: string;
  readonly data?: string;
  readonly cores: number;
  readonly tls: boolean;
  readonly rehearse: boolean;
  readonly help: boolean;
};

export function sharedOptions(values: Omit<SharedOptions, 'cores'> & { readonly cores: string }): SharedOptions {
  return { ...values, cores: multipleOf(1, 'cores', values.cores, 64) };
}

type Command<Options> = {
  readonly name: string;
  readonly help: string;
  /** Throws for invalid options. */
  readonly parse: () => Options;
  readonly succeeds: (options: Options) => boolean | Promise<boolean>;
};

/** Returns the exit code. */
export async function runCommand<Options extends { readonly help: boolean }>(command: Command<Options>): Promise<number> {
  const say = (text: string): void => console.error(`${command.name}: ${text}`);
  let options: Options;
  try {
    options = command.parse();
  } catch (error) {
    say(`${messageOf(error)}\nTry --help.`);
    return 2;
  }
  if (!options.help) return await exitCodeOf(say, async () => await command.succeeds(options));
  console.log(command.help);
  return 0;
}
