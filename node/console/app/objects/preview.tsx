/** Shows an object's contents without running them: markup is text, and only the types that are listed here reach a decoder. */
import { GetObjectCommand, type HeadObjectCommandOutput, type S3Client } from '@aws-sdk/client-s3';
import { Stack, Text } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { EyeOff } from 'lucide-react';
import { type JSX, useEffect, useState } from 'react';
import { useConsole } from '../session/context.ts';
import { formatBytes } from '../ui/format.ts';
import { EmptyState, ErrorAlert, Loading } from '../ui/states.tsx';
import { extensionOf } from './keys.ts';
import { MediaPreview } from './media-preview.tsx';
import type { PdfSource } from './pdf-document.ts';
import { PdfPreview } from './pdf-preview.tsx';
import { prettyJson } from './pretty-json.ts';
import { readSafetensors, type Safetensors } from './safetensors.ts';
import { Tensors } from './tensors.tsx';
import type { ObjectName } from './transfers.ts';

const MAX_TEXT_BYTES = 256 * 1024;
const MAX_IMAGE_BYTES = 20 * 1024 ** 2;
const MAX_SVG_BYTES = 2 * 1024 ** 2;
/** PDF.js reserves this much memory, and reads all of a document whose index is damaged. */
const MAX_PDF_BYTES = 512 * 1024 ** 2;
const PDF = 'application/pdf';
const SVG = 'image/svg+xml';
/** By extension. */
const TYPES: ReadonlyMap<string, string> = new Map([
  ...['png', 'jpeg', 'gif', 'webp', 'avif', 'bmp'].map((extension) => [extension, `image/${extension}`] as const),
  ['jpg', 'image/jpeg'],
  ['svg', SVG],
  ...['wav', 'flac', 'ogg', 'aac'].map((extension) => [extension, `audio/${extension}`] as const),
  ['mp3', 'audio/mpeg'],
  ['m4a', 'audio/mp4'],
  ['opus', 'audio/ogg'],
  ['weba', 'audio/webm'],
  ['mp4', 'video/mp4'],
  ['m4v', 'video/mp4'],
  ['webm', 'video/webm'],
  ['mov', 'video/quicktime'],
  ['mkv', 'video/x-matroska'],
  ['pdf', PDF],
]);

type Contents =
  | { readonly kind: 'none'; readonly reason: string }
  | { readonly kind: 'text'; readonly text: string; readonly isPartial: boolean }
  | { readonly kind: 'image'; readonly image: Blob }
  | { readonly kind: 'media'; readonly type: string }
  | { readonly kind: 'pdf'; readonly source: PdfSource }
  | { readonly kind: 'tensors'; readonly file: Safetensors };

async function readContents(
  s3: S3Client,
  { bucket, key }: ObjectName,
  head: HeadObjectCommandOutput,
  abortSignal: AbortSignal,
): Promise<Contents> {
  const { ContentLength: size = 0, ContentEncoding: encoding = 'identity' } = head;
  if (size === 0) return { kind: 'none', reason: 'The object is empty.' };
  // The browser would try to decompress a range.
  if (/gzip|deflate|br|zstd/i.test(encoding)) return { kind: 'none', reason: 'The object is compressed.' };
  const read = async (start: number, end: number): Promise<Uint8Array<ArrayBuffer>> => {
    const { Body } = await s3.send(
      new GetObjectCommand({ Bucket: bucket, Key: key, Range: `bytes=${start}-${end - 1}`, IfMatch: head.ETag }),
      { abortSignal },
    );
    return new Uint8Array((await Body?.transformToByteArray()) ?? []);
  };
  const [extension, declaredType = ''] = [extensionOf(key), head.ContentType?.split(';')[0]?.trim().toLowerCase()];
  if (extension === 'safetensors') return { kind: 'tensors', file: await readSafetensors(size, read) };
  const type = TYPES.get(extension) ?? [...TYPES.values()].find((known) => known === declaredType);
  if (type === PDF) {
    if (size > MAX_PDF_BYTES) return { kind: 'none', reason: `The document is larger than ${formatBytes(MAX_PDF_BYTES)}.` };
    return { kind: 'pdf', source: { size, read } };
  }
  if (type !== undefined && !type.startsWith('image/')) return { kind: 'media', type };
  if (type !== undefined) {
    const limit = type === SVG ? MAX_SVG_BYTES : MAX_IMAGE_BYTES;
    if (size > limit) return { kind: 'none', reason: `The image is larger than ${formatBytes(limit)}.` };
    return { kind: 'image', image: new Blob([await read(0, size)], { type }) };
  }
  const bytes = await read(0, Math.min(size, MAX_TEXT_BYTES));
  if (bytes.includes(0)) return { kind: 'none', reason: 'The object is not text, an image, audio, video, a PDF or a safetensors file.' };
  const isPartial = size > MAX_TEXT_BYTES;
  // As a stream, the decoder drops a character that the range cut in two.
  const text = new TextDecoder().decode(bytes, { stream: isPartial });
  return { kind: 'text', text: extension === 'json' || declaredType.endsWith('json') ? prettyJson(text) : text, isPartial };
}

export function Preview({ name, head }: { readonly name: ObjectName; readonly head: HeadObjectCommandOutput }): JSX.Element {
  const { s3 } = useConsole().api;
  const { data, error } = useQuery({
    queryKey: ['preview', name, head.ETag],
    gcTime: 0,
    staleTime: Infinity,
    queryFn: ({ signal }) => readContents(s3, name, head, signal),
  });
  if (data === undefined) return error === null ? <Loading /> : <ErrorAlert error={error} title="No preview" />;
  if (data.kind === 'none')
    return (
      <EmptyState icon={EyeOff} title="No preview">
        {data.reason}
      </EmptyState>
    );
  if (data.kind === 'image') return <ImagePreview key={head.ETag} image={data.image} />;
  if (data.kind === 'media') return <MediaPreview key={head.ETag} name={name} type={data.type} />;
  if (data.kind === 'pdf') return <PdfPreview key={head.ETag} source={data.source} />;
  if (data.kind === 'tensors') return <Tensors file={data.file} />;
  return (
    <Stack gap="xs">
      {data.isPartial && (
        <Text size="sm" c="dimmed">
          The first {formatBytes(MAX_TEXT_BYTES)} of {formatBytes(head.ContentLength ?? 0)}.
        </Text>
      )}
      <pre className="text-preview">{data.text}</pre>
    </Stack>
  );
}

function ImagePreview({ image }: { readonly image: Blob }): JSX.Element {
  const [url, setUrl] = useState<string>();
  const [isBroken, setBroken] = useState(false);
  useEffect(() => {
    // Opened in a tab, a blob: URL would run an SVG's scripts in the console's origin. A data: URL has no origin.
    const reader = new FileReader();
    reader.addEventListener('load', () => setUrl(reader.result as string));
    reader.readAsDataURL(image);
    return () => reader.abort();
  }, [image]);
  if (isBroken)
    return (
      <EmptyState icon={EyeOff} title="No preview">
        The browser cannot decode this image.
      </EmptyState>
    );
  return url === undefined ? (
    <Loading />
  ) : (
    <img className="image-preview" src={url} alt="Preview of the object" onError={() => setBroken(true)} />
  );
}
