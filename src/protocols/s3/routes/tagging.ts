import * as z from 'zod';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../ports/http.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { S3_BUCKET_TAGS_MAX, S3_OBJECT_TAGS_MAX } from '../limits.ts';
import { repeatingReplaced } from '../objects/removed.ts';
import { TAGS, tagsIn, tagsXattr } from '../objects/tags.ts';
import { readXattr, removeXattrs, type TextXattrs, writeXattrs } from '../objects/text-xattrs.ts';
import { readXml } from '../request/xml-body.ts';
import { xml } from '../xml.ts';

const taggingSchema = z.object({
  TagSet: z.union([
    z.object({ Tag: z.array(z.object({ Key: z.string(), Value: z.string().default('') })) }),
    z
      .string()
      .regex(/^\s*$/)
      .transform(() => ({ Tag: [] })),
  ]),
});

const isOfBucket = ({ key }: S3Call): boolean => key === '';

const tagged = (call: S3Call): Promise<Attr> => (isOfBucket(call) ? call.bucket() : call.existingObject());

/** GetObjectTagging and GetBucketTagging. */
export async function getTagging(call: S3Call): Promise<HttpReply> {
  const tags = await repeatingReplaced(async () =>
    tagsIn(await readXattr(call.tree.meta, await tagged(call), TAGS, call.http.signal)),
  );
  if (tags.length === 0 && isOfBucket(call)) throw new S3Error('NoSuchTagSet', 'the bucket has no tags');
  return xml(200, 'Tagging', { TagSet: { Tag: tags } });
}

/** PutObjectTagging and PutBucketTagging. The content, its time and its ETag stay. */
export async function putTagging(call: S3Call): Promise<HttpReply> {
  using _slot = await call.placeForXml();
  const { TagSet } = await readXml(call.http, call.signer, 'Tagging', taggingSchema);
  await setTags(call, tagsXattr(TagSet.Tag, isOfBucket(call) ? S3_BUCKET_TAGS_MAX : S3_OBJECT_TAGS_MAX));
  return { status: isOfBucket(call) ? 204 : 200 };
}

/** DeleteObjectTagging and DeleteBucketTagging. */
export async function deleteTagging(call: S3Call): Promise<HttpReply> {
  await setTags(call, {});
  return { status: 204 };
}

const setTags = (call: S3Call, xattrs: TextXattrs): Promise<void> =>
  repeatingReplaced(async () => {
    const attr = await tagged(call);
    await (TAGS in xattrs ? writeXattrs(call, attr, xattrs) : removeXattrs(call, attr, [TAGS]));
  });
