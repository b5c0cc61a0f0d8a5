/**
 * Control requests on their way up: one batch in, each handed to the handler, each answered once.
 *
 * Requests of a batch run side by side. A handler that throws is a fault of ours: the client gets a 500 without details,
 * the log gets the reason.
 */
import type { AccessTerms } from './access-terms.ts';
import type { RawRequest } from './addon.ts';

/** An S3 request that its client may make, and that is not answered by the data plane. Its body was read whole and verified. */
export type ControlRequest = {
  readonly requestId: string;
  readonly method: string;
  /** Percent-decoded; undefined for the service itself. */
  readonly bucket: string | undefined;
  readonly key: string | undefined;
  /** Percent-decoded; of a name that stands twice the first value counts. */
  readonly query: ReadonlyMap<string, string>;
  /** Lower-case names; values of a name that stands several times, with commas between them (RFC 9110, 5.2). */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Buffer;
  /** Empty if the request was not signed. */
  readonly accessKey: string;
  /** Who made it, in the words of rules: `root`, `user alice`, `role ci`, `anonymous`. */
  readonly principal: string;
  /** Set if the key is a temporary one: what somebody who has taken a role calls himself, otherwise empty. */
  readonly session?: string | undefined;
  /** Absent: the data plane has authorized all of the request, also every key that its body names. */
  readonly terms?: AccessTerms | undefined;
};

/** Sent as it is; length and request id are added. */
export type ControlReply = {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  /** What the request was, for metrics and log. */
  readonly operation?: string;
};

export type RequestHandler = (request: ControlRequest) => Promise<ControlReply>;

type DispatchOptions = {
  readonly handler: RequestHandler;
  readonly reply: (id: number, reply: ControlReply) => void;
  readonly onFault: (request: ControlRequest, error: unknown) => void;
};

/** Runs every request of a batch and sends its reply; what is wrong with one concerns no other. */
export function dispatchRequests(requests: readonly RawRequest[], options: DispatchOptions): void {
  for (const raw of requests) void answer(raw, options);
}

/** Never rejects. */
async function answer(raw: RawRequest, { handler, reply, onFault }: DispatchOptions): Promise<void> {
  const request = readRequest(raw);
  try {
    reply(raw.id, await handler(request));
  } catch (error) {
    onFault(request, error);
    try {
      reply(raw.id, { status: 500, headers: {}, body: '' });
    } catch (unsent) {
      // The data plane gives the client an answer of its own when none comes.
      onFault(request, unsent);
    }
  }
}

/** The request in the shape that handlers take. */
export function readRequest(raw: RawRequest): ControlRequest {
  return {
    requestId: raw.requestId,
    method: raw.method,
    bucket: raw.bucket ?? undefined,
    key: raw.key ?? undefined,
    query: firstValues(raw.query),
    headers: joinedValues(raw.headers),
    body: raw.body,
    accessKey: raw.accessKey,
    principal: raw.principal,
    session: raw.session ?? undefined,
    terms: raw.terms ?? undefined,
  };
}

function firstValues(flat: readonly string[]): Map<string, string> {
  return gather(flat, (first) => first);
}

/** As the data plane joins those of hot operations, without a space: S3 gives repeated metadata back like that. */
function joinedValues(flat: readonly string[]): Map<string, string> {
  return gather(flat, (known, value) => `${known},${value}`);
}

/** Names and values by turns, as a map; `merge` says what becomes of a name that stands again. */
function gather(flat: readonly string[], merge: (known: string, value: string) => string): Map<string, string> {
  const values = new Map<string, string>();
  for (let index = 0; index + 1 < flat.length; index += 2) {
    const [name = '', value = ''] = flat.slice(index, index + 2);
    const known = values.get(name);
    values.set(name, known === undefined ? value : merge(known, value));
  }
  return values;
}
