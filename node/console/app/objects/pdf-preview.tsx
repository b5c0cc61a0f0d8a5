/** A PDF, one page at a time, as a picture with its text for screen readers. */
import { ActionIcon, Group, NumberInput, Stack, Text, VisuallyHidden } from '@mantine/core';
import { ChevronLeft, ChevronRight, EyeOff } from 'lucide-react';
import type { PDFDocumentProxy } from 'pdfjs-dist';
import { type JSX, useEffect, useRef, useState } from 'react';
import { messageOf } from '../../../text/message-of.ts';
import { formatCount } from '../ui/format.ts';
import { EmptyState, ErrorAlert, Loading } from '../ui/states.tsx';
import { UserText } from '../ui/user-text.tsx';
import { openPdf, type PdfSource } from './pdf-document.ts';

/** Twice the drawer's width, for dense screens. The height bounds the memory for a page of any shape. */
const WIDTH_PIXELS = 1300;
const MAX_HEIGHT_PIXELS = 4000;

export function PdfPreview({ source }: { readonly source: PdfSource }): JSX.Element {
  const [pdf, setPdf] = useState<PDFDocumentProxy>();
  const [error, setError] = useState<unknown>();
  const [typed, setTyped] = useState<string | number>(1);
  useEffect(() => {
    const closed = new AbortController();
    openPdf(source, { signal: closed.signal, onError: setError }).then(setPdf, setError);
    return () => closed.abort();
  }, [source]);
  if (error !== undefined) {
    return (
      <EmptyState icon={EyeOff} title="No preview">
        <UserText>{messageOf(error)}</UserText>
      </EmptyState>
    );
  }
  if (pdf === undefined) return <Loading />;
  const number = Math.min(pdf.numPages, Math.max(1, Number(typed)));
  return (
    <Stack gap="xs">
      <Group gap="xs" justify="center">
        <ActionIcon aria-label="Previous page" disabled={number === 1} onClick={() => setTyped(number - 1)}>
          <ChevronLeft size={16} aria-hidden />
        </ActionIcon>
        <NumberInput
          aria-label="Page"
          size="xs"
          w={64}
          hideControls
          allowDecimal={false}
          min={1}
          max={pdf.numPages}
          value={typed}
          onChange={setTyped}
        />
        <Text size="sm" c="dimmed">
          of {formatCount(pdf.numPages)}
        </Text>
        <ActionIcon aria-label="Next page" disabled={number === pdf.numPages} onClick={() => setTyped(number + 1)}>
          <ChevronRight size={16} aria-hidden />
        </ActionIcon>
      </Group>
      <PdfPage key={number} pdf={pdf} number={number} />
    </Stack>
  );
}

function PdfPage({ pdf, number }: { readonly pdf: PDFDocumentProxy; readonly number: number }): JSX.Element {
  const canvasRef = useRef<HTMLCanvasElement>(null);
  const [text, setText] = useState<string>();
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const left = new AbortController();
    const draw = async (canvas: HTMLCanvasElement): Promise<string> => {
      const page = await pdf.getPage(number);
      left.signal.throwIfAborted();
      const { width, height } = page.getViewport({ scale: 1 });
      const viewport = page.getViewport({ scale: Math.min(WIDTH_PIXELS / width, MAX_HEIGHT_PIXELS / height) });
      Object.assign(canvas, { width: Math.ceil(viewport.width), height: Math.ceil(viewport.height) });
      const task = page.render({ canvas, viewport });
      left.signal.addEventListener('abort', () => {
        task.cancel();
        page.cleanup();
      });
      await task.promise;
      return (await page.getTextContent()).items.map((item) => ('str' in item ? item.str + (item.hasEOL ? ' ' : '') : '')).join('');
    };
    if (canvasRef.current !== null) draw(canvasRef.current).then(setText, setError);
    return () => left.abort();
  }, [pdf, number]);
  return (
    <>
      <ErrorAlert error={error} title="This page cannot be shown" />
      {text === undefined && error === undefined && <Loading />}
      <canvas ref={canvasRef} className="pdf-preview" role="img" aria-label={`Page ${number}`} hidden={text === undefined} />
      <VisuallyHidden>{text}</VisuallyHidden>
    </>
  );
}
