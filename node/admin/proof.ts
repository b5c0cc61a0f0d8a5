/**
 * Authenticates the requests of nodes to each other. They cannot verify each other's admin ports (ask-node.ts), so they send an HMAC under
 * the admin token instead of the token. A proof allows only one request on one node, for a few minutes: a GET of one URL, or a POST of
 * one body to a route of a benchmark or of rate shares.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';

export const REPORT_ROUTE = '/report';

/** Generous, so that a node with a wrong clock still reports, and the status can name the cause. */
export const PROOF_VALID_MS = 15 * 60_000;

/** `route` includes the query. `node` is the receiver. Only a POST has a `body`. */
type Subject = {
  readonly token: string;
  readonly route: string;
  readonly body?: string | undefined;
  readonly node: number;
  readonly nowMs: number;
};

export function proofFor({ token, route, body, node, nowMs }: Subject): string {
  const request = body === undefined ? `GET ${route}` : `POST ${route} ${body}`;
  // The query of a report only selects the traffic that the caller lacks.
  const purpose = route.split('?')[0] === REPORT_ROUTE ? 'openlake-report' : `openlake-admin ${request}`;
  return `${nowMs}.${createHmac('sha256', token).update(`${purpose} ${node} ${nowMs}`).digest('hex')}`;
}

export function isProven(given: string, subject: Subject): boolean {
  const [, time] = /^([1-9]\d{0,14})\.[0-9a-f]{64}$/.exec(given) ?? [];
  if (time === undefined || Math.abs(Number(time) - subject.nowMs) > PROOF_VALID_MS) return false;
  return timingSafeEqual(Buffer.from(given), Buffer.from(proofFor({ ...subject, nowMs: Number(time) })));
}
