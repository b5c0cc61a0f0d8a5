/**
 * Settings that no bucket has here yet. Each is read as S3 answers for a bucket where nobody made it, since tools read the state of a bucket
 * before they touch it; removed, which changes nothing; and replaced only by what it says anyway. A setting that gets built leaves this table
 * for a file of its own.
 */
import type { ControlReply } from '../../engine/requests.ts';
import { parseXml } from '../../xml/reader.ts';
import { buildXml, type XmlValue } from '../../xml/writer.ts';
import { S3Error, type S3ErrorCode } from '../errors.ts';
import type { BucketRequest, Operation } from '../operation.ts';
import { emptyReply, xmlReply } from '../service.ts';

type Answer = (request: BucketRequest) => ControlReply;
type Document = { readonly root: string; readonly content: { readonly [name: string]: XmlValue } };

/** An operation on the setting that the query parameter `selector` names. The bucket must exist. */
function setting<Name extends string>([method, selector]: readonly [Operation['method'], string], name: Name, answer: Answer) {
  return {
    name,
    method,
    target: 'bucket',
    selector: { name: selector, value: '' },
    parameters: [],
    handler: async (request, { primitives }) => {
      await primitives.headBucket(request.bucket);
      return answer(request);
    },
  } as const satisfies Operation;
}

const fails =
  (code: S3ErrorCode): Answer =>
  () => {
    throw new S3Error(code);
  };
const nothingToRemove: Answer = () => emptyReply(204);
const says =
  ({ root, content }: Document): Answer =>
  () =>
    xmlReply(root, content);

/** Replaces a setting by itself. `why` tells what others would need. */
const accepts =
  ({ root, content }: Document, why = ''): Answer =>
  ({ body }) => {
    const current = parseXml(Buffer.from(buildXml(root, content)), root);
    if (parseXml(body, root).isSameAs(current)) return emptyReply(200);
    throw new S3Error('NotImplemented', `A ${root} other than the one that can be read is not implemented here.${why}`);
  };

const notification: Document = { root: 'NotificationConfiguration', content: {} };
const payment: Document = { root: 'RequestPaymentConfiguration', content: { Payer: 'BucketOwner' } };

export const bucketSettings = [
  setting(['GET', 'replication'], 'GetBucketReplication', fails('ReplicationConfigurationNotFoundError')),
  setting(['DELETE', 'replication'], 'DeleteBucketReplication', nothingToRemove),
  setting(['GET', 'accelerate'], 'GetBucketAccelerateConfiguration', says({ root: 'AccelerateConfiguration', content: {} })),
  setting(['GET', 'abac'], 'GetBucketAbac', says({ root: 'AbacStatus', content: { Status: 'Disabled' } })),
  setting(['GET', 'notification'], 'GetBucketNotificationConfiguration', says(notification)),
  setting(
    ['PUT', 'notification'],
    'PutBucketNotificationConfiguration',
    accepts(notification, ' Buckets send no notifications; a list shows new objects.'),
  ),
  setting(['GET', 'requestPayment'], 'GetBucketRequestPayment', says(payment)),
  setting(['PUT', 'requestPayment'], 'PutBucketRequestPayment', accepts(payment)),
] as const;
