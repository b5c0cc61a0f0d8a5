/** Reads the symbols of a library for macOS, which the `nm` of Linux cannot. The names are those of <mach-o/loader.h> and <mach-o/nlist.h>. */
import assert from 'node:assert/strict';

const MH_MAGIC_64 = 0xfeedfacf;
const CPU_TYPE_ARM64 = 0x0100000c;
const MH_DYLIB = 6;
const LC_SYMTAB = 2;
const N_EXT = 0x01;
const N_SECT = 0x0e;
const MAX_LIBRARY_ORDINAL = 0xfd;
const HEADER_BYTES = 32;
const SYMBOL_BYTES = 16;

export type Symbols = {
  readonly exported: readonly string[];
  /** The linker found these in no library, so the process that loads the file must have them. */
  readonly lookedUp: readonly string[];
};

function findSymbolTable(file: Buffer): number {
  for (let at = HEADER_BYTES; at < HEADER_BYTES + file.readUInt32LE(20); at += file.readUInt32LE(at + 4)) {
    if (file.readUInt32LE(at) === LC_SYMTAB) return at;
  }
  throw new Error('The library has no symbol table.');
}

/** By their names in C, without Mach-O's underscore. Throws unless the file is a library for arm64. */
export function readSymbols(file: Buffer): Symbols {
  const header = [0, 4, 12].map((at) => file.readUInt32LE(at));
  assert.deepEqual(header, [MH_MAGIC_64, CPU_TYPE_ARM64, MH_DYLIB], 'The file is not a Mach-O library for arm64.');
  const table = findSymbolTable(file);
  const [first, length, strings] = [file.readUInt32LE(table + 8), file.readUInt32LE(table + 12), file.readUInt32LE(table + 16)];
  const symbols = Array.from({ length }, (_, index) => {
    const at = first + index * SYMBOL_BYTES;
    const start = strings + file.readUInt32LE(at);
    const library = file.readUInt8(at + 7);
    return {
      name: file.toString('utf8', start, file.indexOf(0, start)).replace(/^_/, ''),
      type: file.readUInt8(at + 4),
      hasLibrary: library > 0 && library <= MAX_LIBRARY_ORDINAL,
    };
  });
  return {
    exported: symbols.filter(({ type }) => type === (N_SECT | N_EXT)).map(({ name }) => name),
    lookedUp: symbols.filter(({ type, hasLibrary }) => type === N_EXT && !hasLibrary).map(({ name }) => name),
  };
}
