/** Lets DeleteAccessKey, and UpdateAccessKey to Inactive, succeed while an erasure set is down. */
import { EngineError } from '../engine/errors.ts';
import type { Revocations } from '../identity/revocations.ts';
import { IamError } from './errors.ts';
import type { Operation, Outcome } from './operation.ts';
import type { Form } from './parameters.ts';

type Call = {
  readonly revocations: Revocations;
  /** Makes the change in the ordinary way. */
  readonly change: () => Promise<Outcome>;
  /** Runs the operation on the identities that the call has read, and stores nothing. */
  readonly dryRun: () => Outcome;
};

/** Makes the change of any operation, whose caller is authorized. */
export async function changeOrRevoke({ name }: Operation, form: Form, { revocations, change, dryRun }: Call): Promise<Outcome> {
  const accessKey = form.get('AccessKeyId') ?? '';
  const status = name === 'UpdateAccessKey' ? form.get('Status') : undefined;
  const isDeletion = name === 'DeleteAccessKey';
  if (status === 'Active' && outcomeOf(dryRun) !== undefined) await revocations.completeFor(accessKey);
  try {
    return await change();
  } catch (error) {
    // An intent cannot carry an expiration.
    const isRevocation = isDeletion || (status === 'Inactive' && !form.has('Expiration'));
    const isOutage = error instanceof EngineError && error.code === 'ServiceUnavailable';
    if (!isRevocation || !isOutage) throw error;
    // The dry run checks that the key belongs to the user for whom the caller is authorized.
    const outcome = outcomeOf(dryRun);
    // The retry of an interrupted deletion gets NoSuchEntity, but only once the key is refused.
    if (outcome === undefined && (await revocations.enforceDeletion(accessKey))) return dryRun();
    if (outcome === undefined || !(await revocations.revoke(accessKey, { isDeletion }))) throw error;
    return outcome;
  }
}

/** Undefined if the operation refuses. */
function outcomeOf(dryRun: () => Outcome): Outcome | undefined {
  try {
    return dryRun();
  } catch (error) {
    if (error instanceof IamError) return undefined;
    throw error;
  }
}
