/**
 * The error body that the data plane fills in for hot operations: the same document as for control operations, with
 * places for its values. The data plane escapes them.
 */
import { buildErrorXml } from '../xml/writer.ts';

/** Holds {code}, {message}, {resource} and {request_id}; and {elements}, for what S3 adds to some codes. */
export const ERROR_TEMPLATE: string = buildErrorXml({
  code: '{code}',
  message: '{message}',
  resource: '{resource}',
  requestId: '{request_id}',
}).replace('<Resource>', '{elements}<Resource>');
