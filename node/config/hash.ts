/**
 * The hash of a configuration, by which the operator recognizes which one a node has applied.
 *
 * The rendered text is canonical (render.ts), so equal content has an equal hash. The hash does not reveal secrets.
 */
import { createHash } from 'node:crypto';
import { renderNodeConfig } from './render.ts';
import type { NodeConfig } from './schema.ts';

/** SHA-256 in hex of the configuration's canonical text. */
export function configHash(config: NodeConfig): string {
  return createHash('sha256').update(renderNodeConfig(config)).digest('hex');
}
