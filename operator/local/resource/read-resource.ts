/** Reads an OpenLakeCluster from a YAML file, and checks it. */
import { describeProblem, type Problem } from '../../../node/config/check.ts';
import { messageOf } from '../../../node/text/message-of.ts';
import { readTextFile } from '../../../node/text/text-file.ts';
import { KIND, type OpenLakeCluster } from '../../api/cluster.ts';
import { validateCluster } from '../../api/validate.ts';
import { LocalError } from '../local-error.ts';
import { readYamlDocuments, type YamlDocument } from './yaml-documents.ts';

/** A document that should be a resource, and the name of its file. */
export type ResourceSource = {
  readonly name: string;
  readonly document: unknown;
  /** All other documents of the file. */
  readonly others?: readonly YamlDocument[];
};

/** Three times the size of the largest resource with its status. */
const MAX_BYTES = 1024 * 1024;
const SHOWN_PROBLEMS = 20;

/**
 * The document with the resource: the only one in the file, or the only OpenLakeCluster among several. `-` is standard input.
 *
 * Throws LocalError if the file can't be read, is not YAML, or has several resources.
 */
export function readDocument(file: string): ResourceSource {
  // Read by its descriptor, as a socket has no path.
  const standardInput = 0;
  const name = file === '-' ? 'standard input' : file;
  let text: string;
  try {
    text = readTextFile(file === '-' ? standardInput : file, { maximumBytes: MAX_BYTES, parse: readYamlDocuments });
  } catch (error) {
    throw new LocalError(`Cannot read ${name}: ${messageOf(error)}`);
  }
  try {
    return sourceOf(name, readYamlDocuments(text));
  } catch (error) {
    throw new LocalError(`Cannot use ${name}: expected YAML with one ${KIND}: ${messageOf(error)}`);
  }
}

/** Throws unless exactly one of the documents, or of the items of lists among them, can be the resource. */
export function sourceOf(name: string, listed: readonly YamlDocument[]): ResourceSource {
  const documents = listed.flatMap(itemsOf);
  const chosen = chooseDocument(documents);
  return { name, document: chosen.value, others: documents.filter((document) => document !== chosen) };
}

/** The resource in a document, with defaults filled in. Throws LocalError with all problems. */
export function readResource(source: ResourceSource): OpenLakeCluster {
  const result = validateCluster(source.document);
  if (result.kind === 'ok') return result.cluster;
  throw new LocalError(describeProblems(source.name, result.problems));
}

/** The message for an invalid file, with a line for each problem. */
export function describeProblems(name: string, problems: readonly Problem[]): string {
  const count = problems.length;
  const lines = problems.slice(0, SHOWN_PROBLEMS).map((problem) => `\n  ${describeProblem(problem)}`);
  const more = count > SHOWN_PROBLEMS ? `\n  and ${count - SHOWN_PROBLEMS} more` : '';
  return `Cannot use ${name}: ${count} ${count === 1 ? 'problem' : 'problems'}${lines.join('')}${more}`;
}

/** `kubectl get` writes a List even for one object. */
function itemsOf(document: YamlDocument): YamlDocument[] {
  const { kind, items } = fieldsOf(document.value);
  if (typeof kind !== 'string' || !kind.endsWith('List') || !Array.isArray(items)) return [document];
  return items.map((value: unknown) => ({ line: document.line, value }));
}

function chooseDocument(documents: readonly YamlDocument[]): YamlDocument {
  const [first] = documents;
  if (first === undefined) throw new Error('it is empty');
  if (documents.length === 1) return first;
  const clusters = documents.filter(({ value }) => fieldsOf(value)['kind'] === KIND);
  const [cluster, another] = clusters;
  if (cluster !== undefined && another === undefined) return cluster;
  const found = (clusters.length === 0 ? documents : clusters).slice(0, SHOWN_PROBLEMS).map(describeDocument);
  throw new Error(`it has ${clusters.length === 0 ? 'none' : clusters.length}; its documents are ${found.join(', ')}`);
}

/** Its kind, name and line. */
export function describeDocument({ line, value }: YamlDocument): string {
  const { kind, metadata } = fieldsOf(value);
  const { name } = fieldsOf(metadata);
  return `${typeof kind === 'string' ? kind : 'something else'}${typeof name === 'string' ? ` ${name}` : ''} (line ${line})`;
}

export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
}
