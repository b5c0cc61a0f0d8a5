/**
 * Drives on raw devices that other programs overwrote: partitioning tools, installers, partial wipes. Each drive opens with all its data,
 * or is rejected with a message that names the recovery command. A formatted device retains nothing from earlier uses.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { closeSync, openSync, readFileSync, statSync, writeFileSync, writeSync } from 'node:fs';
import path from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { check, run, scratchFolder, torture } from './torture.ts';

const DRIVE_BYTES = 96 * 2 ** 20;
const MIB = 2 ** 20;
const openlakeDrive = path.resolve(import.meta.dirname, '../../node/cli/drive.ts');
const scratch = scratchFolder();
const lines = path.join(scratch.folder, 'lines');
const image = path.join(scratch.folder, 'image');

/** A loop device over a file, until the test ends. */
function deviceOver(context: TestContext, file: string): string {
  const device = run('losetup', '--find', '--show', '--direct-io=on', file).trim();
  context.after(() => run('losetup', '--detach', device));
  return device;
}

/** A device with a copy of the drive that was loaded before all tests. */
function loadedDevice(context: TestContext): string {
  const copy = path.join(scratch.folder, `copy-${context.name.replaceAll(/\W+/g, '-')}`);
  run('cp', '--sparse=always', image, copy);
  return deviceOver(context, copy);
}

function writeAt(device: string, offset: number, bytes: Uint8Array): void {
  const file = openSync(device, 'r+');
  writeSync(file, bytes, 0, bytes.length, offset);
  closeSync(file);
  run('sync', device);
}

/** Runs `openlake drive` with the words of a command line as a person pastes it. */
function paste(command: string): { readonly code: number | null; readonly said: string } {
  const script = command.replace(/^openlake drive/, `'${process.execPath}' '${openlakeDrive}'`);
  const ended = spawnSync('sh', ['-c', script], { encoding: 'utf8' });
  return { code: ended.status, said: `${ended.stdout}${ended.stderr}` };
}

const identityOf = (device: string): string => /is drive (\w{32})/.exec(paste(`openlake drive identify ${device}`).said)?.[1] ?? '';

before(() => {
  writeFileSync(image, '');
  run('truncate', '--size', String(DRIVE_BYTES), image);
  const device = run('losetup', '--find', '--show', '--direct-io=on', image).trim();
  try {
    const loaded = spawnSync(torture, ['write', device, '1', '1'], { encoding: 'utf8', maxBuffer: 2 ** 28 });
    assert.equal(loaded.status, 0, loaded.stderr);
    writeFileSync(lines, loaded.stdout);
  } finally {
    run('losetup', '--detach', device);
  }
});
after(() => scratch.remove());

const labels: readonly (readonly [string, string])[] = [
  ['parted mklabel gpt', 'parted --script DEVICE mklabel gpt'],
  ['parted mklabel msdos', 'parted --script DEVICE mklabel msdos'],
  ['sgdisk --zap-all', 'sgdisk --zap-all DEVICE'],
  ['sgdisk --clear', 'sgdisk --clear DEVICE'],
  ['fdisk', "printf 'g\\nw\\n' | fdisk --wipe always DEVICE"],
  ['sfdisk', 'echo "label: gpt" | sfdisk --wipe always DEVICE'],
  ['wipefs', 'wipefs --all --force DEVICE'],
  ['dd over the first MiB', 'dd if=/dev/zero of=DEVICE bs=1M count=1 conv=fsync'],
];
for (const [name, command] of labels) {
  test(`a drive opens intact after ${name}`, (context) => {
    const device = loadedDevice(context);
    const id = identityOf(device);
    assert.notEqual(id, '');
    // The kernel may not take the new table for itself, which some tools call a failure.
    spawnSync('sh', ['-c', command.replace('DEVICE', device)], { encoding: 'utf8' });
    assert.equal(identityOf(device), id, 'the drive can be identified before any repair');
    context.diagnostic(check(torture, { place: device, lines }));
    assert.match(paste(`openlake drive identify ${device}`).said, /both ends are intact/);
    assert.equal(run('wipefs', device), '', 'nothing of the table is left');
    check(torture, { place: device, lines });
  });
}

const uses: readonly (readonly [string, string])[] = [
  ['partitions', 'parted --script DEVICE mklabel gpt mkpart data 1MiB 50MiB'],
  ['text', 'yes | head -c 30000 | dd of=DEVICE conv=notrunc,fsync'],
];
for (const [name, command] of uses) {
  test(`a drive under ${name} is refused with the command that brings it back`, (context) => {
    const device = loadedDevice(context);
    spawnSync('sh', ['-c', command.replace('DEVICE', device)], { encoding: 'utf8' });
    let refusal = '';
    assert.throws(
      () => check(torture, { place: device, lines }),
      (error: Error) => {
        refusal = error.message;
        return /may be a drive whose first sectors were overwritten/.test(refusal);
      },
    );
    assert.doesNotMatch(refusal, /wipe/);
    const repaired = paste(/'(openlake drive repair [^']+)'/.exec(refusal)?.[1] ?? 'false');
    assert.equal(repaired.code, 0, repaired.said);
    context.diagnostic(check(torture, { place: device, lines }));
  });
}

