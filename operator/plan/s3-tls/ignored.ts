/** Whether a node runs a release without S3 TLS. Nodes of 0.1.0 report no later keys at all. */
import type { ObservedMember } from '../health/members.ts';

export function ignoresS3Tls(answer: ObservedMember['answer']): boolean {
  if (answer?.config === undefined) return false;
  const { later } = answer.config;
  return later === undefined || later.ignored.some((key) => key.startsWith('s3_tls'));
}
