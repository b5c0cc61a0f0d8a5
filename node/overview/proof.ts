/**
 * Authenticates requests for a report. Nodes cannot verify each other's admin ports (admin/ask-node.ts), so they ask for reports without
 * the admin token. A proof allows only reading one node's report, for a few minutes.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';

/** Generous, so that a node with a wrong clock still reports, and the status can name the cause. */
export const PROOF_VALID_MS = 15 * 60_000;

type Subject = { readonly token: string; readonly node: number; readonly nowMs: number };

export function proofFor({ token, node, nowMs }: Subject): string {
  return `${nowMs}.${createHmac('sha256', token).update(`openlake-report ${node} ${nowMs}`).digest('hex')}`;
}

export function isProven(authorization: string | undefined, subject: Subject): boolean {
  const [, proof = '', time] = /^Bearer (([1-9]\d{0,14})\.[0-9a-f]{64})$/.exec(authorization ?? '') ?? [];
  if (time === undefined || Math.abs(Number(time) - subject.nowMs) > PROOF_VALID_MS) return false;
  return timingSafeEqual(Buffer.from(proof), Buffer.from(proofFor({ ...subject, nowMs: Number(time) })));
}
