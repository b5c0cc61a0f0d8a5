/** Summarizes a node's report on S3 over RDMA. */
import type { RdmaView } from '../../../node/admin/schemas.ts';

/**
 * Its devices, such as `mlx5_0 (verbs)`, or why it has none, and what they are used for. The list is cut first to fit `maxLength`.
 * Responses are not validated, and other releases may omit fields.
 */
export function describeRdma({ reason = '', devices = [], uses }: Partial<RdmaView>, maxLength = Infinity): string {
  const names = devices.map(({ name, provider }) => {
    const [kind] = provider.split(';');
    return kind === name ? name : `${name} (${kind})`;
  });
  const list = names.length === 0 ? reason : [...new Set(names)].join(', ');
  const suffix = uses === undefined ? '' : `; ${uses}`;
  return `${list.slice(0, Math.max(maxLength - suffix.length, 0))}${suffix}`.slice(0, maxLength);
}
