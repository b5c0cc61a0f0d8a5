/** What a node knows of the load of its users and buckets, for its report and its metrics. Pure. */
import { OTHERS } from '../../admin/bucket-samples.ts';
import { sample } from '../../admin/samples.ts';
import type { NodeConfig } from '../../config/schema.ts';
import type { RawLoad } from '../../engine/addon.ts';
import type { Sample } from '../../metrics/definitions.ts';
import { principalLabel, principalOf } from '../../text/load-summary.ts';
import type { LoadReport } from '../report.ts';
import type { Counts } from './counts.ts';
import { selectLoads } from './select.ts';
import { LoadSeries } from './series.ts';
import { LoadWindow } from './window.ts';

type Settings = Pick<NodeConfig, 's3'> & { readonly node: { readonly id: number } };

export class NodeLoad {
  readonly #config: () => Settings;
  readonly #window = new LoadWindow();
  readonly #users = new LoadSeries();
  readonly #buckets = new LoadSeries();
  /** Until the next sample. Every node that has a viewer asks for it. */
  #report: LoadReport | undefined;

  constructor(config: () => Settings) {
    this.#config = config;
  }

  /** `loads` are those since the last call. `nowMs` is of a monotonic clock. */
  add(loads: readonly RawLoad[], nowMs: number): void {
    this.#window.add(loads, nowMs);
    this.#report = undefined;
    if (this.#namesUsers()) this.#users.choose(this.#window.totals('user'));
    else this.#users.dropNames();
    this.#buckets.choose(this.#window.totals('bucket'));
    this.#users.count(loads.filter(({ kind }) => kind === 'user'));
    this.#buckets.count(loads.filter(({ kind }) => kind === 'bucket'));
  }

  report(): LoadReport {
    const { id } = this.#config().node;
    this.#report ??= {
      seconds: Number(this.#window.seconds.toFixed(2)),
      users: selectLoads(this.#window.totals('user'), id),
      buckets: selectLoads(this.#window.totals('bucket'), id),
    };
    return this.#report;
  }

  samples(): Sample[] {
    const users = this.#namesUsers() ? this.#users.named : [];
    return [
      ...users.flatMap(([who, total]) => samplesOf('user', principalLabel(principalOf(who)), total)),
      ...samplesOf('user', OTHERS, this.#users.others),
      ...this.#buckets.named.flatMap(([name, total]) => samplesOf('bucket', name, total)),
      ...samplesOf('bucket', OTHERS, this.#buckets.others),
    ];
  }

  #namesUsers(): boolean {
    return this.#config().s3?.user_metrics === true;
  }
}

function samplesOf(kind: RawLoad['kind'], name: string, { requests, readBytes, writeBytes, refusals }: Counts): Sample[] {
  return [
    sample(`${kind}Requests`, { [kind]: name }, requests),
    sample(`${kind}Transfer`, { [kind]: name, direction: 'read' }, readBytes),
    sample(`${kind}Transfer`, { [kind]: name, direction: 'write' }, writeBytes),
    sample(`${kind}Refusals`, { [kind]: name }, refusals),
  ];
}
