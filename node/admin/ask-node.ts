/**
 * Asks another node over its admin API, by the token that all of them share.
 *
 * Nodes without an operator have certificates of their own, for the names that clients use, so one does not know another by them. TLS keeps
 * the token from who can only read the network. Whoever can answer in the place of a node gets it all the same.
 */
import http from 'node:http';
import https from 'node:https';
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
  const first = await ask(question, prefersTls ? https : http);
  // 403: without TLS the node answers nothing that needs a token.
  const isOther = prefersTls ? first.speaksNoTls === true : first.status === 403;
  if (!isOther) return first;
  const second = await ask(question, prefersTls ? http : https);
  return second.status === 0 ? first : second;
}

type Attempt = NodeReply & { readonly speaksNoTls?: boolean };

function ask({ address, port, route, token, timeoutMs }: Question, by: typeof http | typeof https): Promise<Attempt> {
  const url = `${by === https ? 'https' : 'http'}://${joinEndpoint(address, port)}${route}`;
  const options = {
    agent: false,
    headers: { authorization: `Bearer ${token}` },
    rejectUnauthorized: false,
    signal: AbortSignal.timeout(timeoutMs),
  };
  return new Promise((resolve) => {
    const fail = (error: NodeJS.ErrnoException): void =>
      resolve({ status: 0, text: messageOf(error), speaksNoTls: error.code?.startsWith('ERR_SSL') === true });
    const request = by.get(url, options, (response) => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (chunk: string) => (text += chunk));
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }));
      response.on('error', fail);
    });
    request.on('error', fail);
  });
}
