/** Replaces a node of a data directory's cluster: through its supervisor if it runs, and otherwise in its state, for the next start. */
import { existsSync } from 'node:fs';
import { messageOf } from '../../node/text/message-of.ts';
import { sendOrder } from './control.ts';
import { takeLock } from './directory/lock.ts';
import type { DataPaths } from './directory/paths.ts';
import { readSecrets } from './directory/secrets.ts';
import { noCluster, readState, writeState } from './directory/state-file.ts';
import { LocalError } from './local-error.ts';
import { type Replacement, replaceMember } from './start/replace-member.ts';

/** Returns what was done. Throws LocalError if the replacement is refused. */
export async function replaceNode(paths: DataPaths, replacement: Replacement): Promise<string> {
  if (!existsSync(paths.root)) throw noCluster(paths);
  const lock = takeLock(paths);
  if ('heldBy' in lock) return await askSupervisor(paths, replacement);
  try {
    const state = readState(paths);
    if (state === undefined) throw noCluster(paths);
    writeState(paths, replaceMember(state, replacement, paths));
    return `node ${replacement.to} replaces ${replacement.from} at the next start`;
  } finally {
    lock.release();
  }
}

async function askSupervisor(paths: DataPaths, { from, to }: Replacement): Promise<string> {
  const [control, token] = [readState(paths)?.control, readSecrets(paths)?.adminToken];
  if (control === undefined || token === undefined) throw new LocalError(`The cluster in ${paths.root} is starting or stopping: try again`);
  const reply = await sendOrder({ kind: 'replace', name: from, by: to }, { control, token }).catch((error: unknown) => {
    throw new LocalError(`The supervisor of ${paths.root} does not respond at ${control}: ${messageOf(error)}`);
  });
  if (reply.status !== 200) throw new LocalError(reply.message);
  return reply.message;
}
