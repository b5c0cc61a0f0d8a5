/** The tags of a bucket. */
import { DeleteBucketTaggingCommand, GetBucketTaggingCommand, PutBucketTaggingCommand, type Tag } from '@aws-sdk/client-s3';
import type { Rows } from '../../forms/editors.tsx';
import { rowsOfTags, tagsEditor, tagsOfRows } from '../../forms/tag-rows.ts';
import { defineSetting } from './setting.tsx';

export const tags = defineSetting<Rows<Tag>>({
  title: 'Tags',
  description: 'Labels such as a team or a cost center. They may contain letters, digits, spaces and + - = . _ : / @',
  getAction: 's3:GetBucketTagging',
  putAction: 's3:PutBucketTagging',
  absent: { subresource: 'tagging', draft: [] },
  editor: tagsEditor('bucket'),
  read: async ({ s3 }, Bucket) => rowsOfTags((await s3.send(new GetBucketTaggingCommand({ Bucket }))).TagSet),
  write: ({ s3 }, Bucket, rows) => {
    if (rows.length === 0) return s3.send(new DeleteBucketTaggingCommand({ Bucket }));
    return s3.send(new PutBucketTaggingCommand({ Bucket, Tagging: { TagSet: tagsOfRows(rows) } }));
  },
});
