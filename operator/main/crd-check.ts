/**
 * Checks whether the CustomResourceDefinition on the API server has all fields that this operator writes.
 *
 * The API server silently drops unknown fields, and with them the operator's decisions. So the operator waits until the definition is
 * upgraded. It reads the definition from the server's OpenAPI document, which needs no permission.
 */
import { GROUP, KIND, PLURAL, VERSION } from '../api/cluster.ts';
import { buildCrd } from '../api/crd.ts';
import type { KubeClient } from '../kube/client.ts';
import { isNotFound, unless } from '../kube/errors.ts';

/** The parts of a JSON schema that name fields, and of which kind it is. */
type Schema = {
  readonly 'x-kubernetes-group-version-kind'?: readonly { readonly kind: string }[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly additionalProperties?: Schema | boolean;
};

const NAME = `${PLURAL}.${GROUP}`;
/** How many missing fields a message names. */
const NAMED = 5;

/** Where the API server has the OpenAPI document of the resource. */
export const OPENAPI_PATH: string = `/openapi/v3/apis/${GROUP}/${VERSION}`;

/** Why the operator can't work with the definition; undefined if it can. Throws if it can't be read. */
export async function checkCrd(client: KubeClient): Promise<string | undefined> {
  const document = await unless([isNotFound], client.request({ method: 'GET', path: OPENAPI_PATH }));
  if (document === undefined) return `CustomResourceDefinition ${NAME} is not installed`;
  const { components } = document as { readonly components?: { readonly schemas?: Readonly<Record<string, Schema>> } };
  const served = Object.values(components?.schemas ?? {}).find((schema) =>
    schema['x-kubernetes-group-version-kind']?.some(({ kind }) => kind === KIND),
  );
  const lacks = missingFields(definedSchema(), served ?? {});
  if (lacks.length === 0) return undefined;
  const more = lacks.length > NAMED ? ` and ${lacks.length - NAMED} more` : '';
  return `CustomResourceDefinition ${NAME} is older than this operator and lacks ${lacks.slice(0, NAMED).join(', ')}${more}: upgrade it first`;
}

/** The schema of this release. */
export function definedSchema(): Schema {
  const { spec } = buildCrd() as {
    readonly spec: { readonly versions: readonly { readonly schema: { readonly openAPIV3Schema: Schema } }[] };
  };
  const { properties } = spec.versions[0]?.schema.openAPIV3Schema ?? {};
  const { spec: wanted = {}, status = {} } = properties ?? {};
  return { 'x-kubernetes-group-version-kind': [{ kind: KIND }], properties: { spec: wanted, status } };
}

/** The fields that `wanted` has and `served` lacks, as dotted paths. */
function missingFields(wanted: Schema, served: Schema, path = ''): string[] {
  const fields = Object.entries(wanted.properties ?? {}).flatMap(([name, schema]) => {
    const place = path === '' ? name : `${path}.${name}`;
    const found = served.properties?.[name];
    return found === undefined ? [place] : missingFields(schema, found, place);
  });
  const items = wanted.items === undefined ? [] : missingFields(wanted.items, served.items ?? {}, `${path}[]`);
  return [...fields, ...items];
}
