/** Evaluates policies with the data plane's evaluator, so that a permission gets the same decision in both planes. */
import type { AccessTerms, Decision, Permission } from './addon.ts';
import { loadAddon } from './addon.ts';

/** One decision for each permission. */
export function evaluate(terms: AccessTerms, permissions: readonly Permission[]): readonly Decision[] {
  return loadAddon().evaluate(terms, permissions);
}

/** Whether all of these permissions are allowed. */
export function isAllowed(terms: AccessTerms, ...permissions: readonly Permission[]): boolean {
  return evaluate(terms, permissions).every(({ outcome }) => outcome === 'allow');
}
