/** Sends an order to the supervisor of a data directory. */
import { messageOf } from '../../node/text/message-of.ts';
import { type ControlOrder, sendOrder } from './control.ts';
import type { DataPaths } from './directory/paths.ts';
import { readSecrets } from './directory/secrets.ts';
import { readState } from './directory/state-file.ts';
import { LocalError } from './local-error.ts';

/** Returns what was done. Throws LocalError if the supervisor refuses, or does not respond; with the message `ifAbsent` if there is none. */
export async function askSupervisor(
  paths: DataPaths,
  order: ControlOrder,
  ifAbsent = `The cluster in ${paths.root} is starting or stopping: try again`,
): Promise<string> {
  const [control, token] = [readState(paths)?.control, readSecrets(paths)?.adminToken];
  if (control === undefined || token === undefined) throw new LocalError(ifAbsent);
  const reply = await sendOrder(order, { control, token }).catch((error: unknown) => {
    throw new LocalError(`The supervisor of ${paths.root} does not respond at ${control}: ${messageOf(error)}`);
  });
  if (reply.status !== 200) throw new LocalError(reply.message);
  return reply.message;
}
