/** `npm run bench:memory`: checks that nodes stay within `io.memory` under a long mixed load, and that metrics explain their memory. */
import { parseArgs } from 'node:util';
import { messageOf } from '../../node/text/message-of.ts';
import { evaluate, formatChecks, formatPeak, largest, MIB, mebibytes, percent, type Reading } from './memory/readings.ts';
import type { Totals } from './memory/soak.ts';
import { enterNetworkNamespace } from './network.ts';
import { exitCodeOf } from './processes.ts';

const HELP = `Usage: npm run bench:memory -- [options]

Runs four nodes (2 + 2) under a mixed load: small and large PUTs and GETs, deletes, multipart uploads, listings,
connection bursts, aborted transfers, and a node restart with healing. Every read is verified. The drives take up to
12 GiB in TMPDIR. Prints a line every minute, and exits with 1 if a bound is exceeded or a response is wrong.

  --minutes N      duration of the load, after the bucket is filled (default 60)
  --memory-mib N   io.memory of each node, from 64 to 256 (default 128)
  --help           print this text`;

/** An index row takes about 1,000 bytes here, and the index gets a quarter of the budget, so the keys overflow it by half. */
const BUDGET_BYTES_PER_KEY = 2600;
const METADATA_BYTES = 400;

function numberOf(option: string, text: string, least: number, most: number): number {
  const value = Number(text);
  if (value >= least && value <= most) return value;
  throw new Error(`--${option} is '${text}': expected a number from ${least} to ${most}`);
}

function parseOptions(): { readonly help: boolean; readonly minutes: number; readonly memoryBytes: number } {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '60' },
      'memory-mib': { type: 'string', default: '128' },
      help: { type: 'boolean', default: false },
    },
  });
  const memoryBytes = Math.round(numberOf('memory-mib', values['memory-mib'], 64, 256)) * MIB;
  return { help: values.help, minutes: numberOf('minutes', values.minutes, 0.1, 1440), memoryBytes };
}

/** Prints the worst figures of each minute. */
function minuteReporter(minutes: number): (readings: readonly Reading[], totals: Totals) => void {
  let [pending, printed]: [Reading[], number] = [[], 0];
  return (readings, { operations, refused }) => {
    pending.push(...readings);
    const minute = Math.floor(largest(readings, ({ progress }) => progress) * minutes);
    if (minute <= printed) return;
    const figures = [
      `${operations} operations, ${refused} refused`,
      `resident ${mebibytes(largest(pending, ({ residentBytes }) => residentBytes))}`,
      `unexplained ${percent(largest(pending, ({ unexplained }) => unexplained))}`,
      `data plane ${mebibytes(largest(pending, ({ dataPlaneBytes }) => dataPlaneBytes))}`,
    ];
    console.log(`minute ${minute}: ${figures.join('; ')}; ${formatPeak(pending)}`);
    [pending, printed] = [[], minute];
  };
}

function say(text: string): void {
  console.error(`bench:memory: ${text}`);
}

/** Returns whether all bounds hold. */
async function run(minutes: number, memoryBytes: number): Promise<boolean> {
  // Loaded only now, because it is slow to load and this process has replaced itself once.
  const { soak } = await import('./memory/soak.ts');
  const keys = Math.round(memoryBytes / BUDGET_BYTES_PER_KEY);
  console.log(`Four nodes with io.memory of ${mebibytes(memoryBytes)}: writing ${keys} keys, then ${minutes} minutes of mixed load`);
  const onReadings = minuteReporter(minutes);
  const readings = await soak({ memoryBytes, keys, metadataBytes: METADATA_BYTES, length: { minutes }, readEveryMs: 1000, onReadings });
  const checks = evaluate(readings, memoryBytes);
  console.log(`\n${formatChecks(checks)}\n\nAt the peak: ${formatPeak(readings)}`);
  return checks.every(({ holds }) => holds);
}

async function main(): Promise<number> {
  let options: ReturnType<typeof parseOptions>;
  try {
    options = parseOptions();
  } catch (error) {
    say(`${messageOf(error)}\nTry 'npm run bench:memory -- --help'.`);
    return 2;
  }
  if (options.help) {
    console.log(HELP);
    return 0;
  }
  // It keeps other programs from taking the ports of the stopped node. Without one, the nodes use the machine's loopback.
  enterNetworkNamespace();
  return await exitCodeOf(say, () => run(options.minutes, options.memoryBytes));
}

process.exitCode = await main();
