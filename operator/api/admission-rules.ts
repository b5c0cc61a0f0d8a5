/**
 * Rules for specs that can never work, but that earlier releases admitted.
 *
 * The API server refuses to create such a resource, and to introduce the mistake. It accepts every update of a resource that already has
 * it, and the operator does not repeat these rules, so such a resource works as far as it did. Validation ratcheting and
 * `optionalOldSelf` can be disabled before Kubernetes 1.33, so each rule becomes two, which validate the whole resource.
 */
import type { Json } from './structural-schema.ts';

/** `cel` is true if the spec, which it calls SPEC, is valid. */
export type AdmissionRule = { readonly field: string; readonly cel: string; readonly expected: string };

const LABEL = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';
/** The names that Kubernetes allows for Secrets and custom resources. */
export const OBJECT_NAME: string = `^${LABEL}([.]${LABEL})*$`;

export const clusterAdmission: readonly AdmissionRule[] = [
  {
    field: 'service.loadBalancerClass',
    cel: "!has(SPEC.service.loadBalancerClass) || SPEC.service.type == 'LoadBalancer'",
    expected: 'a loadBalancerClass only if service.type is LoadBalancer',
  },
  {
    field: 'allowedNamespaces.selector',
    cel: "SPEC.allowedNamespaces.from != 'Selector' || has(SPEC.allowedNamespaces.selector)",
    expected: 'a selector if allowedNamespaces.from is Selector, or no namespace could match',
  },
  {
    field: 'replacement.automatic',
    cel:
      '!has(SPEC.replacement) || !has(SPEC.replacement.automatic) || ' +
      'SPEC.pools.exists(p, p.drives.adoptBlank && (!has(p.nodes.names) || has(SPEC.replacement.automatic.spareSelector)))',
    expected: 'a pool whose nodes can be replaced automatically: with drives.adoptBlank, and with a spareSelector if it has nodes.names',
  },
];

/** `clusterRef` is immutable, so a resource with such a mistake could only be deleted. */
export const tenantAdmission: readonly AdmissionRule[] = [
  {
    field: 'clusterRef.name',
    cel: "SPEC.clusterRef.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",
    expected: 'the name of an OpenLakeCluster, without its namespace: lowercase letters, digits and "-"',
  },
  {
    field: 'clusterRef.namespace',
    // CEL reserves the word.
    cel: `!has(SPEC.clusterRef.__namespace__) || SPEC.clusterRef.__namespace__.matches('^${LABEL}$')`,
    expected: 'the name of a namespace: lowercase letters, digits and "-"',
  },
];

export const userAdmission: readonly AdmissionRule[] = [
  {
    field: 'secretName',
    cel: `!has(SPEC.secretName) || SPEC.secretName.matches('${OBJECT_NAME}')`,
    expected: 'the name of a Secret, with a letter or digit on both sides of each "."',
  },
];

/** A resource has no status while it is created, and at least the default one afterwards. */
export function admissionValidations(rules: readonly AdmissionRule[]): Json[] {
  return rules.flatMap(({ field, cel, expected }) => {
    const [isValid, wasValid] = ['self.spec', 'oldSelf.spec'].map((spec) => `(${cel.replaceAll('SPEC', spec)})`);
    const forms = [`has(self.status) || ${isValid}`, `${isValid} || !${wasValid}`];
    return forms.map((rule) => ({ rule, message: `expected ${expected}`, fieldPath: `.spec.${field}` }));
  });
}
