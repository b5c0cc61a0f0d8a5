/**
 * S3 clients against a folder that `openlake serve` exposes as a bucket, while its files are modified locally. With OPENLAKE_CLIENTS=all
 * the folder has 10,000 files.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { ServedFolder } from '../node/cli/served-folder.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { pythonFolder } from '../provision/python-clients.mjs';
import { clientFolder } from '../provision/s3-clients.mjs';
import { random, seed } from '../support/random.ts';
import { clients } from './clients.mjs';

const FOLDERS = 20;
const FILES = process.env['OPENLAKE_CLIENTS'] === 'all' ? 500 : 50;

let served: ServedFolder;

before(async () => {
  served = await ServedFolder.start();
});
after(async () => served?.[Symbol.asyncDispose]());

async function run(
  program: string,
  args: readonly string[],
  { own, cwd }: { readonly own: string; readonly cwd: string },
): Promise<Finished> {
  const path = `${join(own, 'bin')}:${process.env['PATH']}`;
  // Nothing is asked but the folder's own port.
  const env = {
    ...served.env,
    AWS_EC2_METADATA_DISABLED: 'true',
    BUCKET: 'bucket',
    CLIENT: own,
    HOME: cwd,
    PATH: path,
    VERSIONS: 'none',
  };
  return await runProgram(program, { args, cwd, env });
}

for (const client of clients.filter(({ name }) => ['boto3', 'rclone', 'restic'].includes(name))) {
  test(`${client.name}: ${client.job}`, async () => {
    using work = temporaryFolder();
    const own = clientFolder(client) ?? pythonFolder;
    const program = join(import.meta.dirname, 'jobs', client.program);
    const interpreter = program.endsWith('.py') ? join(own, 'bin', 'python') : '/bin/sh';
    const { code, stdout, stderr } = await run(interpreter, [program], { own, cwd: work.path });
    assert.equal(code, 0, `${client.program} ended with ${code}:\n${stdout}\n${stderr}`);
  });
}

/** Plain files below a folder, by their paths. Links are left out: Node's own recursion would follow them. */
function filesOf(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    if (entry.isDirectory()) return filesOf(join(folder, entry.name)).map((file) => join(entry.name, file));
    return entry.isFile() ? [entry.name] : [];
  });
}

/** Files that one folder lacks, or that have another content there. */
function differences(one: string, other: string): readonly string[] {
  const [files, others] = [new Set(filesOf(one)), new Set(filesOf(other))];
  const isSame = (file: string): boolean =>
    files.has(file) && others.has(file) && readFileSync(join(one, file)).equals(readFileSync(join(other, file)));
  return [...files.union(others)].filter((file) => !isSame(file));
}

/** Edits, replaces, removes and adds files until it is told to stop. */
async function editFiles(folder: string, isOver: () => boolean): Promise<number> {
  const draw = random(seed);
  const below = (limit: number): number => Math.floor(draw() * limit);
  let edits = 0;
  for (; !isOver(); edits += 1) {
    const file = join(folder, `set ${below(FOLDERS)}`, `${below(FILES)}.txt`);
    // No size occurs twice: `aws s3 sync` misses an edit that keeps the size within the same second.
    const text = `edit ${edits} `.padEnd(20 + edits, 'x');
    const kind = below(4);
    if (kind === 0) writeFileSync(file, text);
    if (kind === 1) rmSync(file, { force: true });
    if (kind === 2) writeFileSync(`${file}.new`, text);
    if (kind === 3) {
      // As most editors save.
      writeFileSync(`${file}~`, text);
      renameSync(`${file}~`, file);
    }
    await sleep(5);
  }
  return edits;
}

test('aws s3 sync brings a folder that is being edited down and up again', async (context) => {
  context.diagnostic(`seed ${seed}`);
  using work = temporaryFolder();
  const [data, copy] = [join(served.path, 'data'), join(work.path, 'copy')];
  for (let folder = 0; folder < FOLDERS; folder += 1) {
    mkdirSync(join(data, `set ${folder}`), { recursive: true });
    for (let file = 0; file < FILES; file += 1) writeFileSync(join(data, `set ${folder}`, `${file}.txt`), `${folder} ${file}`);
  }
  // Links that lead outside are not taken along.
  mkdirSync(join(work.path, 'outside'));
  writeFileSync(join(work.path, 'outside', 'secret'), 'secret');
  symlinkSync(join(work.path, 'outside', 'secret'), join(data, 'file'));
  symlinkSync(join(work.path, 'outside'), join(data, 'folder'));
  const sync = (...words: readonly string[]): Promise<Finished> =>
    run(join(pythonFolder, 'bin', 'aws'), ['s3', 'sync', '--quiet', ...words], { own: pythonFolder, cwd: work.path });

  let isOver = false;
  const editing = editFiles(data, () => isOver);
  const first = await sync('s3://bucket/data', copy);
  isOver = true;
  assert.ok((await editing) > 10);
  const others = first.stderr.split('\n').filter((line) => line.trim() !== '' && !/404|NoSuchKey|Not Found/.test(line));
  assert.deepEqual(others, [], 'only files that were removed meanwhile may be missed');

  const second = await sync('--delete', '--exact-timestamps', 's3://bucket/data', copy);
  assert.equal(second.code, 0, second.stderr);
  assert.deepEqual(differences(copy, data), []);

  const up = await sync(copy, 's3://bucket/up');
  assert.equal(up.code, 0, up.stderr);
  assert.deepEqual(differences(join(served.path, 'up'), copy), []);
});
