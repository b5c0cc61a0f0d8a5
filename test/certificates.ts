/** A certificate authority (CA) for tests, made with the `openssl` command. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const SETTINGS = `[ca]
default_ca = CA_default
[CA_default]
database = index.txt
new_certs_dir = .
rand_serial = yes
certificate = ca.pem
private_key = ca.key
default_md = default
copy_extensions = copy
unique_subject = no
policy = anything
x509_extensions = leaf
[anything]
commonName = optional
[leaf]
basicConstraints = CA:FALSE
`;
const USUAL = { from: '20200101000000Z', until: '20990101000000Z' } as const;
/** Ended long ago. */
export const EXPIRED = { from: '20200101000000Z', until: '20210101000000Z' } as const;
/** A key that browsers accept, unlike Ed25519. */
export const P256 = ['-algorithm', 'EC', '-pkeyopt', 'ec_paramgen_curve:P-256'] as const;

export type CertificateFiles = { readonly certificate_file: string; readonly key_file: string; readonly ca_file: string };

export type CertificateWish = {
  /** As openssl names them: `IP:127.0.0.1`, `DNS:a.example`. */
  readonly names: string;
  readonly validity?: { readonly from: string; readonly until: string };
  /** A line of openssl's settings, such as `extendedKeyUsage=clientAuth`. */
  readonly extension?: string;
  /** An algorithm of `openssl genpkey`; Ed25519 if absent. */
  readonly key?: readonly string[];
};

export class CertificateAuthority {
  readonly file: string;
  readonly #folder: string;
  #count = 0;

  /** Creates a CA whose files are in a folder of its own below `parent`. */
  constructor(parent: string, name: string) {
    this.#folder = path.join(parent, name);
    this.file = path.join(this.#folder, 'ca.pem');
    mkdirSync(this.#folder, { recursive: true });
    writeFileSync(path.join(this.#folder, 'settings'), SETTINGS);
    writeFileSync(path.join(this.#folder, 'index.txt'), '');
    this.#openssl('genpkey', '-algorithm', 'ed25519', '-out', 'ca.key');
    const subject = ['-subj', `/CN=${name}`, '-addext', 'basicConstraints=critical,CA:TRUE'];
    // Python 3.13 and newer refuse a CA without it.
    const usage = ['-addext', 'keyUsage=critical,keyCertSign,cRLSign'];
    this.#openssl('req', '-x509', '-new', '-key', 'ca.key', '-days', '3650', ...subject, ...usage, '-out', 'ca.pem');
  }

  /** The CA certificate. */
  get pem(): string {
    return readFileSync(this.file, 'utf8');
  }

  /** Makes a key and a certificate for it, as texts. */
  issue(wish: CertificateWish): { readonly certificate: string; readonly key: string } {
    this.#count += 1;
    const name = `leaf-${this.#count}`;
    const { from, until } = wish.validity ?? USUAL;
    this.#openssl('genpkey', ...(wish.key ?? ['-algorithm', 'ed25519']), '-out', `${name}.key`);
    const extensions = ['-addext', `subjectAltName=${wish.names}`, ...(wish.extension === undefined ? [] : ['-addext', wish.extension])];
    this.#openssl('req', '-new', '-key', `${name}.key`, '-subj', `/CN=${name}`, ...extensions, '-out', `${name}.request`);
    const period = ['-startdate', from, '-enddate', until];
    this.#openssl('ca', '-batch', '-notext', '-config', 'settings', ...period, '-in', `${name}.request`, '-out', `${name}.pem`);
    const read = (ending: string): string => readFileSync(path.join(this.#folder, `${name}.${ending}`), 'utf8');
    return { certificate: read('pem'), key: read('key') };
  }

  #openssl(...words: readonly string[]): void {
    execFileSync('openssl', words, { cwd: this.#folder, stdio: 'pipe' });
  }
}

/** Puts a node's certificate, key and CAs into files of a folder, replacing each as a whole. */
export function placeCertificate(
  folder: string,
  parts: { readonly certificate: string; readonly key: string; readonly ca: string },
): CertificateFiles {
  mkdirSync(folder, { recursive: true });
  const place = (name: string, text: string): string => {
    const file = path.join(folder, name);
    writeFileSync(`${file}.new`, text, { mode: 0o600 });
    renameSync(`${file}.new`, file);
    return file;
  };
  return {
    certificate_file: place('tls.crt', parts.certificate),
    key_file: place('tls.key', parts.key),
    ca_file: place('ca.crt', parts.ca),
  };
}
