/** Restricts the desired settings of a bucket to what the cluster allows its namespace. */

import type { StorageClient } from '../storage-client.ts';
import { type AppliedSettings, readIfAllowed, readSetting } from './apply-settings.ts';
import { COMPLIANCE_DENIED, isNewComplianceLock, withComplianceRule } from './compliance-lock.ts';
import { type CompleteSpec, type WantedSetting, wantedSettings } from './wanted-settings.ts';

export type RestrictedSettings = {
  readonly wanted: readonly WantedSetting[];
  readonly denied: AppliedSettings['refused'];
  /** The bucket's present policy, if it has to get or lose the rule on COMPLIANCE mode, whether or not the resource names a policy. */
  readonly repair: readonly WantedSetting[];
};

export async function restrictSettings(
  storage: StorageClient,
  { name, spec }: { readonly name: string; readonly spec: CompleteSpec },
  isDenied: boolean,
): Promise<RestrictedSettings> {
  const wanted: WantedSetting[] = [];
  const denied: { field: string; message: string }[] = [];
  for (const setting of wantedSettings(spec)) {
    const { field, parameter } = setting;
    const document = field === 'policy' ? withComplianceRule(setting.document, { bucket: name, isDenied }) : setting.document;
    if (document === undefined) denied.push({ field, message: 'expected a JSON object' });
    else if (
      field === 'objectLock' &&
      isDenied &&
      isNewComplianceLock(spec.objectLock, (await readIfAllowed(storage, name, parameter)) ?? '')
    )
      denied.push({ field, message: COMPLIANCE_DENIED });
    else wanted.push({ ...setting, document });
  }
  const present = await readSetting(storage, name, 'policy');
  const document = withComplianceRule(present, { bucket: name, isDenied }) ?? present;
  return { wanted, denied, repair: document === present ? [] : [{ field: 'policy', parameter: 'policy', document }] };
}
