/** The result of `openlake remote verify`: adds up its steps, and words the differences and their remedies. */

import { type Difference, isInformational } from '../client/link-documents.ts';
import type { LinkedBucket, LinkOperation, LinkProgress } from '../client/link-requests.ts';
import { count } from '../text/count.ts';
import { printable, shellQuote } from '../text/escape.ts';
import { amount } from './remote-report.ts';

const KIND_WIDTH = 'Unreadable'.length;

/** One line, whatever the key contains. */
export function describeDifference({ kind, key, reason, repaired }: Difference): string {
  const line = `${kind.padEnd(KIND_WIDTH)}  ${key}${reason === '' ? '' : `: ${reason}`}${repaired ? ' (repaired)' : ''}`;
  return printable(line).replaceAll('\n', '\\n');
}

export class Verification {
  readonly #operation: LinkOperation;
  readonly #differences: Difference[] | undefined;
  readonly #counts = { objects: 0, bytes: 0, repaired: 0, remaining: 0, informational: 0 };
  readonly #remainingKinds = new Set<string>();

  constructor(operation: LinkOperation, { keepsDifferences }: { readonly keepsDifferences: boolean }) {
    this.#operation = operation;
    this.#differences = keepsDifferences ? [] : undefined;
  }

  add({ objects, bytes, differences }: LinkProgress): void {
    const counts = this.#counts;
    // The flush of a repair counts nothing.
    counts.objects = Math.max(counts.objects, objects);
    counts.bytes = Math.max(counts.bytes, bytes);
    this.#differences?.push(...differences);
    for (const difference of differences) {
      const outcome = difference.repaired ? 'repaired' : isInformational(difference) ? 'informational' : 'remaining';
      counts[outcome] += 1;
      if (outcome === 'remaining') this.#remainingKinds.add(difference.kind);
    }
  }

  /** `linked`: undefined if the link could not be read. */
  document(linked: LinkedBucket | undefined): object {
    const pendingObjects = linked?.status.pendingObjects ?? null;
    return { name: this.#operation.bucket, operation: 'verify', ...this.#counts, pendingObjects, differences: this.#differences };
  }

  summary(linked: LinkedBucket | undefined): string {
    const { objects, bytes, repaired, remaining, informational } = this.#counts;
    const findings = [
      ...(repaired + remaining === 0 ? ['no differences'] : [count(repaired + remaining, 'difference')]),
      ...(repaired === 0 ? [] : [`${repaired.toLocaleString('en-US')} repaired`]),
      ...(informational === 0 ? [] : [`${count(informational, 'object')} archived or only at the remote`]),
    ];
    const pending = linked?.status.pendingObjects ?? 0;
    const skipped = pending === 0 ? '' : ` Not compared: ${count(pending, 'pending object')} of the bucket.`;
    return printable(`Compared ${this.#place()}: ${amount(objects, bytes)}; ${findings.join(', ')}.${skipped}`);
  }

  /** Undefined if no difference remains. */
  failure(linked: LinkedBucket | undefined): string | undefined {
    const { remaining } = this.#counts;
    if (remaining === 0) return undefined;
    const kinds = this.#remainingKinds;
    const remedies = [
      ...(kinds.has('Missing') || kinds.has('Different') ? [this.#remedyForLoss(linked?.link)] : []),
      ...(kinds.has('Unlisted')
        ? ['A restore would miss the unlisted keys: delete or rename the object that has the name of their folder, on both sides.']
        : []),
      ...(kinds.has('Unreadable') ? ['Make the unreadable objects readable at the remote, or write them again.'] : []),
    ];
    return [`${count(remaining, 'difference')} ${remaining === 1 ? 'remains' : 'remain'}.`, ...remedies].join(' ');
  }

  #remedyForLoss(link: LinkedBucket['link'] | undefined): string {
    const { mode, remoteExpirations = [] } = link ?? {};
    const place = shellQuote(this.#place());
    const { repairs = false, downloads = false, isForced = false } = this.#operation;
    const repair = `openlake remote verify ${place} --repair${downloads ? ' --download' : ''}`;
    const canUpload = mode !== 'ReadOnly';
    const remedies = [
      repairs && 'The listed reasons say why. If objects have no local data, restore them at the remote, or delete them.',
      canUpload && !repairs && `To upload the guarded objects again, run: ${repair}.`,
      canUpload &&
        repairs &&
        !isForced &&
        this.#remainingKinds.has('Different') &&
        `To replace guarded objects that another writer has changed, run: ${repair} --force.`,
      mode !== 'Backup' &&
        `To delete or replace them here as at the remote, run: openlake remote sync ${place} (with --force if that is held).`,
      !repairs &&
        this.#remainingKinds.has('Missing') &&
        remoteExpirations.length === 0 &&
        'If the remote expires objects on purpose, link with --remote-expiration.',
    ];
    return remedies.filter((remedy) => typeof remedy === 'string').join(' ');
  }

  #place(): string {
    const { bucket, prefix = '' } = this.#operation;
    return prefix === '' ? bucket : `${bucket}/${prefix}`;
  }
}
