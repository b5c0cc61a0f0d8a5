/** Summarizes a node's report on S3 over RDMA. */
import type { RdmaView } from '../../../node/admin/schemas.ts';

/** Its devices, such as `mlx5_0 (verbs)`, or why it has none. Responses are not validated, and other releases may omit fields. */
export function describeRdma({ reason = '', devices = [] }: Partial<RdmaView>): string {
  const names = devices.map(({ name, provider }) => {
    const [kind] = provider.split(';');
    return kind === name ? name : `${name} (${kind})`;
  });
  return names.length === 0 ? reason : [...new Set(names)].join(', ');
}
