import { versionOf } from '../../../client/files/file-info.ts';
import type { HttpReply } from '../../../ports/http.ts';
import { uploadOf } from '../../http/places.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { describeFile } from '../objects/content.ts';
import { describedBy } from '../objects/description.ts';
import { storeDirectory, storeObject } from '../objects/store-object.ts';
import { checksumHeaders, checksumType } from '../request/checksums.ts';
import { ObjectBody } from '../request/object-body.ts';

export const contentOfDirectory = (): S3Error =>
  new S3Error('InvalidArgument', 'an object whose key ends with a slash is a directory, and has no content');

/** PutObject. */
export async function putObject(call: S3Call): Promise<HttpReply> {
  const { http, context } = call;
  const path = call.path();
  const described = describedBy(http.headers);
  const body = new ObjectBody(http, call.signer);
  const stored = (more: Readonly<Record<string, string>>): HttpReply => {
    const { etag, checksums } = body.found;
    const headers = { etag: `"${etag}"`, ...more, ...checksumHeaders(checksums, checksumType(checksums)) };
    return { status: 200, headers };
  };
  using _slot = await context.gateway.place(uploadOf(http), http.signal);
  if (path.directory) {
    for await (const data of body) if (data.length > 0) throw contentOfDirectory();
    await storeDirectory(call, path, described);
    return stored({});
  }
  const { attr } = await storeObject(call, path, {
    content: body,
    describe: () => describeFile(described, body.found),
  });
  return stored({ 'x-ringfs-version': versionOf(attr) });
}
