/** The header of a safetensors file: its length as a little-endian 64-bit number, and then JSON that describes each tensor. */
import { isObject } from '../../../text/json.ts';

const LENGTH_BYTES = 8;
/** The format allows 100 MB, which would block the page. */
const MAX_HEADER_BYTES = 16 * 1024 ** 2;

export type Tensor = {
  readonly name: string;
  readonly dtype: string;
  readonly shape: readonly number[];
  readonly parameters: number;
  readonly sizeBytes: number;
};
export type Safetensors = { readonly tensors: readonly Tensor[]; readonly metadata: readonly (readonly [string, string])[] };

const invalid = (reason: string): Error => new Error(`This is not a valid safetensors file: ${reason}.`);
const isCounts = (value: unknown): value is number[] =>
  Array.isArray(value) && value.every((item) => Number.isSafeInteger(item) && item >= 0);

/** `read` returns the bytes from `start` to before `end`. */
export async function readSafetensors(sizeBytes: number, read: (start: number, end: number) => Promise<Uint8Array>): Promise<Safetensors> {
  if (sizeBytes < LENGTH_BYTES) throw invalid(`it is shorter than ${LENGTH_BYTES} bytes`);
  const first = await read(0, LENGTH_BYTES);
  const length = new DataView(first.buffer, first.byteOffset, first.byteLength).getBigUint64(0, true);
  if (length === 0n || length > sizeBytes - LENGTH_BYTES)
    throw invalid(`it declares a header of ${length} bytes, and has ${sizeBytes} in all`);
  if (length > MAX_HEADER_BYTES) throw new Error(`The header has ${length} bytes, but the preview reads at most ${MAX_HEADER_BYTES}.`);
  const dataStart = LENGTH_BYTES + Number(length);
  const { __metadata__: metadata, ...entries } = parseHeader(await read(LENGTH_BYTES, dataStart));
  return {
    tensors: Object.entries(entries).map(([name, entry]) => tensorOf(name, entry, sizeBytes - dataStart)),
    metadata: Object.entries(isObject(metadata) ? metadata : {}).map(([name, value]) => [
      name,
      typeof value === 'string' ? value : JSON.stringify(value),
    ]),
  };
}

function parseHeader(bytes: Uint8Array): Record<string, unknown> {
  let header: unknown;
  try {
    header = JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw invalid('its header is not JSON');
  }
  if (!isObject(header)) throw invalid('its header is not a JSON object');
  return header;
}

function tensorOf(name: string, entry: unknown, dataBytes: number): Tensor {
  const { dtype, shape, data_offsets: offsets } = isObject(entry) ? entry : {};
  const subject = `the tensor "${name.slice(0, 200)}"`;
  if (typeof dtype !== 'string' || !isCounts(shape) || !isCounts(offsets) || offsets.length !== 2) {
    throw invalid(`${subject} needs a dtype, a shape and two data_offsets`);
  }
  const [start = 0, end = 0] = offsets;
  if (start > end || end > dataBytes) throw invalid(`${subject} spans bytes ${start} to ${end}, but the data has ${dataBytes}`);
  return { name, dtype, shape, parameters: shape.reduce((product, length) => product * length, 1), sizeBytes: end - start };
}
