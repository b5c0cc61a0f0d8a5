/**
 * `openlake drive`: inspects and repairs a drive while its node is stopped. Native code does the work; this file prints the results.
 *
 * Exit codes: 0 success, 1 errors were found or the action failed, 2 usage error.
 */
import { loadAddon } from '../engine/addon.ts';
import { formatInspection, formatPlace, formatRebuilt, formatVerification } from './drive-report.ts';
import { parseCommandLine, runCommand, UsageError } from './run-command.ts';

const HELP = `Usage: openlake drive ACTION PATH [--json]

Works on the drive at PATH, a directory or a block device. Except for identify, stop its node first: a drive in use is refused.

  identify       show cluster, set and slot, and whether both ends of the drive are intact; or what else PATH contains
  repair         restore the start of a drive that a partitioning tool, an installer or a partial wipe has overwritten
  wipe           make PATH blank, so that a node accepts it as a new drive. If it is or may be a drive, this requires
                 --confirm ID, with the drive ID that identify prints
  inspect        show identity, roots, checkpoint, index and space usage
  verify         read every row and record, and check records, space accounting and index against the log.
                 Bulk data is not read; a scrub does that
  rebuild-index  rebuild the index from the log, as a node does when it finds no checkpoint. With --at-start, the node
                 rebuilds it in the background after its next start

  --json         print JSON
  --help         show this help`;

const ACTIONS = ['identify', 'repair', 'wipe', 'inspect', 'verify', 'rebuild-index'] as const;
type Action = (typeof ACTIONS)[number];
type Request = {
  readonly action: Action;
  readonly path: string;
  readonly atStart: boolean;
  readonly confirmed: string | undefined;
  readonly json: boolean;
};

/** Throws UsageError. */
function parseRequest(): Request {
  const { values, positionals } = parseCommandLine({
    'at-start': { type: 'boolean' },
    confirm: { type: 'string' },
    json: { type: 'boolean' },
  });
  const [word, path, ...more] = positionals;
  const action = ACTIONS.find((known) => known === word);
  if (action === undefined)
    throw new UsageError(`the action is '${word ?? ''}': expected ${ACTIONS.slice(0, -1).join(', ')} or ${ACTIONS.at(-1)}`);
  if (path === undefined || more.length > 0) throw new UsageError(`${positionals.length - 1} paths: expected one directory or device`);
  const atStart = values['at-start'] === true;
  if (atStart && action !== 'rebuild-index') throw new UsageError('--at-start applies only to rebuild-index');
  if (values.confirm !== undefined && action !== 'wipe') throw new UsageError('--confirm applies only to wipe');
  return { action, path, atStart, confirmed: values.confirm, json: values.json === true };
}

/** Prints what was found, as text or as JSON. */
function show<T>({ json }: Request, found: T, format: (found: T) => string): void {
  console.log(json ? JSON.stringify(found, null, 2) : format(found));
}

async function rebuild(request: Request): Promise<number> {
  if (request.atStart) {
    await loadAddon().orderDriveRebuild(request.path);
    show(request, { ordered: true }, () => 'the index will be rebuilt when the node starts');
  } else {
    show(request, await loadAddon().rebuildDriveIndex(request.path), formatRebuilt);
  }
  return 0;
}

/** What each action does; the exit code. */
const runs: Readonly<Record<Action, (request: Request) => Promise<number>>> = {
  identify: async (request) => {
    show(request, await loadAddon().identifyPlace(request.path), (place) => formatPlace(request.path, place));
    return 0;
  },
  repair: async (request) => {
    const repaired = (await loadAddon().repairPlace(request.path)) ?? '';
    const text = repaired === '' ? `${request.path} needs no repair` : `${request.path} is repaired; before, ${repaired}`;
    show(request, { repaired }, () => text);
    return 0;
  },
  wipe: async (request) => {
    const before = await loadAddon().wipePlace(request.path, request.confirmed);
    show(request, before, () => `${request.path} is blank now`);
    return 0;
  },
  inspect: async (request) => {
    show(request, await loadAddon().inspectDrive(request.path), formatInspection);
    return 0;
  },
  verify: async (request) => {
    const found = await loadAddon().verifyDrive(request.path);
    show(request, found, formatVerification);
    return found.errorCount === 0 ? 0 : 1;
  },
  'rebuild-index': rebuild,
};

async function main(): Promise<number> {
  const words = process.argv.slice(2);
  if (words.length === 0 || words.includes('--help') || words.includes('-h')) {
    console.log(HELP);
    return words.length === 0 ? 2 : 0;
  }
  const request = parseRequest();
  return await runs[request.action](request);
}

await runCommand('drive', async () => {
  process.exitCode = await main();
});
