/** The validity periods of the certificates that this node presents. */
import type { NodeState } from '../admin/node-state.ts';
import { readPeerTls } from '../config/peer-tls.ts';
import { firstCertificate } from '../tls/peer-certificates.ts';
import type { Validity } from './report.ts';

type State = Pick<NodeState, 'config' | 's3Tls' | 'samples'>;
type Metric = 'peerCertificateEnd' | 's3CertificateEnd';

/** The node's metrics have the expiry of each applied certificate. Its start is read once for each renewal. */
export class Certificates {
  readonly #state: State;
  readonly #known = new Map<Metric, Validity>();

  constructor(state: State) {
    this.#state = state;
  }

  validities(nowMs: number): Validity[] {
    return this.#state.samples().flatMap(({ metric, value }) => {
      if (metric !== 'peerCertificateEnd' && metric !== 's3CertificateEnd') return [];
      const untilMs = 1000 * value;
      const known = this.#known.get(metric);
      // If the file no longer has the applied certificate, the remaining time stands in for its lifetime.
      const validity = known?.untilMs === untilMs ? known : { fromMs: startOf(this.#chain(metric), untilMs) ?? nowMs, untilMs };
      this.#known.set(metric, validity);
      return [validity];
    });
  }

  #chain(metric: Metric): string | undefined {
    if (metric === 's3CertificateEnd') return this.#state.s3Tls()?.certificate;
    const read = readPeerTls(this.#state.config());
    return read.kind === 'ok' ? read.tls?.certificate : undefined;
  }
}

function startOf(chain: string | undefined, untilMs: number): number | undefined {
  const leaf = chain === undefined ? undefined : firstCertificate(chain);
  return leaf?.validToDate.getTime() === untilMs ? leaf.validFromDate.getTime() : undefined;
}
