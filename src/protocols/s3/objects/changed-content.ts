import { LruMap } from '../../../base/lru-map.ts';
import { versionOf } from '../../../client/files/file-info.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { S3_COMPUTED_MD5_BYTES_MAX, S3_COMPUTED_MD5S_MAX } from '../limits.ts';
import { METADATA } from './description.ts';
import { type Reading, readChecksum } from './read-checksum.ts';
import type { TextXattrs } from './text-xattrs.ts';

/**
 * Backup tools keep the time and the hash of a file in its user metadata, and trust them. At S3,
 * new content never has old metadata. Here a mount can change the content alone. So such metadata
 * is brought up to date in each answer, or left out.
 */

/** Names with a word for a hash, a size or a time of change, such as `src_last_modified_millis`. */
const OF_CONTENT =
  /md5|sha-?\d|crc-?\d|blake\d|mtime|modified|modtime|che?c?ksum|(^|[^a-z])(hash|digest|etag|size|length|ctime)($|[^a-z])/;
/** rclone and s3fs: seconds since 1970. */
const MTIME = `${METADATA}mtime`;
/** rclone: in base64. */
const RCLONE_MD5 = `${METADATA}md5chksum`;
/** s3cmd and MinIO's mc: fields such as `mode:33188/mtime:1577836800`. */
const S3CMD_FIELDS = `${METADATA}s3cmd-attrs`;
const MC_FIELDS = `${METADATA}mc-attrs`;

/** MD5s of changed files, in base64, by version. */
export class ComputedMd5s {
  readonly #known = new LruMap<string, string>(S3_COMPUTED_MD5S_MAX);

  known(attr: Attr): string | undefined {
    return this.#known.get(versionOf(attr));
  }

  /** Reads the file, unless it is too large. Undefined then, and while the file keeps changing. */
  async compute(call: Reading, attr: Attr): Promise<string | undefined> {
    const known = this.known(attr);
    if (known !== undefined || attr.size > S3_COMPUTED_MD5_BYTES_MAX) return known;
    const md5 = await readChecksum(call, attr, 'md5');
    if (md5 !== undefined) this.#known.set(versionOf(attr), md5);
    return md5;
  }
}

/** Whether rclone or s3cmd has uploaded the object. s3fs also writes a mode, and needs no MD5. */
export const wantsMd5 = (described: TextXattrs): boolean =>
  S3CMD_FIELDS in described || wantsRcloneMd5(described);

const wantsRcloneMd5 = (described: TextXattrs): boolean =>
  RCLONE_MD5 in described || (MTIME in described && !(`${METADATA}mode` in described));

/** Without an MD5, s3cmd compares only sizes. One that matches no file makes it transfer. */
const md5ForS3cmd = (attr: Attr, md5: string | undefined): string =>
  md5 === undefined ? `unknown.${attr.ino}.${attr.dataVersion}` : Buffer.from(md5, 'base64').toString('hex');

/** Whether s3cmd may be asking for an MD5 that the metadata lacks. It sends no User-Agent. */
export const lacksS3cmdMd5 = ({ method, headers }: HttpRequest, described: TextXattrs): boolean =>
  method === 'HEAD' && headers['user-agent'] === undefined && !(S3CMD_FIELDS in described);

export const withS3cmdMd5 = (described: TextXattrs, attr: Attr, md5: string | undefined): TextXattrs => ({
  ...described,
  [S3CMD_FIELDS]: `md5:${md5ForS3cmd(attr, md5)}`,
});

/**
 * The description of a file whose content has changed since its upload. `md5` is that of the new
 * content, if it is known. `compared`: the client may use the answer to decide on a transfer.
 */
export function afterChange(
  described: TextXattrs,
  attr: Attr,
  { md5, compared }: { readonly md5: string | undefined; readonly compared: boolean },
): TextXattrs {
  const result = Object.fromEntries(
    Object.entries(described).filter(
      ([name]) => !name.startsWith(METADATA) || !OF_CONTENT.test(name.slice(METADATA.length)),
    ),
  );
  if (/^-?\d{1,10}(\.\d+)?$/.test(described[MTIME] ?? '') && attr.mtimeSec >= 0) {
    result[MTIME] = `${attr.mtimeSec}.${String(attr.mtimeNsec).padStart(9, '0')}`;
  }
  if (md5 !== undefined && wantsRcloneMd5(described)) result[RCLONE_MD5] = md5;
  const hex = md5 !== undefined || compared ? md5ForS3cmd(attr, md5) : undefined;
  for (const name of [S3CMD_FIELDS, MC_FIELDS]) {
    const fields = described[name]?.split('/').filter((field) => !OF_CONTENT.test(field.split(':')[0] ?? ''));
    if (fields === undefined) continue;
    if (name === S3CMD_FIELDS && hex !== undefined) fields.push(`md5:${hex}`);
    result[name] = [...fields, `mtime:${attr.mtimeSec}`].join('/');
  }
  return result;
}
