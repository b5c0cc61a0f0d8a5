/**
 * Renders samples in the Prometheus text format.
 *
 * The values are counted elsewhere and read once per scrape, so no request touches a metric object. prom-client's Histogram accepts only
 * single observations; its aggregator accepts finished series of any type.
 */
import { AggregatorRegistry } from 'prom-client';
import { type MetricAlias, type MetricDefinition, type MetricKey, metricAliases, metricDefinitions, type Sample } from './definitions.ts';

/** The response to a scrape: every defined metric and its alias, with the samples that there are. */
export async function renderMetrics(samples: readonly Sample[]): Promise<{ readonly contentType: string; readonly text: string }> {
  const byMetric = Map.groupBy(samples, ({ metric }) => metric);
  const families = (Object.entries(metricDefinitions) as [MetricKey, MetricDefinition][]).flatMap(([key, definition]) => {
    const [own = [], alias] = [byMetric.get(key), metricAliases[key]];
    const aliased = alias && family({ ...definition, name: alias.name, help: `Alias of ${definition.name}.` }, own, alias.values);
    return [family(definition, own), ...(aliased ? [aliased] : [])];
  });
  const registry = AggregatorRegistry.aggregate([families]);
  return { contentType: registry.contentType, text: await registry.metrics() };
}

/** A metric in the JSON form of prom-client. */
function family({ name, kind, help }: MetricDefinition, samples: readonly Sample[], renamed: MetricAlias['values'] = {}): object {
  const values = samples.map(({ labels, value, series }) => ({
    metricName: series === undefined ? name : `${name}_${series}`,
    labels: Object.fromEntries(Object.entries(labels).map(([label, text]) => [label, Object.hasOwn(renamed, text) ? renamed[text] : text])),
    value,
  }));
  return { name, help, type: kind, aggregator: 'sum', values };
}
