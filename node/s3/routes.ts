/**
 * Matches a control request to an operation, exactly by method, target and query. Pure.
 *
 * A request with a query parameter that an operation does not know is another operation, since in S3 a parameter often names one:
 * `DELETE /bucket?lifecycle` must never delete the bucket. GET and HEAD requests arrive without the parameters that they ignore
 * (`native/http/src/request/parameters.rs`).
 */
import type { ControlRequest } from '../engine/requests.ts';
import type { Operation } from './operation.ts';
import { type OperationName, operations } from './operations.ts';

/** The operation, or undefined where there is none. */
export function findOperation(request: Pick<ControlRequest, 'method' | 'isForm' | 'bucket' | 'key' | 'query'>): OperationName | undefined {
  const addressed = request.key !== undefined ? 'object' : request.bucket !== undefined ? 'bucket' : 'service';
  const target = request.isForm ? 'form' : addressed;
  const names = [...request.query.keys()].filter((name) => !isIgnored(name));
  return operations.find(
    (operation) => operation.method === request.method && operation.target === target && matches(operation, names, request.query),
  )?.name;
}

function matches({ selector, parameters }: Operation, names: readonly string[], query: ReadonlyMap<string, string>): boolean {
  if (selector !== undefined) {
    const value = query.get(selector.name);
    if (value === undefined || (selector.value !== undefined && value !== selector.value)) return false;
  }
  return names.every((name) => name === selector?.name || parameters.includes(name));
}

/**
 * Parameters that never name an operation: S3 ignores all that begin with `x-`, which people add for their logs and SDKs for the name of the
 * operation.
 */
export function isIgnored(name: string): boolean {
  return /^x-/i.test(name);
}
