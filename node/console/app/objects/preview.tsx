/** Shows an object's contents without running them: markup is text, and an image's type never comes from the object. */
import { GetObjectCommand, type HeadObjectCommandOutput, type S3Client } from '@aws-sdk/client-s3';
import { Stack, Text } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { EyeOff } from 'lucide-react';
import { type JSX, useEffect, useState } from 'react';
import { useConsole } from '../session/context.ts';
import { formatBytes } from '../ui/format.ts';
import { EmptyState, ErrorAlert, Loading } from '../ui/states.tsx';
import { extensionOf } from './keys.ts';
import { prettyJson } from './pretty-json.ts';
import { readSafetensors, type Safetensors } from './safetensors.ts';
import { Tensors } from './tensors.tsx';
import type { ObjectName } from './transfers.ts';

const MAX_TEXT_BYTES = 256 * 1024;
const MAX_IMAGE_BYTES = 20 * 1024 ** 2;
const MAX_SVG_BYTES = 2 * 1024 ** 2;
const SVG = 'image/svg+xml';
const IMAGE_TYPES: ReadonlyMap<string, string> = new Map([
  ...['png', 'jpeg', 'gif', 'webp', 'avif', 'bmp'].map((extension) => [extension, `image/${extension}`] as const),
  ['jpg', 'image/jpeg'],
  ['svg', SVG],
]);

type Contents =
  | { readonly kind: 'none'; readonly reason: string }
  | { readonly kind: 'text'; readonly text: string; readonly isPartial: boolean }
  | { readonly kind: 'image'; readonly image: Blob }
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
  const type = IMAGE_TYPES.get(extension) ?? [...IMAGE_TYPES.values()].find((known) => known === declaredType);
  if (type !== undefined) {
    const limit = type === SVG ? MAX_SVG_BYTES : MAX_IMAGE_BYTES;
    if (size > limit) return { kind: 'none', reason: `The image is larger than ${formatBytes(limit)}.` };
    return { kind: 'image', image: new Blob([await read(0, size)], { type }) };
  }
  const bytes = await read(0, Math.min(size, MAX_TEXT_BYTES));
  if (bytes.includes(0)) return { kind: 'none', reason: 'The object is not text, an image or a safetensors file.' };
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
