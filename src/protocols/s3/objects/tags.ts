import { S3Error } from '../errors.ts';
import { S3_OBJECT_TAGS_MAX, S3_TAG_KEY_LENGTH_MAX, S3_TAG_VALUE_LENGTH_MAX } from '../limits.ts';
import type { TextXattrs } from './text-xattrs.ts';

/** Extended attribute with the tags of an object or bucket, written as the query of a URL. */
export const TAGS = 'user.s3.tags';

export interface Tag {
  readonly Key: string;
  readonly Value: string;
}

/** The tags in the attribute or in `x-amz-tagging`, in the order of their keys. */
export function tagsIn(text = ''): Tag[] {
  // The first `&` keeps a question mark at the start of a key.
  const query = new URLSearchParams(`&${Buffer.from(text, 'latin1').toString()}`);
  query.sort();
  return [...query].map(([Key, Value]) => ({ Key, Value }));
}

/** The attribute for these tags, or none if there are no tags. Throws InvalidTag. */
export function tagsXattr(tags: readonly Tag[], tagsMax: number): TextXattrs {
  const refuse = (message: string): never => {
    throw new S3Error('InvalidTag', message);
  };
  if (tags.length > tagsMax) refuse(`at most ${tagsMax} tags are allowed`);
  if (new Set(tags.map(({ Key }) => Key)).size < tags.length) refuse('two tags have the same key');
  if (tags.some(({ Key }) => Key === '' || Key.length > S3_TAG_KEY_LENGTH_MAX)) {
    refuse(`the key of a tag has 1 to ${S3_TAG_KEY_LENGTH_MAX} characters`);
  }
  if (tags.some(({ Value }) => Value.length > S3_TAG_VALUE_LENGTH_MAX)) {
    refuse(`the value of a tag has at most ${S3_TAG_VALUE_LENGTH_MAX} characters`);
  }
  if (tags.length === 0) return {};
  // Only the characters of the syntax are encoded. So the largest set fits into one attribute.
  const encoded = (text: string): string => text.replaceAll(/[%&=+]/g, encodeURIComponent);
  const query = tags.map(({ Key, Value }) => `${encoded(Key)}=${encoded(Value)}`).join('&');
  return { [TAGS]: Buffer.from(query).toString('latin1') };
}

/** The attribute for `x-amz-tagging`. Throws InvalidTag. */
export const tagsOfHeader = (header: string | undefined): TextXattrs =>
  tagsXattr(tagsIn(header), S3_OBJECT_TAGS_MAX);
