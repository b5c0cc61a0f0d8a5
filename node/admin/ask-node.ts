/**
 * Calls a route of another node's admin port.
 *
 * Nodes without an operator have server certificates only for the names that clients use, so they cannot verify each other by them. So a
 * request carries a proof (proof.ts) instead of the admin token. A 401 is no reason to send the token, because an impostor can cause it.
 */
import type { Agent } from 'node:http';
import { httpRequest } from '../client/http-request.ts';
import { joinEndpoint } from '../config/check.ts';
import type { NodeConfig } from '../config/schema.ts';
import { wallMs } from '../engine/clock.ts';
import { deadlineAfter } from '../runtime/deadline.ts';
import { messageOf } from '../text/message-of.ts';
import { proofFor } from './proof.ts';

const MAX_REPLY_BYTES = 16 * 2 ** 20;

export type NodeReply = {
  /** 0: no response; `text` has the reason. */
  readonly status: number;
  readonly text: string;
};

export type Member = NodeConfig['nodes'][number];

type AdminCall = {
  readonly member: Member;
  readonly route: string;
  /** JSON, which makes the request a POST. */
  readonly body?: string;
  /** The key of the proof. Default: this node's admin token. */
  readonly token?: string;
  /** Keep connections open between calls. */
  readonly agents?: Readonly<Record<'http' | 'https', Agent>>;
} & ({ readonly timeoutMs: number } | { readonly signal: AbortSignal });

/** With TLS first where this node has it, as the others most likely do; and the other way if they don't. */
export async function askNode({ secrets, s3_tls }: Pick<NodeConfig, 'secrets' | 's3_tls'>, request: AdminCall): Promise<NodeReply> {
  const prefersTls = s3_tls !== undefined;
  const call = { token: secrets.admin_token, ...request };
  const first = await ask(call, prefersTls ? 'https' : 'http');
  // 403: without TLS the node answers nothing that needs a token.
  const isOther = prefersTls ? first.speaksNoTls === true : first.status === 403;
  if (!isOther) return first;
  const second = await ask(call, prefersTls ? 'http' : 'https');
  return second.status === 0 ? first : second;
}

type Attempt = NodeReply & { readonly speaksNoTls?: boolean };

async function ask(call: AdminCall & { token: string }, scheme: 'http' | 'https'): Promise<Attempt> {
  const { member, route, body: sent, token, agents } = call;
  const proof = proofFor({ token, route, body: sent, node: member.id, nowMs: wallMs() });
  const headers = { authorization: `Bearer ${proof}`, 'user-agent': 'openlake' };
  const request = { headers, rejectUnauthorized: false, signal: 'signal' in call ? call.signal : deadlineAfter(call.timeoutMs) };
  try {
    const { status, body } = await httpRequest(`${scheme}://${joinEndpoint(member.address, member.admin_port)}${route}`, {
      ...request,
      ...(sent !== undefined && { method: 'POST', headers: { ...headers, 'content-type': 'application/json' }, body: sent }),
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
