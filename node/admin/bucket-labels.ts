/**
 * The label `bucket` of metrics, which anyone can read. Unless names are enabled it is a pseudonym, so that each bucket keeps its own
 * series and its own alerts. Pure.
 */
import { createHmac } from 'node:crypto';
import type { NodeConfig } from '../config/schema.ts';
import type { Sample } from '../metrics/definitions.ts';
import { OTHERS } from './bucket-samples.ts';

/** 64 bits, so that no two buckets share a series. */
const PSEUDONYM_DIGITS = 16;

type Settings = Pick<NodeConfig, 's3' | 'secrets'>;

/** The same on all nodes. The secret keeps a reader from testing likely names, and no name has parentheses. */
export function bucketLabel(name: string, { s3, secrets }: Settings): string {
  if (s3?.bucket_metrics === true || name === OTHERS) return name;
  const [secret = ''] = secrets.peer_secrets;
  return `(${createHmac('sha256', secret).update(`openlake bucket label ${name}`).digest('hex').slice(0, PSEUDONYM_DIGITS)})`;
}

export function withBucketLabels(samples: readonly Sample[], settings: Settings): readonly Sample[] {
  const known = new Map<string, string>();
  return samples.map((sample) => {
    const name = sample.labels['bucket'];
    if (name === undefined) return sample;
    return { ...sample, labels: { ...sample.labels, bucket: known.getOrInsertComputed(name, () => bucketLabel(name, settings)) } };
  });
}
