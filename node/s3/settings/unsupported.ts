/**
 * Bucket settings that are not implemented. Tools read the whole state of a bucket before they change it, so GET returns what S3 returns for
 * an unconfigured bucket, DELETE changes nothing, and PUT accepts only the default. An implemented setting moves to a file of its own.
 */
import type { ControlReply } from '../../engine/requests.ts';
import { parseXml } from '../../xml/reader.ts';
import { buildXml, type XmlContent } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import type { BucketRequest } from '../operation.ts';
import { emptyReply, xmlReply } from '../service.ts';
import { bucketSetting, type SettingHandler } from './setting.ts';

type Document = { readonly root: string; readonly content: XmlContent };

/** The bucket must exist. */
function respond(reply: (request: BucketRequest) => ControlReply): SettingHandler {
  return async (request, { primitives }) => {
    await primitives.headBucket(request.bucket);
    return reply(request);
  };
}

const getDefault = ({ root, content }: Document): SettingHandler => respond(() => xmlReply(root, content));

const putDefault = ({ root, content }: Document, hint = ''): SettingHandler =>
  respond(({ body }) => {
    if (parseXml(body, root).isSameAs(parseXml(Buffer.from(buildXml(root, content)), root))) return emptyReply(200);
    throw new S3Error('NotImplemented', `A ${root} other than the default is not implemented here.${hint}`);
  });

const getNoReplication = respond(() => {
  throw new S3Error('ReplicationConfigurationNotFoundError');
});

/** An empty list of configurations. With an `id`, the same request reads one of them. */
function emptyList<Kind extends string>(subresource: string, kind: Kind, root: string) {
  const handler = respond(({ query }) => {
    if (query.has('id')) throw new S3Error('NoSuchConfiguration');
    return xmlReply(root, { IsTruncated: false });
  });
  const names = { name: `ListBucket${kind}Configurations`, action: `s3:Get${kind}Configuration` } as const;
  return bucketSetting(subresource, { GET: { ...names, parameters: ['id', 'continuation-token'], handler } });
}

const notification: Document = { root: 'NotificationConfiguration', content: {} };
const payment: Document = { root: 'RequestPaymentConfiguration', content: { Payer: 'BucketOwner' } };

export const unsupported = [
  ...bucketSetting('replication', {
    GET: { name: 'GetBucketReplication', action: 's3:GetReplicationConfiguration', handler: getNoReplication },
    DELETE: { name: 'DeleteBucketReplication', action: 's3:PutReplicationConfiguration', handler: respond(() => emptyReply(204)) },
  }),
  ...bucketSetting('accelerate', {
    GET: {
      name: 'GetBucketAccelerateConfiguration',
      action: 's3:GetAccelerateConfiguration',
      handler: getDefault({ root: 'AccelerateConfiguration', content: {} }),
    },
  }),
  ...bucketSetting('abac', {
    GET: {
      name: 'GetBucketAbac',
      action: 's3:GetBucketAbac',
      handler: getDefault({ root: 'AbacStatus', content: { Status: 'Disabled' } }),
    },
  }),
  ...bucketSetting('notification', {
    GET: { name: 'GetBucketNotificationConfiguration', action: 's3:GetBucketNotification', handler: getDefault(notification) },
    PUT: {
      name: 'PutBucketNotificationConfiguration',
      action: 's3:PutBucketNotification',
      handler: putDefault(notification, ' Buckets send no event notifications; list the bucket to find new objects.'),
    },
  }),
  ...bucketSetting('requestPayment', {
    GET: { name: 'GetBucketRequestPayment', action: 's3:GetBucketRequestPayment', handler: getDefault(payment) },
    PUT: { name: 'PutBucketRequestPayment', action: 's3:PutBucketRequestPayment', handler: putDefault(payment) },
  }),
  ...emptyList('analytics', 'Analytics', 'ListBucketAnalyticsConfigurationResult'),
  ...emptyList('intelligent-tiering', 'IntelligentTiering', 'ListBucketIntelligentTieringConfigurationsOutput'),
  ...emptyList('inventory', 'Inventory', 'ListInventoryConfigurationsResult'),
  ...emptyList('metrics', 'Metrics', 'ListMetricsConfigurationsResult'),
];
