/**
 * Asks another node over its admin API, by the token that all of them share.
 *
 * Nodes without an operator have certificates of their own, for the names that clients use, so one does not know another by them. TLS keeps
 * the token from who can only read the network. Whoever can answer in the place of a node gets it all the same.
 */
import { httpRequest } from '../client/http-request.ts';
import { joinEndpoint } from '../config/check.ts';
import { messageOf } from '../text/message-of.ts';

export type NodeReply = {
  /** 0: there was none, and `text` says why. */
  readonly status: number;
  readonly text: string;
};

type Question = {
  readonly address: string;
  readonly port: number;
  readonly route: string;
  readonly token: string;
  readonly timeoutMs: number;
};

/** With TLS first where this node has it, as the others most likely do; and the other way if they don't. */
export async function askNode(question: Question, { prefersTls }: { readonly prefersTls: boolean }): Promise<NodeReply> {
  const first = await ask(question, prefersTls ? 'https' : 'http');
  // 403: without TLS the node answers nothing that needs a token.
  const isOther = prefersTls ? first.speaksNoTls === true : first.status === 403;
  if (!isOther) return first;
  const second = await ask(question, prefersTls ? 'http' : 'https');
  return second.status === 0 ? first : second;
}

type Attempt = NodeReply & { readonly speaksNoTls?: boolean };

async function ask({ address, port, route, token, timeoutMs }: Question, scheme: 'http' | 'https'): Promise<Attempt> {
  const request = { headers: { authorization: `Bearer ${token}` }, rejectUnauthorized: false, signal: AbortSignal.timeout(timeoutMs) };
  try {
    const { status, body } = await httpRequest(`${scheme}://${joinEndpoint(address, port)}${route}`, request);
    return { status, text: body };
  } catch (error) {
    return { status: 0, text: messageOf(error), speaksNoTls: (error as NodeJS.ErrnoException).code?.startsWith('ERR_SSL') === true };
  }
}
