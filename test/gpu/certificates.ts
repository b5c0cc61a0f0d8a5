/** One CA and one certificate for all servers of a run. They need no `openssl`, which a GPU machine may lack. */
import { address, basicConstraints, der, dnsName, extension, makeCertificate, makeKey, names, pemOf } from '../certificate-builder.ts';

export const PEER_NAME = 'gpu-peer';

export type Certificates = { readonly certificate: string; readonly key: string; readonly ca: string };

/** Python 3.13 and newer require these three extensions. */
const KEY_ID = Buffer.from('gpu-ca');
const CA_KEY_ID = extension('2.5.29.14', der(0x04, KEY_ID));
const ISSUER_KEY_ID = extension('2.5.29.35', der(0x30, der(0x80, KEY_ID)));
const SIGNS_CERTIFICATES = extension('2.5.29.15', der(0x03, Buffer.from([0x02, 0x04])), { critical: true });

export function makeCertificates(): Certificates {
  const [signer, key] = [makeKey('P-256'), makeKey('P-256')];
  // Local clusters have addresses in 127.0.0.0/24.
  const hosts = names(dnsName(PEER_NAME), ...Array.from({ length: 254 }, (_, index) => address(`127.0.0.${index + 1}`)));
  const signed = { issuer: 'ca', signer };
  const ofCa = [basicConstraints(true), SIGNS_CERTIFICATES, CA_KEY_ID];
  return {
    certificate: pemOf(makeCertificate({ ...signed, subject: 'server', key, extensions: [basicConstraints(false), hosts, ISSUER_KEY_ID] })),
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    ca: pemOf(makeCertificate({ ...signed, subject: 'ca', key: signer, extensions: ofCa })),
  };
}
