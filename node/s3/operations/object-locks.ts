/** Retention and legal hold of an object version. The data plane decides which changes are allowed. */
import type { ObjectHead, ObjectPlace, Retention } from '../../engine/primitives.ts';
import type { ControlRequest } from '../../engine/requests.ts';
import { S3Error } from '../errors.ts';
import type { ObjectRequest, Operation } from '../operation.ts';
import { VERSION_PARAMETER, versionOf } from '../request/version-id.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { emptyReply, type S3Service, xmlReply } from '../service.ts';
import { bypassesGovernance, LOCK_SETTING, readMode } from '../settings/object-lock.ts';

const RETENTION = xmlDocument('Retention', texts('Mode', 'RetainUntilDate'));
const LEGAL_HOLD = xmlDocument('LegalHold', texts('Status'));
const parameters = [VERSION_PARAMETER] as const;
const retentionSelector = { name: 'retention', value: '' } as const;
const holdSelector = { name: 'legal-hold', value: '' } as const;

/** The headers of a version that can have a lock. */
async function readLock(request: ObjectRequest, { primitives }: S3Service): Promise<ObjectHead['metadata']> {
  const { bucket, key, version } = placeOf(request);
  const head = await primitives.headObject(bucket, key, version);
  await mustBeLockable(request, primitives);
  return head.metadata;
}

async function mustBeLockable({ bucket }: ObjectRequest, primitives: S3Service['primitives']): Promise<void> {
  const settings = await primitives.readBucketSettings(bucket, LOCK_SETTING);
  if (settings === undefined) throw new S3Error('InvalidRequest', 'Bucket is missing Object Lock Configuration');
}

/** Some clients always send an id, and leave it empty for the newest version. */
function placeOf(request: ObjectRequest): ObjectPlace {
  const version = request.query.get(VERSION_PARAMETER) === '' ? undefined : versionOf(request);
  return { bucket: request.bucket, key: request.key, version };
}

/** Undefined: an empty document, which removes the retention. */
function readRetention({ body }: ControlRequest): Retention | undefined {
  const document = RETENTION.parse(body);
  if (document.children.length === 0) return undefined;
  const mode = readMode(document);
  return { mode, until: document.only('RetainUntilDate').ownText().trim() };
}

function readLegalHold({ body }: ControlRequest): 'ON' | 'OFF' {
  const status = LEGAL_HOLD.parse(body).text('Status')?.trim();
  if (status === 'ON' || status === 'OFF') return status;
  throw new S3Error('MalformedXML', `Status is ${JSON.stringify(status ?? '')}, expected ON or OFF.`);
}

export const objectLocks = [
  {
    name: 'GetObjectRetention',
    method: 'GET',
    target: 'object',
    selector: retentionSelector,
    parameters,
    handler: async (request, service) => {
      const lock = await readLock(request, service);
      const Mode = lock.get('x-amz-object-lock-mode');
      if (Mode === undefined) throw new S3Error('NoSuchObjectLockConfiguration');
      return xmlReply('Retention', { Mode, RetainUntilDate: lock.get('x-amz-object-lock-retain-until-date') });
    },
  },
  {
    name: 'PutObjectRetention',
    method: 'PUT',
    target: 'object',
    selector: retentionSelector,
    parameters,
    bodyContext: (request) => {
      const retention = readRetention(request);
      return retention === undefined ? [] : ['s3:object-lock-mode', retention.mode, 's3:object-lock-retain-until-date', retention.until];
    },
    handler: async (request, { primitives }) => {
      const retention = readRetention(request);
      await mustBeLockable(request, primitives);
      await primitives.changeRetention(placeOf(request), { retention, bypassesGovernance: bypassesGovernance(request.headers) });
      return emptyReply(200);
    },
  },
  {
    name: 'GetObjectLegalHold',
    method: 'GET',
    target: 'object',
    selector: holdSelector,
    parameters,
    handler: async (request, service) => {
      const Status = (await readLock(request, service)).get('x-amz-object-lock-legal-hold');
      if (Status === undefined) throw new S3Error('NoSuchObjectLockConfiguration');
      return xmlReply('LegalHold', { Status });
    },
  },
  {
    name: 'PutObjectLegalHold',
    method: 'PUT',
    target: 'object',
    selector: holdSelector,
    parameters,
    bodyContext: (request) => ['s3:object-lock-legal-hold', readLegalHold(request)],
    handler: async (request, { primitives }) => {
      const status = readLegalHold(request);
      await mustBeLockable(request, primitives);
      await primitives.changeLegalHold(placeOf(request), status === 'ON');
      return emptyReply(200);
    },
  },
] as const satisfies readonly Operation[];
