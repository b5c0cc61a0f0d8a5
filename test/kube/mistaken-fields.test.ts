/** The misplaced restrictions that the CRDs themselves refuse, on a real API server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bucketMistakes, clusterMistakes, type MistakenField, userMistakes } from '../../operator/api/mistaken-fields.ts';
import { FOUR_NODE_POOLS } from './four-nodes.ts';
import { sharedControlPlane } from './shared.ts';

const VALUES = { string: 'tmp/', boolean: true, object: { prefix: 'tmp/' }, strings: ['ReadOnly'], objects: [{ Statement: [] }] };
const REMOTE = { name: 'origin', provider: 'AWS', credentials: { anonymous: true } };
const TENANT = { version: 'v1alpha2', spec: { clusterRef: { name: 'lake' } } };
const RESOURCES = [
  { kind: 'OpenLakeCluster', version: 'v1alpha1', spec: { version: '0.6.0', pools: FOUR_NODE_POOLS }, mistakes: clusterMistakes },
  { kind: 'OpenLakeBucket', ...TENANT, mistakes: bucketMistakes },
  { kind: 'OpenLakeUser', ...TENANT, mistakes: userMistakes },
];

function fieldsWith({ at, name, type }: MistakenField): object {
  const own: object = { [name]: VALUES[type] };
  return at.reduceRight((inner, step) => (step === '[]' ? [{ ...REMOTE, ...inner }] : { [step]: inner }), own);
}

for (const { kind, version, spec, mistakes } of RESOURCES) {
  /** Helm 3 validates with `Warn`. */
  const create = async (fields: object): Promise<{ readonly status: number; readonly message: string }> => {
    const { admin } = await sharedControlPlane();
    const path = `/apis/openlake.dev/${version}/namespaces/default/${kind.toLowerCase()}s?dryRun=All&fieldValidation=Warn`;
    const resource = { apiVersion: `openlake.dev/${version}`, kind, metadata: { name: 'lake' }, spec: { ...spec, ...fields } };
    const { status, body } = await admin.request('POST', path, { body: resource });
    return { status, message: body['message'] ?? '' };
  };

  test(`an ${kind} with a misplaced restriction is refused also for a tool that only warns`, async () => {
    for (const mistake of mistakes) {
      const { status, message } = await create(fieldsWith(mistake));
      const path = ['spec', ...mistake.at, mistake.name].join('.').replace('.[]', '[0]');
      assert.equal(status, 422, path);
      for (const part of [`${path}: `, `expected ${mistake.expected}`]) assert.ok(message.includes(part), message);
    }
  });
}
