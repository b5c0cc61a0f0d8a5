/**
 * The CustomResourceDefinitions, generated from the schemas.
 *
 *     node operator/api/crd.ts        writes them into crds/, and the page of their fields; part of `npm run generate`
 *
 * Each validation rule is attached to the object that it validates.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { stringify } from 'yaml';
import { admissionValidations, clusterAdmission, tenantAdmission, userAdmission } from './admission-rules.ts';
import { BUCKET_KIND, BUCKET_PLURAL, BucketSpecSchema, BucketStatusSchema, NOT_FOR_CACHES, ONLY_FOR_BACKUPS } from './bucket.ts';
import { ClusterSchema, GROUP, KIND, PLURAL, SpecSchema, VERSION } from './cluster.ts';
import { consoleRules, consoleSpecRules } from './console-rules.ts';
import { tolerationValidations } from './drain-taints.ts';
import { bucketMistakes, clusterMistakes, type MistakenField, refusalOf, userMistakes } from './mistaken-fields.ts';
import { referencePage } from './reference-page.ts';
import {
  drivesRules,
  encryptionRules,
  ioRules,
  networkRules,
  networkTransitions,
  nodesRules,
  peerTlsRules,
  podRules,
  poolRules,
  poolsRules,
  poolTransitions,
  rdmaRules,
  rebalanceRules,
  remoteRules,
  resourceTransitions,
  s3TlsRules,
  serviceRules,
  specTransitions,
} from './rules.ts';
import { StatusSchema } from './status.ts';
import { type Json, structural } from './structural-schema.ts';
import { TENANT_VERSION } from './tenant.ts';
import { USER_KIND, USER_PLURAL, UserSpecSchema, UserStatusSchema } from './user.ts';

/** The rules (rules.ts) and the field path of the object that each validates. `[]` denotes the entries of a list. */
const rulePlaces: readonly { readonly at: readonly string[]; readonly rules: readonly { cel: string; expected: string }[] }[] = [
  { at: [], rules: [...specTransitions, ...consoleSpecRules] },
  { at: ['pools'], rules: poolsRules },
  { at: ['pools', '[]'], rules: [...poolRules, ...poolTransitions] },
  { at: ['pools', '[]', 'nodes'], rules: nodesRules },
  { at: ['pools', '[]', 'drives'], rules: drivesRules },
  { at: ['network'], rules: [...networkRules, ...networkTransitions] },
  { at: ['transport', 'rdma'], rules: rdmaRules },
  { at: ['rebalance'], rules: rebalanceRules },
  { at: ['io'], rules: ioRules },
  { at: ['service'], rules: serviceRules },
  { at: ['console'], rules: consoleRules },
  { at: ['encryption'], rules: encryptionRules },
  { at: ['remotes', '[]'], rules: remoteRules },
  { at: ['pod'], rules: podRules },
  { at: ['tls', 'peer'], rules: peerTlsRules },
  { at: ['tls', 's3'], rules: s3TlsRules },
];

