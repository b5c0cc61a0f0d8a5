/** `npm run test:gpu`: runs the Python tests that need a real GPU, against a cluster on this machine. */
import { parseArgs } from 'node:util';
import { startGpuCluster } from './cluster.ts';
import { install } from './installation.ts';
import { runCommand, SHARED_HELP, SHARED_OPTIONS, type SharedOptions, sharedOptions } from './options.ts';
import { findPython, pythonEnvironment, runPython } from './python.ts';

const TESTS = 'native/python/tests/gpu';

const HELP = `Usage: npm run test:gpu -- [options] [arguments of pytest]

Starts 12 + 4 on eight nodes on loopback, and runs pytest on ${TESTS}, or on the named files in it.

Options
${SHARED_HELP}`;

type Options = SharedOptions & { readonly pytest: readonly string[] };

function parse(): Options {
  const args = process.argv.slice(2);
  const { tokens } = parseArgs({ args, options: SHARED_OPTIONS, strict: false, tokens: true });
  const own = tokens.flatMap((token) => {
    if (token.kind !== 'option' || !Object.hasOwn(SHARED_OPTIONS, token.name)) return [];
    return token.inlineValue === false ? [token.index, token.index + 1] : [token.index];
  });
  const { values } = parseArgs({ args: args.filter((_, index) => own.includes(index)), options: SHARED_OPTIONS });
  return { ...sharedOptions(values), pytest: args.filter((_, index) => !own.includes(index)) };
}

async function succeeds(options: Options): Promise<boolean> {
  const python = findPython(options);
  const installed = install({ package: options.package, withPeers: false });
  console.log(python.description);
  await using cluster = await startGpuCluster(options);
  const env = {
    ...pythonEnvironment(python, installed, cluster.folder),
    OPENLAKE_TEST_CLUSTER_ENV: cluster.envFile,
    OPENLAKE_TEST_DEVICE: python.device,
    OPENLAKE_TEST_NODE: process.execPath,
  };
  const paths = options.pytest.some((word) => word.startsWith(TESTS)) ? [] : [TESTS];
  return (await runPython(python, ['-m', 'pytest', '-p', 'no:cacheprovider', '--tb=short', ...paths, ...options.pytest], env)) === 0;
}

process.exitCode = await runCommand({ name: 'test:gpu', help: HELP, parse, succeeds });