test('a drive whose last MiB was overwritten opens, and its spare superblock is restored', (context) => {
  const device = loadedDevice(context);
  writeAt(device, DRIVE_BYTES - MIB, new Uint8Array(MIB).fill(0x5a));
  check(torture, { place: device, lines });
  writeAt(device, 0, new Uint8Array(MIB));
  check(torture, { place: device, lines });
});

test('a drive on a device that grew or lost its end is found, also without its start', (context) => {
  const device = loadedDevice(context);
  const file = run('losetup', '--noheadings', '--output', 'BACK-FILE', device).trim();
  for (const size of [DRIVE_BYTES + 5 * MIB, DRIVE_BYTES - MIB]) {
    run('truncate', '--size', String(size), file);
    run('losetup', '--set-capacity', device);
    check(torture, { place: device, lines });
    run('parted', '--script', device, 'mklabel', 'gpt');
    check(torture, { place: device, lines });
  }
});

test('only a drive is wiped that is named, and a wiped one is blank', (context) => {
  const device = loadedDevice(context);
  const id = identityOf(device);
  for (const words of ['', '--confirm 0123', '--confirm unknown']) {
    const refused = paste(`openlake drive wipe ${device} ${words}`);
    assert.equal(refused.code, 1);
    assert.match(refused.said, new RegExp(`--confirm ${id}`));
  }
  check(torture, { place: device, lines });
  writeAt(device, 0, new Uint8Array(MIB));
  assert.equal(paste(`openlake drive wipe ${device}`).code, 1, 'without its start it is still a drive');
  const wiped = paste(`openlake drive wipe ${device} --confirm ${id}`);
  assert.equal(wiped.code, 0, wiped.said);
  assert.match(paste(`openlake drive identify ${device}`).said, /is blank/);
});

test('a drive of which only the log is left is never taken for blank', (context) => {
  const device = loadedDevice(context);
  for (const offset of [0, DRIVE_BYTES - MIB]) writeAt(device, offset, new Uint8Array(MIB));
  assert.throws(() => check(torture, { place: device, lines }), /may be a drive whose first sectors were overwritten/);
  assert.equal(paste(`openlake drive repair ${device}`).code, 1);
  assert.match(paste(`openlake drive wipe ${device}`).said, /--confirm unknown/);
  assert.equal(paste(`openlake drive wipe ${device} --confirm unknown`).code, 0);
  assert.match(paste(`openlake drive identify ${device}`).said, /is blank/);
});

/** The superblock of an array (md, version 1.0) as `mdadm` leaves it 8 KiB before the end. */
function arrayMember(sizeBytes: number): { readonly offset: number; readonly bytes: Uint8Array } {
  const offset = sizeBytes - 8192;
  const bytes = Buffer.alloc(256);
  bytes.writeUInt32LE(0xa92b4efc, 0);
  bytes.writeUInt32LE(1, 4);
  bytes.fill(0x11, 16, 32);
  bytes.writeBigUInt64LE(BigInt(offset / 512), 144);
  return { offset, bytes };
}

test('what former uses left at the end of a disk is gone when it is formatted, or wiped by the command that is named', (context) => {
  const file = path.join(scratch.folder, 'used');
  writeFileSync(file, '');
  run('truncate', '--size', String(DRIVE_BYTES), file);
  const device = deviceOver(context, file);
  const member = arrayMember(DRIVE_BYTES);
  writeAt(device, member.offset, member.bytes);
  assert.match(run('wipefs', device), /linux_raid_member/);
  const format = (): ReturnType<typeof spawnSync> =>
    spawnSync(torture, ['write', device, '1', '1'], { encoding: 'utf8', maxBuffer: 2 ** 28 });
  const formatted = format();
  assert.equal(formatted.status, 0, String(formatted.stderr));
  assert.equal(run('wipefs', device), '');

  assert.equal(paste(`openlake drive wipe ${device} --confirm ${identityOf(device)}`).code, 0);
  run('mkfs.ext4', '-q', device);
  const refused = format();
  assert.match(String(refused.stderr), /found an ext2, ext3 or ext4 filesystem/);
  const wiped = paste(/'(openlake drive wipe [^']+)'/.exec(String(refused.stderr))?.[1] ?? 'false');
  assert.equal(wiped.code, 0, wiped.said);
  assert.equal(format().status, 0);
  assert.ok(statSync(file).size === DRIVE_BYTES && readFileSync(file).subarray(0, 8).toString() === 'OLDRIVE1');
});

test('nothing but the device itself keeps others from a drive in use: udev may look at it', (context) => {
  const device = loadedDevice(context);
  const holder = spawnSync(
    'sh',
    ['-c', `'${torture}' write ${device} 2 2 >/dev/null & sleep 1; flock --shared --nonblock ${device} true; echo $?; wait`],
    {
      encoding: 'utf8',
    },
  );
  assert.equal(holder.stdout.trim(), '0', holder.stderr);
});
