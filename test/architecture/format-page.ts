/**
 * docs/internals/on-disk-format.md is made of the drawings above the codecs, so that page and code cannot part.
 * `npm run generate` writes it; a test compares.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readSource, root } from './sources.ts';

const PAGE = 'docs/internals/on-disk-format.md';

/** Codecs in reading order. */
const codecs: readonly (readonly [string, string])[] = [
  ['Places', '../device/location'],
  ['Superblock', 'superblock'],
  ['Roots', 'root'],
  ['Batch', 'batch'],
  ['First record of a segment', 'segment_open'],
  ['Record', 'record'],
  ['Mark', 'mark_record'],
  ['Segment given back', 'freed_page'],
  ['Manifest', 'manifest'],
  ["Drive's state", 'state_record'],
  ['Run of the index', '../index/run_footer'],
  ['Block of a run', '../index/block'],
  ['Fences of a run', '../index/fences'],
  ['Filter of a run', '../index/filter'],
  ['Keys of a run', '../index/run_key'],
  ['Row of a run', '../index/row_codec'],
  ['Version in a row', '../index/version_codec'],
  ['Reference counts in a run', '../space/shares'],
  ["The drive's own records", '../acceptor/own_records'],
  ['Record of a bucket', '../../../object/src/bucket/record'],
  ['Setting of a bucket', '../../../object/src/bucket/settings'],
  ['Metadata of an object', '../../../object/src/metadata'],
  ['Wrapped data key', '../../../encryption/src/envelope'],
  ['Key of a copy of a record', '../../../object/src/bucket/copies/place'],
  ['Copy of a record', '../../../object/src/bucket/copies/copy'],
];

/** Formats whose drives every later version opens, unchanged or through a tested migration; test/cluster/old-drives.test.ts holds it to that. */
export const releasedFormats: readonly { readonly format: number; readonly superblock: number; readonly commit: string }[] = [
  { format: 1, superblock: 2, commit: 'cf78c5e' },
  { format: 1, superblock: 2, commit: '54ac2d92' },
];

const introduction = `# On-disk format

A drive is a directory on XFS or ext4, or a whole block device. Its containers are cut into segments of equal size. A segment is free, part of
the log, or holds bulk ([space](../concepts/space.md)). The log is the truth: everything else can be rebuilt from it. All numbers are
little-endian unless said otherwise.

Every later version can open drives of every released format. Each part of the format has a version of its own. That of the superblock decides
whether a program may open the drive:

| Format | Version in the superblock | Written by commit |
|---|---|---|
${releasedFormats.map(({ format, superblock, commit }) => `| ${format} | ${superblock} | ${commit} |`).join('\n')}

A change that older programs cannot read takes the next number in both columns, and a sample of the drives before it joins \`test/fixtures/old-data\`.
A change that a drive begins to use at some point is a feature in the superblock instead. Programs that do not know a required feature refuse the drive:

| Feature | Set | Refused by commits |
|---|---|---|
| 1, [shared shards](protocol.md#shared-shards) | before the first record shares a shard, which takes cluster version 3; never cleared | cf78c5e, 54ac2d92 |

What records contain depends on the [cluster version](protocol.md#cluster-version). Every release reads the forms of earlier ones:

| Cluster version | Commit | Adds |
|---|---|---|
| 1 | cf78c5e | objects, multipart uploads, records of buckets |
| 2 | 54ac2d92 | noncurrent versions and delete markers; tags, retention and legal holds in an object's metadata; wrapped data keys of form 1; settings of buckets, such as policy, lifecycle, quota and Object Lock; all identities in one document, with a record for each access key and role; usage in the manifest |
| 3 | later commits | shared shards (feature 1); wrapped data keys of form 2; keyed ETags; \`openlake-restored\`; identities in a root and pages; copies of records; the record \`cluster-version\` |

Users, roles and policies are settings of hidden buckets: see [how identities are stored](identities.md#root-pages-and-records).

This page is generated from the comments above the codecs, most of them in \`native/drive/src/format/\` and \`index/\` (\`npm run generate\`).
`;

/** The page as it should be. */
export function formatPage(): string {
  const sections = codecs.map(([title, file]) => {
    const lines = readSource(`native/drive/src/format/${file}.rs`).split('\n');
    const end = lines.findIndex((line) => !line.startsWith('//!'));
    const text = lines.slice(0, end).map((line) => line.replace(/^\/\/! ?/, ''));
    return `## ${title}\n\n${text.join('\n')}\n`;
  });
  return [introduction, ...sections].join('\n');
}

if (import.meta.main) writeFileSync(join(root, PAGE), formatPage());
