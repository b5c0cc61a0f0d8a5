/** Asks a storage pod for the busiest users and buckets. They change every second, so the resource's status does not have them. */
import { parseJson } from '../../../node/text/json.ts';
import type { LoadSummary } from '../../../node/text/load-summary.ts';
import { messageOf } from '../../../node/text/message-of.ts';
import type { RawCluster } from '../../observe/observe.ts';
import type { Access } from './access.ts';
import { adminChannels } from './admin-channels.ts';

const TIMEOUT_MS = 3_000;
/** Any pod answers for the whole cluster. */
const MAX_ATTEMPTS = 3;

/** `problem`: why there is no load. Neither is set if no member serves. */
export type LoadAnswer = { readonly load?: LoadSummary; readonly problem?: string };

/** Never rejects: the rest of the status needs fewer permissions, and no pod. */
export async function readLoad(access: Access, { metadata, status }: RawCluster): Promise<LoadAnswer> {
  const serving = (status?.members ?? []).filter(({ state }) => state === 'Serving' || state === 'CatchingUp');
  if (serving.length === 0) return {};
  const asked = serving.slice(0, MAX_ATTEMPTS);
  let answer: LoadAnswer = {};
  try {
    for (const channel of await adminChannels(access, { metadata: { name: metadata?.name ?? '' } }, asked)) {
      const reply = await channel.send({ route: '/v1/load', timeoutMs: TIMEOUT_MS });
      if (reply.status === 200) return { load: parseJson(reply.text) as LoadSummary };
      if (reply.status !== 404) answer = { problem: `${channel.label}: ${reply.status === 0 ? reply.text : `status ${reply.status}`}` };
    }
    return answer;
  } catch (error) {
    return { problem: messageOf(error) };
  }
}
