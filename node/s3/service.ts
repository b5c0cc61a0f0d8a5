/** The dependencies of S3 operations, and helpers for their responses. */
import type { RemoteConfig } from '../config/remotes.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { Primitives } from '../engine/primitives.ts';
import type { ControlReply } from '../engine/requests.ts';
import type { IdentityStore } from '../identity/identity-store.ts';
import { buildXml, type XmlValue } from '../xml/writer.ts';
import type { LinkClaims } from './access/link-claims.ts';

/** Where and how the nodes serve clients. */
export type ClusterNetwork = Pick<NodeConfig, 'node' | 'nodes' | 'listen' | 's3_tls' | 'network'> & {
  /** Of the members that are on the storage network, by ID. */
  readonly storageAddresses?: ReadonlyMap<number, string>;
};

/** The engine, and values from the configuration. */
export type S3Service = {
  readonly primitives: Primitives;
  readonly region: string;
  /** Owner of all buckets and objects, as lists show it. */
  readonly owner: { readonly id: string; readonly displayName: string };
  /** The users and roles that policies can name; absent if there is only the root user. */
  readonly identities?: Pick<IdentityStore, 'read' | 'change'>;
  /** Whether objects can be encrypted by a key management service; absent: they can't. */
  readonly hasKeyService?: () => boolean;
  /** As they are declared now; absent for a served folder. */
  readonly remotes?: () => readonly RemoteConfig[];
  /** Absent for a served folder. */
  readonly linkClaims?: LinkClaims;
  /** As it is configured now; absent for a served folder. */
  readonly network?: () => ClusterNetwork;
};

type Headers = Readonly<Record<string, string>>;

/** 200 with a document. */
export function xmlReply(root: string, content: { readonly [name: string]: XmlValue }, headers: Headers = {}): ControlReply {
  return documentReply(buildXml(root, content), headers);
}

/** The same with a document at hand. */
export function documentReply(document: string, headers: Headers = {}): ControlReply {
  return { status: 200, headers: { 'content-type': 'application/xml', ...headers }, body: document };
}

/** No body. */
export function emptyReply(status: number, headers: Headers = {}): ControlReply {
  return { status, headers, body: '' };
}

/** `2026-01-31T12:00:00.000Z`: whole seconds, since clients compare times of lists with the Last-Modified of the object itself. */
export function isoTime(timeMs: number): string {
  return new Date(timeMs - (timeMs % 1000)).toISOString();
}
