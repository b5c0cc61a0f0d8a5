/** The Python package's own tests over verbs, with Soft-RoCE in a virtual machine and the stand-in for the CUDA driver. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { ENDPOINT_BYTES } from '../../../node/rdma/endpoint-memory.ts';
import { scratchFolder } from '../../drive/torture.ts';
import { clientOf } from '../../node/engine/node-process.ts';
import type { RdmaMachine } from './machine.ts';
import { bootPythonMachine } from './python-machine.ts';

const MIB = 2 ** 20;

/** Emulation is slow, so these are only the tests that depend on the transport, and only some of those that move tens of megabytes. */
const SELECTED = [
  'on_verbs.py',
  'test_transports.py',
  ...[0, 1, 100_000].map((size) => `test_objects.py::test_objects_round_trip_with_verified_checksums[verbs-${size}]`),
  'test_objects.py::test_an_object_info_selects_its_version',
  'test_objects.py::test_unusual_keys_are_literal_in_every_operation',
  'test_objects.py::test_errors_have_the_types_of_file_errors',
  'test_gpu.py::test_one_request_fills_tensors_and_host_buffers',
  'test_gpu.py::test_transfers_wait_for_the_kernels_of_the_producer',
  'test_gpu.py::test_memory_is_allocated_and_pinned_once',
];

const scratch = scratchFolder();
let machine: RdmaMachine;

before(async () => {
  machine = await bootPythonMachine(scratch.folder);
  await clientOf(machine.config).send(new CreateBucketCommand({ Bucket: 'bucket' }));
});
after(async () => {
  await machine?.[Symbol.asyncDispose]();
  scratch.remove();
});

/** Runs a command that must succeed, and returns its output. */
async function succeed(command: string): Promise<string> {
  const from = machine.length();
  const untilExit = /^.*^exit (\d+)\n/ms;
  machine.send(`${command}; echo "exit $?"`);
  // Any output restarts the timeout, so a command fails only if it makes no progress, however slow the host is.
  while (!untilExit.test(machine.output().slice(from))) await machine.printed(/./s, machine.length());
  const [output, code] = await machine.printed(untilExit, from);
  assert.equal(code, '0', `${output}\n${machine.said()}`);
  return output;
}

test('the check moves bytes by verbs to host memory and to each GPU', async () => {
  const check = '$python -m openlake check s3://bucket --transport verbs --rdma-device rxa --size-mib 1';
  const output = await succeed(`LD_LIBRARY_PATH=$OPENLAKE_TEST_CUDA_FOLDER ${check}`);
  assert.match(output, /verbs host +ok: read/);
  assert.match(output, /verbs cuda:0 +ok: .* rxa and peer memory/);
  assert.match(output, /verbs cuda:4 +ok: .* rxa and pinned host memory/);
  assert.doesNotMatch(output, /violates/);
});

test("the package's tests pass over verbs", async (context) => {
  const output = await succeed(
    `$python -m pytest -p no:cacheprovider --tb=short --color=no -q ${SELECTED.map((id) => `'${id}'`).join(' ')}`,
  );
  context.diagnostic(output);
  assert.doesNotMatch(output, /skipped/);
});

test('afterward, both nodes pin no more than their endpoints and buffers', async () => {
  const pinned = await machine.pinnedBytes();
  assert.equal(pinned.length, 2);
  // The two endpoints of a core, and the half of io.memory that may be in flight.
  const limit = 2 * ENDPOINT_BYTES + machine.config.io.memory_bytes / 2;
  for (const bytes of pinned) assert.ok(bytes > 32 * MIB && bytes <= limit, `${pinned}`);
});
