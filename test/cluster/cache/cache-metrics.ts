/** The metrics of a cache bucket. Each node exports those of its own drives. */

/** Sums of `openlake_cache_NAME`, by NAME. Throws for a metric that no node exports for the bucket. */
export type CacheTotals = (name: string) => number;

/** `admins`: http://ADDRESS:PORT of the nodes' admin APIs. `label`: the bucket's in metrics; without one, all cache buckets count. */
export async function cacheTotals(admins: readonly string[], label?: string): Promise<CacheTotals> {
  const pages = await Promise.all(admins.map(async (admin) => (await fetch(`${admin}/metrics`)).text()));
  const totals = new Map<string, number>();
  for (const [, name = '', labels = '', value] of pages.join('\n').matchAll(/^openlake_cache_(\w+)\{(.*)\} (\S+)$/gm)) {
    if (label === undefined || labels.includes(`bucket="${label}"`)) totals.set(name, (totals.get(name) ?? 0) + Number(value));
  }
  return (name) => {
    const total = totals.get(name);
    if (total === undefined) throw new Error(`no node exports openlake_cache_${name} for ${label ?? 'any bucket'}`);
    return total;
  };
}
