/**
 * Opens a PDF with PDF.js, which parses it in a worker and only draws: it runs none of the document's scripts, and follows no links.
 * The library is as large as the rest of the console, so it is loaded when it is first needed.
 */
import type * as Pdfjs from 'pdfjs-dist';
import library from 'pdfjs-dist/package.json' with { type: 'json' };

/** build.mjs copies the library here. */
const FOLDER = `/assets/pdfjs-${library.version}/`;
const RANGE_BYTES = 256 * 1024;
/** Readers accept other bytes before the header. */
const HEADER_BYTES = 1024;
/** An A3 page scanned at 600 dpi. A larger image is left out. */
const MAX_IMAGE_PIXELS = 70_000_000;
const CLOSING_MS = 1000;
const NO_LIBRARY = 'The PDF viewer could not be loaded. Reload the page.';

export type PdfSource = { readonly size: number; readonly read: (start: number, end: number) => Promise<Uint8Array<ArrayBuffer>> };
/** `onError`: for what fails outside a call of the library, which would wait forever. */
type Control = { readonly signal: AbortSignal; readonly onError: (error: unknown) => void };

/** The document reads the ranges that its pages need, until `signal` aborts. */
export async function openPdf({ size, read }: PdfSource, { signal, onError }: Control): Promise<Pdfjs.PDFDocumentProxy> {
  const first = await read(0, Math.min(size, RANGE_BYTES));
  // PDF.js would read all of another kind of file in search of its objects.
  if (!new TextDecoder().decode(first.subarray(0, HEADER_BYTES)).includes('%PDF-')) throw new Error('The object is not a PDF file.');
  const url = `${FOLDER}pdf.js`;
  const pdfjs = (await import(url).catch((cause: unknown) => {
    throw new Error(NO_LIBRARY, { cause });
  })) as typeof Pdfjs;
  signal.throwIfAborted();
  // If PDF.js started the worker and failed, it would parse the document in the page, next to the session.
  const port = new Worker(`${FOLDER}pdf.worker.js`, { type: 'module' });
  port.addEventListener('error', () => onError(new Error(NO_LIBRARY)));
  const range = new pdfjs.PDFDataRangeTransport(size, first, true);
  range.requestDataRange = (start, end) =>
    void read(start, end)
      .then((bytes) => range.onDataRange(start, bytes))
      .catch(onError);
  const verbosity = pdfjs.VerbosityLevel.ERRORS;
  const task = pdfjs.getDocument({
    worker: pdfjs.PDFWorker.create({ port, verbosity }),
    verbosity,
    range,
    rangeChunkSize: RANGE_BYTES,
    disableAutoFetch: true,
    disableStream: true,
    maxImageSize: MAX_IMAGE_PIXELS,
    // The worker's content security policy allows neither connections nor WebAssembly.
    useWorkerFetch: false,
    useWasm: false,
    wasmUrl: new URL(`${FOLDER}wasm/`, location.href).href,
    cMapUrl: `${FOLDER}cmaps/`,
    standardFontDataUrl: `${FOLDER}standard_fonts/`,
  });
  signal.addEventListener('abort', () => {
    // A worker that is busy with a malformed document would never confirm.
    task.destroy().catch(() => undefined);
    setTimeout(() => port.terminate(), CLOSING_MS);
  });
  return await task.promise.catch((cause: Error) => {
    throw cause.name === 'PasswordException' ? new Error('The document is protected by a password.', { cause }) : cause;
  });
}
