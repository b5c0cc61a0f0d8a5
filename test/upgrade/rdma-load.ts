/** A client that writes and reads an object by RDMA without retries, on libfabric's TCP provider. A fallback to HTTP counts as a failure. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { RawClient } from '../cluster/signed-request.ts';
import { Bucket, MIB } from '../linked/bucket.ts';
import { compile } from '../rdma/programs.ts';
import { startReader, tokenOf } from '../rdma/reference-load.ts';
import { waitUntil } from '../support/wait.ts';

const OBJECT_BYTES = 2 * MIB;

export type RdmaLoad = Disposable & {
  /** Steps must not overlap, because they share the client's memory. */
  readonly step: (client: RawClient) => Promise<void>;
};

/** The nodes must reach `address`. */
export function startRdmaLoad(bucketName: string, { folder, address }: { readonly folder: string; readonly address: string }): RdmaLoad {
  const program = compile(folder, join(import.meta.dirname, '../rdma/window-program.c'), ['fabric', 'pthread']);
  const reader = startReader(program, address, OBJECT_BYTES);
  const step: RdmaLoad['step'] = async (client) => {
    const bucket = new Bucket([client], bucketName);
    const transfer = async (method: string, token: string): Promise<void> => {
      const { headers } = await bucket.must(method, 'by-rdma', { headers: { 'x-amz-rdma-token': token } });
      assert.equal(headers['x-amz-rdma-reply'], '200', `${method}: ${String(headers['x-amz-rdma-detail'])}`);
    };
    await transfer('PUT', await tokenOf(reader, 'source'));
    const from = reader.output().length;
    await transfer('GET', await tokenOf(reader, 'target'));
    await waitUntil('the object to be whole in the memory of the client', () => reader.output().includes('whole', from));
    // With 12 + 4, only this object has shards that are large enough for nodes to fetch them by RDMA.
    assert.equal((await bucket.must('GET', 'by-rdma')).body.length, OBJECT_BYTES);
    // The content is always the same, so the previous object could hide a lost write.
    await bucket.must('DELETE', 'by-rdma');
  };
  return { step, [Symbol.dispose]: () => reader[Symbol.dispose]() };
}
