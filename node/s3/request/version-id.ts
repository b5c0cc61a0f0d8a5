/** Version IDs in requests and responses. */
import type { ObjectHead } from '../../engine/primitives.ts';
import type { ControlRequest } from '../../engine/requests.ts';
import { invalidArgument } from '../errors.ts';

/** The query parameter that names it. */
export const VERSION_PARAMETER = 'versionId';

/** The id in a request; undefined: it is about the newest version. Throws InvalidArgument. */
export function versionOf({ query }: ControlRequest): string | undefined {
  const version = query.get(VERSION_PARAMETER);
  return version === undefined ? undefined : checkVersion(version);
}

/**
 * Throws InvalidArgument for a malformed ID. IDs of other stores are well-formed, and match no version (native/http,
 * request/version_id.rs).
 */
export function checkVersion(version: string, parameter = VERSION_PARAMETER): string {
  if (version === '') throw invalidArgument(parameter, version, 'Version id cannot be the empty string');
  if (!/^(null|[\w.-]{24,64})$/.test(version)) throw invalidArgument(parameter, version, 'Invalid version id specified');
  return version;
}

/** The header that names the version which a reply is about. */
export function versionHeader({ version }: Pick<ObjectHead, 'version'>): Readonly<Record<string, string>> {
  return version === undefined ? {} : { 'x-amz-version-id': version };
}
