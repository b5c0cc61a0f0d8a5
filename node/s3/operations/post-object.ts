/**
 * PostObject: an upload from an HTML form. The data plane (native/http, operations/post_object.rs) verifies the signature, and has the POST
 * policy evaluated here before it reads the file. No client can send this method.
 *
 * The client gets the reply once the file is stored, with its ETag in place of `{etag}`. Two headers are for the data plane:
 * `content-length-range` with the allowed sizes, and `x-amz-tagging`.
 */
import { wallMs } from '../../engine/clock.ts';
import type { ControlReply } from '../../engine/requests.ts';
import { buildPostResponse } from '../../xml/writer.ts';
import { evaluatePostPolicy, readPolicy } from '../access/post-policy.ts';
import { readTagSet, TAGGING } from '../objects/tag-set.ts';
import { locationOf } from '../objects/url.ts';
import type { ObjectRequest, Operation } from '../operation.ts';
import { emptyReply } from '../service.ts';

const FIELD = 'field-';

export const postObject = {
  name: 'PostObject',
  method: 'POST',
  target: 'form',
  parameters: [],
  handler: async (request) => {
    const sent = [...request.headers].filter(([name]) => name.startsWith(FIELD));
    const fields = new Map(sent.map(([name, value]) => [name.slice(FIELD.length), value]));
    const sizes = allowedSizes(request, fields);
    const reply = replyTo(request, fields);
    const tags = readTags(fields.get('tagging'));
    const headers = { ...reply.headers, ...sizes, ...(tags === '' ? {} : { 'x-amz-tagging': tags }) };
    return { ...reply, headers };
  },
} as const satisfies Operation;

/** Checks the form against its policy, which only an anonymous form may omit. */
function allowedSizes({ bucket, accessKey }: ObjectRequest, fields: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  if (accessKey === '' && !fields.has('policy')) return {};
  const { least, most } = evaluatePostPolicy(readPolicy(fields.get('policy') ?? ''), { bucket, fields, nowMs: wallMs() });
  return { 'content-length-range': `${least}-${most}` };
}

/** Tags as the header of PutObject has them. */
function readTags(document: string | undefined): string {
  if (document === undefined || document === '') return '';
  const tags = readTagSet(TAGGING.parse(Buffer.from(document)), 'object');
  return new URLSearchParams(tags.map(({ key, value }): [string, string] => [key, value])).toString();
}

function replyTo(request: ObjectRequest, fields: ReadonlyMap<string, string>): ControlReply {
  const { bucket, key } = request;
  const redirect = redirectOf(fields.get('success_action_redirect') ?? fields.get('redirect') ?? '', { bucket, key });
  if (redirect !== undefined) return emptyReply(303, { location: redirect });
  const location = locationOf(request);
  switch (fields.get('success_action_status')) {
    case '200':
      return emptyReply(200, { location });
    case '201': {
      const headers = { location, 'content-type': 'application/xml' };
      return { status: 201, headers, body: buildPostResponse({ location, bucket, key }) };
    }
    default:
      return emptyReply(204, { location });
  }
}

/** Where the browser goes, with what was stored in the query. Undefined if the text is no URL: S3 ignores it then. */
function redirectOf(text: string, stored: { readonly bucket: string; readonly key: string }): string | undefined {
  if (!/^https?:/i.test(text) || !URL.canParse(text)) return undefined;
  const url = new URL(text);
  const { hash } = url;
  url.hash = '';
  const page = url.href.replaceAll('{', '%7B');
  const query = new URLSearchParams(stored).toString();
  return `${page}${page.includes('?') ? '&' : '?'}${query}&etag=%22{etag}%22${hash.replaceAll('{', '%7B')}`;
}
