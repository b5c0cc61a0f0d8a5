/** Small but real documents, sounds and videos. */
import type { Page } from 'playwright-core';

type PdfOptions = {
  /** It runs when a viewer opens the document. */
  readonly script?: string;
  /** The size of a stream that no page uses, in the middle of the file. */
  readonly unusedBytes?: number;
};

const stream = (text: string, entries = ''): string => `<< ${entries} /Length ${text.length} >>\nstream\n${text}\nendstream`;

/** Each page has its text above a blue rectangle, and a black square in the CCITT encoding of scanners at its origin. */
export function pdf(pages: readonly string[], { script = '', unusedBytes = 0 }: PdfOptions = {}): Buffer {
  const scan = '/Subtype /Image /Width 8 /Height 8 /BitsPerComponent 1 /ColorSpace /DeviceGray /Filter /CCITTFaxDecode';
  const resources = '<< /Font << /F << /Type /Font /Subtype /Type1 /BaseFont /Helvetica >> >> /XObject << /Scan 3 0 R >> >>';
  const objects = [
    `<< /Type /Catalog /Pages 2 0 R /OpenAction << /S /JavaScript /JS (${script}) >> >>`,
    `<< /Type /Pages /Count ${pages.length} /Kids [${pages.map((_, index) => `${5 + 2 * index} 0 R`).join(' ')}] >>`,
    // Eight rows that equal the one above.
    stream('\xff\x00\x10\x01', `${scan} /DecodeParms << /K -1 /Columns 8 /BlackIs1 true >>`),
    stream(' '.repeat(unusedBytes)),
    ...pages.flatMap((text, index) => [
      `<< /Type /Page /Parent 2 0 R /MediaBox [0 0 400 300] /Resources ${resources} /Contents ${6 + 2 * index} 0 R >>`,
      stream(`BT /F 24 Tf 40 240 Td (${text}) Tj ET 0 0 1 rg 100 100 200 100 re f 40 0 0 40 0 0 cm /Scan Do`),
    ]),
  ];
  let file = '%PDF-1.7\n';
  let index = `xref\n0 ${objects.length + 1}\n0000000000 65535 f \n`;
  for (const [number, object] of objects.entries()) {
    index += `${String(file.length).padStart(10, '0')} 00000 n \n`;
    file += `${number + 1} 0 obj\n${object}\nendobj\n`;
  }
  return Buffer.from(`${file}${index}trailer\n<< /Size ${objects.length + 1} /Root 1 0 R >>\nstartxref\n${file.length}\n%%EOF\n`, 'latin1');
}

/** Silence, in one channel of 16 bits at 48 kHz. */
export function wav(seconds: number): Buffer {
  const file = Buffer.alloc(44 + seconds * 96_000);
  file.write('RIFF....WAVEfmt ');
  file.write('100000000100010080bb00000077010002001000', 16, 'hex');
  file.write('data', 36);
  file.writeUInt32LE(file.length - 8, 4);
  file.writeUInt32LE(file.length - 44, 40);
  return file;
}

/** Some frames of 320 by 180 pixels, which the browser encodes. */
export async function webm(page: Page): Promise<Buffer> {
  const bytes = await page.evaluate<number[]>(`(async () => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
    const [context, chunks] = [canvas.getContext('2d'), []];
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm' });
    recorder.ondataavailable = ({ data }) => data.size > 0 && chunks.push(data);
    recorder.start(50);
    for (let hue = 200; chunks.length < 5; hue += 3) {
      context.fillStyle = 'hsl(' + hue + ' 60% 50%)';
      context.fillRect(0, 0, 320, 180);
      await new Promise(requestAnimationFrame);
    }
    await new Promise((resolve) => { recorder.onstop = resolve; recorder.stop(); });
    return [...new Uint8Array(await new Blob(chunks).arrayBuffer())];
  })()`);
  return Buffer.from(bytes);
}
