/** Stops the cluster of a data directory: its supervisor, which stops the nodes, or nodes whose supervisor is gone. */

import { messageOf } from '../../node/text/message-of.ts';
import { lockHolder } from './directory/lock.ts';
import type { DataPaths } from './directory/paths.ts';
import { leftoverNodes } from './directory/running-nodes.ts';
import { noCluster, readState, readStoredState, writeState } from './directory/state-file.ts';
import { LocalError } from './local-error.ts';
import { endProcesses, signalProcess, waitForEnd } from './process/identity.ts';

/** A node is killed after 30 s, and then the supervisor must exit. */
const STOP_TIMEOUT_MS = 45_000;

/** Resolves when no process of the cluster is left. Throws LocalError if there is no cluster in the directory. */
export async function stopCluster(paths: DataPaths, print: (line: string) => void): Promise<void> {
  const holder = lockHolder(paths);
  if (holder !== undefined) {
    print(`stopping the supervisor (pid ${holder.pid}) and its nodes ...`);
    signalProcess(holder, 'SIGTERM');
    if (!(await waitForEnd([holder], STOP_TIMEOUT_MS)))
      throw new LocalError(`The supervisor (pid ${holder.pid}) did not exit within ${STOP_TIMEOUT_MS / 1000} s`);
  }
  const state = readState(paths, print);
  const nodes = leftoverNodes(paths, state?.pods ?? []);
  if (state === undefined && nodes.length === 0 && holder === undefined) throw noCluster(paths);
  if (nodes.length > 0) {
    print(`stopping ${nodes.length} nodes whose supervisor is gone ...`);
    await endProcesses(nodes.map(({ process }) => process));
  }
  const stored = readStoredState(paths);
  if (stored !== undefined) {
    const pods = stored.pods.map((pod) => ({ ...pod, phase: 'Stopped' as const, ready: false, process: undefined }));
    try {
      writeState(paths, { ...stored, phase: 'Stopped', supervisor: undefined, control: undefined, pods });
    } catch (error) {
      // All processes have ended, and readers of the old state check whether they run.
      print(`${paths.state} was not written: ${messageOf(error)}`);
    }
  }
  print(holder === undefined && nodes.length === 0 ? 'it was not running' : 'stopped; the data is retained for the next start');
}
