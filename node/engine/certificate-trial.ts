/** Has the data plane validate certificates before they are applied. Needs no running engine. */

import type { PeerTls } from '../config/peer-tls.ts';
import type { S3Tls } from '../config/s3-tls.ts';
import { messageOf } from '../text/message-of.ts';
import { loadAddon, type NativeModule } from './addon.ts';

/** Why a node at this address could not connect to others with these certificates; undefined when it could. */
export function whyNoLinks(peerTls: PeerTls, at: { readonly node: number; readonly address: string }): string | undefined {
  return refusalOf((dataPlane) => dataPlane.tryPeerTls(peerTls, at.node, at.address));
}

/** Why S3 could not be served with this certificate; undefined when it could. */
export function whyNoClients(s3Tls: S3Tls): string | undefined {
  return refusalOf((dataPlane) => dataPlane.tryS3Tls(s3Tls));
}

function refusalOf(attempt: (dataPlane: NativeModule) => void): string | undefined {
  let dataPlane: NativeModule;
  try {
    dataPlane = loadAddon();
  } catch {
    // The certificates are not at fault, and the start fails with its own message.
    return undefined;
  }
  try {
    attempt(dataPlane);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}
