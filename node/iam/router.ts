/**
 * Handles IAM and STS requests, which are forms with an action and its parameters. Every authenticated caller may send them;
 * authorization.ts decides what is allowed.
 */
import { monotonicMs } from '../engine/clock.ts';
import type { ControlReply, ControlRequest, RequestHandler } from '../engine/requests.ts';
import { buildDocument, errorField, type XmlContent } from '../xml/writer.ts';
import { aboutLines } from './audit.ts';
import { type IamService, run, toIamError } from './calls.ts';
import { IamError, internalError } from './errors.ts';
import { apis } from './operations.ts';
import type { Form } from './parameters.ts';

/** The result of a request, for metrics and the log. `fault` is an internal error. */
export type Observation = { readonly operation: string; readonly status: number; readonly milliseconds: number; readonly fault?: unknown };

/** Of errors about operations that no API has. */
const UNKNOWN_NAMESPACE = 'http://webservices.amazon.com/AWSFault/2005-15-09';

/** A header that only the data plane can set (`native/http`, forward.rs). */
const SOURCE_USER = 'openlake-source-user';

/** Whether a request is for IAM or STS. No S3 request has this form. */
export function isQuery({ method, bucket, query, headers }: ControlRequest): boolean {
  if (bucket !== undefined) return false;
  if (method === 'GET') return query.has('Action') && query.has('Version');
  return method === 'POST' && /^application\/x-www-form-urlencoded\b/i.test(headers.get('content-type') ?? '');
}

/** If a parameter is repeated, the first value is used. */
export function formOf({ method, query, body }: ControlRequest): Form {
  return method === 'GET' ? query : new Map([...new URLSearchParams(body.toString())].toReversed());
}

export function iamRouter(service: IamService, observe: (observation: Observation, request: ControlRequest) => void): RequestHandler {
  return async (request) => {
    const startMs = monotonicMs();
    const form = formOf(request);
    const api = apis.find(({ version }) => version === form.get('Version'));
    const operation = api?.operations.find(({ name }) => name === form.get('Action'));
    const namespace = operation === undefined ? UNKNOWN_NAMESPACE : (api?.namespace ?? '');
    let fault: unknown;
    let result: XmlContent | undefined;
    let reply: ControlReply;
    try {
      if (operation === undefined) throw unknownOperation(form);
      const sender = { ...request, sourceUser: request.headers.get(SOURCE_USER) };
      result = await run(operation, form, { sender, service });
      reply = documentReply(200, resultDocument(operation.name, namespace, { result, request }), request);
    } catch (error) {
      const known = toIamError(error);
      if (known === undefined) fault = error;
      reply = errorReply(known ?? internalError(), namespace, request);
    }
    const name = operation?.name ?? 'NotImplemented';
    const observation = { operation: name, status: reply.status, milliseconds: monotonicMs() - startMs };
    observe(fault === undefined ? observation : { ...observation, fault }, request);
    // No client sees this header (`native/http`, forward.rs).
    return { ...reply, headers: { ...reply.headers, 'openlake-about': aboutLines(form, result) }, operation: name };
  };
}

function unknownOperation(form: Form): IamError {
  const [action, version] = [form.get('Action') ?? '', form.get('Version') ?? 'NO_VERSION_SPECIFIED'];
  return new IamError('InvalidAction', `Could not find operation ${action} for version ${version}`);
}

function resultDocument(
  name: string,
  namespace: string,
  { result, request }: { readonly result: XmlContent | undefined; readonly request: ControlRequest },
): string {
  return buildDocument(`${name}Response`, {
    '@xmlns': namespace,
    [`${name}Result`]: result,
    ResponseMetadata: { RequestId: request.requestId },
  });
}

function errorReply({ code, message, detail, status }: IamError, namespace: string, request: ControlRequest): ControlReply {
  const texts = {
    Type: status < 500 ? 'Sender' : 'Receiver',
    Code: code,
    Message: message,
    ...(detail === undefined ? {} : { Detail: detail }),
  };
  const elements = Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, errorField(text)]));
  const document = buildDocument('ErrorResponse', { '@xmlns': namespace, Error: elements, RequestId: request.requestId });
  const reply = documentReply(status, document, request);
  return status === 503 ? { ...reply, headers: { ...reply.headers, 'retry-after': '1' } } : reply;
}

/** SDKs look for the id of a request in the header that AWS has for it here. */
function documentReply(status: number, body: string, { requestId }: ControlRequest): ControlReply {
  return { status, headers: { 'content-type': 'text/xml', 'x-amzn-requestid': requestId }, body };
}
