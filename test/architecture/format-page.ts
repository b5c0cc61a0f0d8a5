/**
 * docs/internals/on-disk-format.md is generated from the layout comments above the codecs, so that the two cannot diverge.
 * `npm run generate` writes it; a test checks that it is current.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readSource, root } from './sources.ts';

const PAGE = 'docs/internals/on-disk-format.md';

/** Codecs in reading order. */
const codecs: readonly (readonly [string, string])[] = [
  ['Drive layout', '../device/location'],
  ['Superblock', 'superblock'],
  ['Roots', 'root'],
  ['Batch', 'batch'],
  ['Segment header', 'segment_open'],
  ['Record', 'record'],
  ['Commit mark and drop record', 'mark_record'],
  ['Freed segment', 'freed_page'],
  ['Checkpoint manifest', 'manifest'],
  ['Drive state', 'state'],
  ['Drive state record', 'state_record'],
  ['Index run', '../index/run_footer'],
  ['Run block', '../index/block'],
  ['Fence pointers', '../index/fences'],
  ['Bloom filter', '../index/filter'],
  ['Run key', '../index/run_key'],
  ['Index row', '../index/row_codec'],
  ['Version in a row', '../index/version_codec'],
  ['Shard reference counts', '../space/shares'],
  ['Internal records', '../acceptor/own_records'],
  ['Layout record', '../acceptor/layout_record'],
  ['Handoff state', '../protocol/handoff_codec'],
  ['Bucket record', '../../../object/src/bucket/record'],
  ['Bucket setting', '../../../object/src/bucket/settings'],
  ['Object metadata', '../../../object/src/metadata'],
  ['Link mark', '../../../object/src/metadata/link_mark'],
  ['Linked buckets', '../../../object/src/link/record/state'],
  ['Link health', '../../../object/src/link/record/health'],
  ['Part manifest', '../../../object/src/multipart/manifest'],
  ['Wrapped data key', '../../../encryption/src/envelope'],
  ['Key of a record copy', '../../../object/src/bucket/copies/place'],
  ['Record copy', '../../../object/src/bucket/copies/copy'],
];

/** Commits whose drives every later version must open; test/cluster/storage/old-drives.test.ts requires a fixture of each. */
export const releasedFormats: readonly { readonly format: number; readonly commit: string; readonly release: string }[] = [
  { format: 1, commit: 'cf78c5e', release: '0.1.0' },
  { format: 2, commit: '54ac2d92', release: 'a later build that reports 0.1.0' },
  { format: 3, commit: '8ff2a777', release: '0.2.0' },
  { format: 4, commit: 'b19badb2', release: '0.3.0' },
  { format: 4, commit: 'e84c7ed1', release: '0.4.0' },
  { format: 4, commit: '9ace3e1b', release: '0.5.0' },
  { format: 4, commit: '9a85f234', release: '0.6.0' },
];

const formatRows = releasedFormats.map(({ format, commit, release }) => `| ${format} | ${commit} | ${release} |`);

const introduction = `# On-disk format

A drive is a directory on XFS or ext4, or a raw block device. Its data is divided into equal [segments](../concepts/space.md#segments),
each of which is free, part of the log, or bulk space. The log is the source of truth, and the index can be rebuilt from it. Integers are
little-endian unless stated otherwise.

\`npm run generate\` builds this page from the comments above the codecs, mostly in \`native/drive/src/format/\` and \`index/\`.

## Format versions

Every release opens the drives of all earlier releases. \`test/fixtures/old-data\` has sample drives of each release.

| Format version | Commit | Release |
|---|---|---|
${formatRows.join('\n')}

Each structure also has its own version number. That of the superblock determines whether a release may open the drive, and is 2 in all
formats. A change that a drive starts to use at run time is a feature flag in the superblock. A release refuses a drive with an unknown
required feature.

| Feature | Set | Supported since |
|---|---|---|
| 1, [shared shards](protocol.md#shared-shards) | before the first shard is shared; never cleared | 0.2.0 |
| 2, [handoff](rebalancing.md#the-handoff-record) | before the drive stores its first handoff state; never cleared | 0.2.0 |

A cluster has records of a format only if its [cluster version](protocol.md#cluster-version) has reached that number.

| Format version | Adds |
|---|---|
| 1 | objects, multipart uploads, bucket records |
| 2 | noncurrent versions and delete markers; tags, retention and legal holds in object metadata; wrapped data keys of form 1; bucket settings such as policy, lifecycle, quota and Object Lock; all identities in one document, with a record per access key and role; usage counters in the checkpoint manifest |
| 3 | shared shards (feature 1); wrapped data keys of form 2; keyed ETags; [CRC64 ETags](decisions/0048-opaque-etags.md); \`openlake-restored\`; [identities in a root and pages](identities.md#root-pages-and-records); copies of records; page headers in part manifests; the record \`cluster-version\`; handoff records (feature 2); [cache buckets](cache.md) |
| 4 | [\`openlake-lost\`](protocol.md#unrecoverable-versions); further pages of unrecoverable keys; [linked buckets](#linked-buckets) |

From cluster version 7, the records of [small objects](protocol.md#small-objects) have fewer data shards than their set. That is no new format,
because every record names its own coding. That version also added rate limits: the bucket setting \`rate-limit\`, the field \`rateLimits\` of
users and roles, and the lines \`requests-per-second\` and \`bytes-per-second\` of their records.

0.6.0 added the records \`revoked/...\` of a [revocation](protocol.md#revocation-during-an-outage). It also wrote the empty record
\`cluster-revocations\`, which later releases ignore.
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
