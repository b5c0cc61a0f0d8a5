/** The rounds of the table `client`, in which the Python package is the client of both stores. */
import { join } from 'node:path';
import { packageFolder, packagePython } from '../provision/python-package.mjs';
import { DEFAULT_BUCKET } from './loads.ts';
import { type ClientReport, type Figures, measureClient, OVERRUN_SECONDS, runClient, type Store } from './measure.ts';
import type { Workload } from './workloads.ts';

const DRIVER = join(import.meta.dirname, 'python_client.py');

/** Writes the objects of a row, as the client would have. */
export async function fillWithPython(store: Store, workload: Workload, limitSeconds: number): Promise<void> {
  await run(store, { ...workload, operation: 'put', count: workload.objects }, 0, limitSeconds);
}

/** `isPeer`: the store has no direct transfers. Otherwise this throws unless the bytes were sent as the row says. */
export async function measurePython(store: Store, workload: Workload, seconds: number, isPeer: boolean): Promise<Figures> {
  return await measureClient(store, workload, async () => {
    const { directShare, ...report } = await run(store, workload, seconds, seconds + OVERRUN_SECONDS);
    const isDirect = workload.sent === 'direct' && !isPeer;
    if (directShare !== Number(isDirect)) throw new Error(`${(directShare * 100).toFixed(1)}% of the bytes were transferred directly`);
    return report;
  });
}

type Report = ClientReport & { readonly directShare: number };

async function run(store: Store, workload: Workload, seconds: number, limitSeconds: number): Promise<Report> {
  const { operation, objects, count, sizeBytes: size_bytes } = workload;
  const [transport, prefix] = [workload.transport ?? 'auto', `s3://${DEFAULT_BUCKET}/${workload.prefix}`];
  const rows = workload.rangesBy && { call: workload.rangesBy, count: workload.unitsEach, size_bytes: workload.rangeBytes };
  const round = JSON.stringify({ operation, transport, endpoint: store.endpoints[0], prefix, size_bytes, objects, seconds, count, rows });
  return JSON.parse(
    await runClient(store, ['env', `PYTHONPATH=${store.pythonPackage ?? packageFolder}`, packagePython, DRIVER, round], limitSeconds),
  ) as Report;
}
