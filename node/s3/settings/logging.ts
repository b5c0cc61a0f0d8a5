/**
 * Where a bucket has a log of its requests delivered: S3's document, and the text that is stored. The data plane goes by that text
 * (`native/http/src/logs/bucket_log.rs`).
 */
import { lineOf, textOf } from '../../policy/statement.ts';
import type { XmlElement } from '../../xml/reader.ts';
import type { XmlValue } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';

/** The name under which it is stored. */
export const LOGGING_SETTING = 'logging';
/** With account, region, bucket and date behind it, a name still fits in a key. */
const PREFIX_BYTES = 512;
const FORMAT = 'TargetObjectKeyFormat';

/** Dates in the names of objects, by S3's words for them. */
const DATE_SOURCES = { EventTime: 'event', DeliveryTime: 'delivery' } as const;

export type LogTarget = { readonly bucket: string; readonly prefix: string; readonly names: string | undefined };

/** What a document asks for; undefined: no log. */
export function readLogTarget(status: XmlElement): LogTarget | undefined {
  if (status.all('LoggingEnabled').length === 0) return undefined;
  const enabled = status.only('LoggingEnabled');
  if (enabled.all('TargetGrants').some((grants) => grants.children.length > 0)) {
    throw new S3Error(
      'NotImplemented',
      'TargetGrants are not implemented here. A policy of the target bucket can let others read the log.',
    );
  }
  const bucket = enabled.text('TargetBucket')?.trim() ?? '';
  if (bucket === '') throw new S3Error('MalformedXML', 'LoggingEnabled has no TargetBucket.');
  const prefix = enabled.text('TargetPrefix') ?? '';
  if (Buffer.byteLength(prefix) > PREFIX_BYTES || /\p{Cc}/u.test(prefix)) {
    throw new S3Error('InvalidArgument', `TargetPrefix must have at most ${PREFIX_BYTES} bytes, and no control characters.`, {
      ArgumentName: 'TargetPrefix',
      ArgumentValue: prefix.slice(0, 100),
    });
  }
  return { bucket, prefix, names: enabled.all(FORMAT).map(namesOf)[0] };
}

/** The text to store. `id`: that of the target bucket. */
export function loggingText({ bucket, prefix, names }: LogTarget, id: string): string {
  return [lineOf('bucket', bucket), lineOf('id', id), lineOf('prefix', prefix), names === undefined ? '' : lineOf('names', names)].join('');
}

function namesOf(format: XmlElement): string {
  if (format.children.length > 1) throw new S3Error('MalformedXML', `${FORMAT} has both SimplePrefix and PartitionedPrefix, expected one.`);
  if (format.all('PartitionedPrefix').length === 0) return 'simple';
  const source = format.only('PartitionedPrefix').text('PartitionDateSource')?.trim() ?? 'DeliveryTime';
  if (!Object.hasOwn(DATE_SOURCES, source)) {
    throw new S3Error('MalformedXML', `PartitionDateSource is ${JSON.stringify(source)}, expected EventTime or DeliveryTime.`);
  }
  return DATE_SOURCES[source as keyof typeof DATE_SOURCES];
}

/** S3's document for a text. */
export function loggingContent(text: string): { readonly [name: string]: XmlValue } {
  const names = textOf('names', text);
  const source = Object.entries(DATE_SOURCES).find(([, word]) => word === names)?.[0];
  const format = source === undefined ? { SimplePrefix: '' } : { PartitionedPrefix: { PartitionDateSource: source } };
  return {
    LoggingEnabled: {
      TargetBucket: textOf('bucket', text) ?? '',
      TargetPrefix: textOf('prefix', text) ?? '',
      ...(names === undefined ? {} : { [FORMAT]: format }),
    },
  };
}
