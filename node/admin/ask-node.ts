/**
 * Calls the admin API of another node with the shared admin token.
 *
 * Nodes without an operator have server certificates only for the names that clients use, so they cannot verify each other by them. TLS
 * protects the token from passive eavesdroppers, but not from an attacker who can impersonate a node.
 */
import type { Agent } from 'node:http';
import { httpRequest } from '../client/http-request.ts';
import { joinEndpoint } from '../config/check.ts';
import { messageOf } from '../text/message-of.ts';

const MAX_REPLY_BYTES = 16 * 2 ** 20;

export type NodeReply = {
  /** 0: no response; `text` has the reason. */
  readonly status: number;
  readonly text: string;
};

type AdminCall = {
  readonly address: string;
  readonly port: number;
  readonly route: string;
  readonly token: string;
  readonly timeoutMs: number;
  /** Keep connections open between calls. */
  readonly agents?: Readonly<Record<'http' | 'https', Agent>>;
};

/** With TLS first where this node has it, as the others most likely do; and the other way if they don't. */
export async function askNode(call: AdminCall, { prefersTls }: { readonly prefersTls: boolean }): Promise<NodeReply> {
  const first = await ask(call, prefersTls ? 'https' : 'http');
  // 403: without TLS the node answers nothing that needs a token.
  const isOther = prefersTls ? first.speaksNoTls === true : first.status === 403;
  if (!isOther) return first;
  const second = await ask(call, prefersTls ? 'http' : 'https');
  return second.status === 0 ? first : second;
}

type Attempt = NodeReply & { readonly speaksNoTls?: boolean };

async function ask({ address, port, route, token, timeoutMs, agents }: AdminCall, scheme: 'http' | 'https'): Promise<Attempt> {
  const request = { headers: { authorization: `Bearer ${token}` }, rejectUnauthorized: false, signal: AbortSignal.timeout(timeoutMs) };
  try {
    const { status, body } = await httpRequest(`${scheme}://${joinEndpoint(address, port)}${route}`, {
      ...request,
      connection: agents?.[scheme],
      maximumBytes: MAX_REPLY_BYTES,
    });
    return { status, text: body };
  } catch (error) {
    // A plain HTTP response to the handshake is EPROTO if it fails a pending write.
    const speaksNoTls = /^(ERR_SSL|EPROTO$)/.test((error as NodeJS.ErrnoException).code ?? '');
    return { status: 0, text: messageOf(error), speaksNoTls };
  }
}