const READY = (field: string): string => `.status.conditions[?(@.type=="Ready")].${field}`;
const AGE = { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' } as const;
const MESSAGE = { name: 'Message', type: 'string', jsonPath: READY('message'), priority: 1, description: 'Message of condition Ready.' };

/** Columns of `kubectl get`. Those with priority 1 are shown with -o wide only. */
const printerColumns = [
  { name: 'Phase', type: 'string', jsonPath: '.status.phase', description: 'Overall state of the cluster.' },
  { name: 'Ready', type: 'string', jsonPath: '.status.membersReady', description: 'Serving members / all members.' },
  { name: 'Sets', type: 'string', jsonPath: '.status.setsHealthy', description: 'Healthy erasure sets / all erasure sets.' },
  { name: 'Healing', type: 'string', jsonPath: '.status.healing', description: 'Drives that are healing, and objects left.' },
  { name: 'Writable', type: 'boolean', jsonPath: '.status.writable', description: 'Whether every erasure set has write quorum.' },
  { name: 'Version', type: 'string', jsonPath: '.status.version.current', description: 'Release that the nodes report.' },
  AGE,
  { name: 'Rebalance', type: 'string', jsonPath: '.status.rebalance.state', priority: 1, description: 'State of the rebalance.' },
  { name: 'Pools', type: 'string', jsonPath: '.status.poolNames', priority: 1, description: 'Names of the pools.' },
  MESSAGE,
];

/** Columns of a bucket or user; `own` are those in which they differ. */
const tenantColumns = (...own: readonly Json[]): readonly Json[] => [
  { name: 'Ready', type: 'string', jsonPath: READY('status'), description: 'Whether the spec is applied.' },
  ...own,
  { name: 'Cluster', type: 'string', jsonPath: '.spec.clusterRef.name', description: 'Name of the OpenLakeCluster.' },
  { name: 'Reason', type: 'string', jsonPath: READY('reason'), description: 'Reason of condition Ready. InForce means applied.' },
  AGE,
  MESSAGE,
];

/** The definition of OpenLakeCluster. */
export function buildCrd(): Json {
  const spec = structural(SpecSchema);
  for (const { at, rules } of rulePlaces) addValidations(descend(spec, at), rules.map(validationOf));
  refuseMistakes(spec, clusterMistakes);
  return definition({
    kind: KIND,
    version: VERSION,
    plural: PLURAL,
    shortName: 'olc',
    columns: printerColumns,
    description: 'An S3-compatible, erasure-coded object store on the drives of a set of nodes.',
    metadata: nameRule(),
    spec,
    status: structural(StatusSchema),
    validations: [
      ...resourceTransitions.map((rule) => ({ ...validationOf(rule), fieldPath: '.spec.pools' })),
      ...admissionValidations(clusterAdmission),
      ...tolerationValidations(),
    ],
  });
}

function addValidations(target: Json, validations: readonly Json[]): void {
  target['x-kubernetes-validations'] = [...((target['x-kubernetes-validations'] as Json[] | undefined) ?? []), ...validations];
}

function refuseMistakes(spec: Json, mistakes: readonly MistakenField[]): void {
  for (const mistake of mistakes) {
    const target = descend(spec, mistake.at);
    const { schema, validation } = refusalOf(mistake);
    target['properties'] = { ...(target['properties'] as Json), [mistake.name]: schema };
    addValidations(target, [validation]);
  }
}

function validationOf({ cel, expected }: { readonly cel: string; readonly expected: string }): Json {
  return { rule: cel, message: `expected ${expected}` };
}

/** kstatus takes a resource without a status for one that is ready. */
const UNOBSERVED = { default: { observedGeneration: -1 } } as const;

/** Field by field, so that an unknown one can be removed. CEL reserves the word `namespace`. */
const SAME_CLUSTER = {
  rule:
    'self.clusterRef.name == oldSelf.clusterRef.name && has(self.clusterRef.__namespace__) == has(oldSelf.clusterRef.__namespace__) && ' +
    '(!has(self.clusterRef.__namespace__) || self.clusterRef.__namespace__ == oldSelf.clusterRef.__namespace__)',
  message: 'expected no change: clusterRef is immutable',
} as const;

function buildBucketCrd(): Json {
  const spec = structural(BucketSpecSchema);
  spec['x-kubernetes-validations'] = [
    {
      rule: 'has(self.bucketName) == has(oldSelf.bucketName) && (!has(self.bucketName) || self.bucketName == oldSelf.bucketName)',
      message: 'expected no change: bucketName is immutable',
    },
    SAME_CLUSTER,
    { rule: 'has(self.cache) == has(oldSelf.cache)', message: 'expected no change: cache cannot be added or removed' },
    ...NOT_FOR_CACHES.map((field) => ({
      rule: `!has(self.cache) || !has(self.${field})`,
      message: `expected no ${field}, which a cache bucket does not support`,
    })),
    ...ONLY_FOR_BACKUPS.map((field) => ({
      rule: `!has(self.remote) || self.remote.mode == 'Backup' || !has(self.${field})`,
      message: `expected no ${field}, which a link supports only in the mode Backup`,
    })),
  ];
  refuseMistakes(spec, bucketMistakes);
  return definition({
    kind: BUCKET_KIND,
    version: TENANT_VERSION,
    plural: BUCKET_PLURAL,
    shortName: 'olb',
    columns: tenantColumns(
      { name: 'Bucket', type: 'string', jsonPath: '.status.bucketName', description: 'Name of the S3 bucket.' },
      { name: 'Remote', type: 'string', jsonPath: '.status.remote.state', priority: 1, description: 'State of the link.' },
    ),
    description: 'An S3 bucket in an OpenLakeCluster, with its settings.',
    metadata: { type: 'object' },
    spec,
    status: { ...structural(BucketStatusSchema), ...UNOBSERVED },
    validations: admissionValidations(tenantAdmission),
  });
}

function buildUserCrd(): Json {
  const spec = structural(UserSpecSchema);
  spec['x-kubernetes-validations'] = [SAME_CLUSTER];
  refuseMistakes(spec, userMistakes);
  return definition({
    kind: USER_KIND,
    version: TENANT_VERSION,
    plural: USER_PLURAL,
    shortName: 'olu',
    columns: tenantColumns({ name: 'Secret', type: 'string', jsonPath: '.status.secretName', description: 'Secret with the access key.' }),
    description: 'An IAM user of an OpenLakeCluster, with bucket permissions and an access key in a Secret.',
    metadata: { type: 'object' },
    spec,
    status: { ...structural(UserStatusSchema), ...UNOBSERVED },
    validations: admissionValidations([...tenantAdmission, ...userAdmission]),
  });
}

/** Path, relative to the root, and text of each definition. The text means the same in YAML 1.1 and 1.2. */
export function crdFiles(): ReadonlyMap<string, string> {
  const definitions = [
    [PLURAL, buildCrd()],
    [BUCKET_PLURAL, buildBucketCrd()],
    [USER_PLURAL, buildUserCrd()],
  ] as const;
  return new Map(
    definitions.map(([plural, crd]) => {
      const text = stringify(crd, { version: '1.1', aliasDuplicateObjects: false, lineWidth: 0 });
      return [`crds/${GROUP}_${plural}.yaml`, `# Generated from operator/api by \`npm run generate\`; do not edit.\n${text}`];
    }),
  );
}

function definition(of: {
  readonly kind: string;
  readonly version: string;
  readonly plural: string;
  readonly shortName: string;
  readonly columns: readonly Json[];
  readonly description: string;
  readonly metadata: Json;
  readonly spec: Json;
  readonly status: Json;
  readonly validations: readonly Json[];
}): Json {
  const { kind, version, plural, shortName, columns, description, metadata, spec, status, validations } = of;
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${GROUP}` },
    spec: {
      group: GROUP,
      scope: 'Namespaced',
      names: { kind, plural, singular: kind.toLowerCase(), listKind: `${kind}List`, shortNames: [shortName] },
      versions: [
        {
          name: version,
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: columns,
          schema: {
            openAPIV3Schema: {
              type: 'object',
              description,
              required: ['spec'],
              properties: { apiVersion: { type: 'string' }, kind: { type: 'string' }, metadata, spec, status },
              'x-kubernetes-validations': validations,
            },
          },
        },
      ],
    },
  };
}

/** The name must be short, because the names of child objects are derived from it. */
function nameRule(): Json {
  const { pattern, maxLength } = ClusterSchema.properties.metadata.properties.name as { pattern?: string; maxLength?: number };
  return { type: 'object', properties: { name: { type: 'string', pattern, maxLength } } };
}

function descend(schema: Json, path: readonly string[]): Json {
  let target = schema;
  for (const step of path) {
    const next = step === '[]' ? target['items'] : (target['properties'] as Json | undefined)?.[step];
    if (next === undefined) throw new Error(`Cannot place a rule at ${path.join('.')}: the schema has no ${step}`);
    target = next as Json;
  }
  return target;
}

if (import.meta.main) {
  const root = new URL('../../', import.meta.url);
  for (const [path, text] of crdFiles()) writeFileSync(new URL(path, root), text);
  const page = new URL('docs/reference/custom-resources.md', root);
  writeFileSync(page, referencePage(readFileSync(page, 'utf8')));
}
