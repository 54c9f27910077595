import * as z from 'zod';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { unchecked } from '../../../client/files/person/as-person.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import { copyRange, removeUpload } from '../../http/parts.ts';
import type { S3Call } from '../call.ts';
import { S3Error } from '../errors.ts';
import { S3_PART_BYTES_MIN, S3_PARTS_MAX } from '../limits.ts';
import { isCrc } from '../objects/combine-crcs.ts';
import { describeFile, type StoredContent, storedContent } from '../objects/content.ts';
import { readDescribed } from '../objects/description.ts';
import { layoutXattrs } from '../objects/part-layout.ts';
import { changedMeanwhile, readChecksum } from '../objects/read-checksum.ts';
import { repeatingReplaced } from '../objects/removed.ts';
import { storeObject } from '../objects/store-object.ts';
import { objectChecksum, type UploadChecksum, uploadChecksum } from '../objects/upload-checksum.ts';
import {
  checksumOfUpload,
  findUpload,
  listParts,
  multipartEtag,
  PART_MODE,
  type Upload,
  type UploadPart,
} from '../objects/uploads.ts';
import {
  type Algorithm,
  algorithmNamed,
  CHECKSUM_PREFIX,
  checksumElement,
  checksumElements,
  checksumsOf,
  checksumType,
} from '../request/checksums.ts';
import { readXml } from '../request/xml-body.ts';
import { xml } from '../xml.ts';

const partSchema = z
  .object({ PartNumber: z.string().regex(/^\s*\d{1,5}\s*$/), ETag: z.string() })
  .catchall(z.string());
const completeSchema = z.object({ Part: z.array(partSchema).min(1).max(S3_PARTS_MAX) });

type WantedPart = z.infer<typeof partSchema>;

/** CompleteMultipartUpload: the object consists of the parts by reference. */
export async function completeMultipart(call: S3Call): Promise<HttpReply> {
  const { http } = call;
  using _slot = await call.placeForXml();
  // The checksums in the headers are those of the object, and not of this body.
  const others = Object.entries(http.headers).filter(([name]) => !name.startsWith(CHECKSUM_PREFIX));
  const request = { ...http, headers: Object.fromEntries(others) };
  const { Part } = await readXml(request, call.signer, 'CompleteMultipartUpload', completeSchema);
  const { etag, checksums = {} } = (await completedBefore(call, Part)) ?? (await completeOnce(call, Part));
  return xml(200, 'CompleteMultipartUploadResult', {
    Location: `/${call.bucketName}/${call.key}`,
    Bucket: call.bucketName,
    Key: call.keyText,
    ETag: `"${etag}"`,
    ...checksumElements(checksums, checksumType(checksums)),
  });
}

const etagOfPart = ({ ETag }: WantedPart): string => ETag.trim().replaceAll('"', '');

/**
 * Clients repeat this request if its answer was lost. By then the object exists. A request that
 * names other parts is no repetition.
 */
async function completedBefore(
  call: S3Call,
  wanted: readonly WantedPart[],
): Promise<StoredContent | undefined> {
  const found = await call.object(await call.bucket(), call.path());
  // She may replace a file that she cannot read. The answer has only what she has sent.
  const { meta } = unchecked(call.tree);
  const stored = found && (await storedContent(meta, found.attr, call.http.signal).catch(unless('ESTALE')));
  if (stored?.upload !== (call.http.query['uploadId'] ?? '')) return undefined;
  return stored.etag === multipartEtag(wanted.map(etagOfPart)) ? stored : undefined;
}

/** A repeated request can overlap the first one, which removes the parts when it is done. */
async function completeOnce(call: S3Call, wanted: readonly WantedPart[]): Promise<StoredContent> {
  try {
    // A late request can replace a part, with the same content if its client has repeated it.
    return await repeatingReplaced(async () => complete(call, await findUpload(call), wanted));
  } catch (thrown) {
    const done = await completedBefore(call, wanted);
    if (done === undefined) throw thrown;
    return done;
  }
}

async function complete(call: S3Call, upload: Upload, wanted: readonly WantedPart[]): Promise<StoredContent> {
  const { tree, http } = call;
  const parts = await chosenParts(call, upload, wanted);
  const size = parts.reduce((sum, { attr }) => sum + attr.size, 0);
  const { 'x-amz-mp-object-size': claimedSize = size } = http.headers;
  if (Number(claimedSize) !== size) {
    throw new S3Error('InvalidRequest', `the parts have ${size} bytes, and not ${claimedSize}`);
  }
  const checksum = chosenChecksum(http.headers, await checksumOfUpload(call, upload));
  const layout: { readonly size: number; readonly checksum: string }[] = [];
  for (const part of parts) {
    const own = checksum === undefined ? '' : await partChecksum(call, part, checksum.algorithm);
    layout.push({ size: part.attr.size, checksum: own });
  }
  const checksums = checksum && { [checksum.algorithm]: await objectChecksum(checksum, layout) };
  checkClaimed(http.headers, checksums ?? {});
  const etag = multipartEtag(parts.map(({ content }) => content.etag ?? ''));
  const content = { etag, checksums, upload: upload.id };
  const described = await readDescribed(tree.meta, upload.attr, http.signal);
  await storeObject(call, call.path(), {
    content: [],
    sourceMode: parts.reduce((mode, { attr }) => mode & attr.mode, PART_MODE),
    prepare: async (file) => {
      let offset = 0;
      for (const { attr } of parts) {
        await copyRange(call, attr, { start: 0, end: attr.size }, { file, offset });
        offset += attr.size;
      }
    },
    describe: () => describeFile({ ...described, ...layoutXattrs(layout) }, content),
  });
  // The object exists, so its upload must go even if the client has gone.
  await removeUpload({ tree, ctx: { caller: call.ctx.caller } }, upload.entry, upload.attr.ino as Ino);
  return content;
}

/** The checksum of the upload. If it has none, the one that this request claims. */
function chosenChecksum(
  headers: HttpRequest['headers'],
  ofUpload: UploadChecksum | undefined,
): UploadChecksum | undefined {
  const type = headers['x-amz-checksum-type']?.toUpperCase();
  if (ofUpload !== undefined) {
    if (type === undefined || type === ofUpload.type) return ofUpload;
    throw new S3Error('BadDigest', `the upload was begun with the checksum type ${ofUpload.type}`);
  }
  const [claimed] = Object.entries(checksumsOf(headers));
  if (claimed === undefined) return undefined;
  const [name, value] = claimed;
  const whole = isCrc(name) && !value.includes('-');
  return uploadChecksum(algorithmNamed(name), type ?? (whole ? 'FULL_OBJECT' : 'COMPOSITE'));
}

/** Throws BadDigest. Clients may leave out the number of parts behind a composite checksum. */
function checkClaimed(headers: HttpRequest['headers'], found: Readonly<Record<string, string>>): void {
  for (const [name, claimed] of Object.entries(checksumsOf(headers))) {
    const value = found[name];
    if (claimed === value || claimed === value?.split('-')[0]) continue;
    throw new S3Error(
      'BadDigest',
      value === undefined
        ? `the checksum of the upload is not ${name}`
        : `the ${name} of the object is ${value}, and not ${claimed}`,
    );
  }
}

/** A part that came without this checksum is read. */
const partChecksum = async (call: S3Call, part: UploadPart, algorithm: Algorithm): Promise<string> =>
  part.content.checksums?.[algorithm] ??
  (await readChecksum(call, part.attr, algorithm)) ??
  changedMeanwhile();

/** Throws InvalidPart, InvalidPartOrder, EntityTooSmall. */
async function chosenParts(
  call: S3Call,
  upload: Upload,
  wanted: readonly WantedPart[],
): Promise<UploadPart[]> {
  const numbers = wanted.map(({ PartNumber }) => Number(PartNumber));
  if (numbers.some((number, i) => i > 0 && number <= numbers[i - 1]!)) {
    throw new S3Error('InvalidPartOrder', 'the parts must be in the order of their numbers');
  }
  const present = await listParts(call, upload, { after: 0, countMax: S3_PARTS_MAX });
  const byNumber = new Map(present.map((part) => [part.number, part]));
  return wanted.map((asked, i) => {
    const number = numbers[i]!;
    const part = byNumber.get(number);
    if (part === undefined || part.content.etag !== etagOfPart(asked)) {
      throw new S3Error('InvalidPart', `part ${number} is missing, or has another ETag`);
    }
    for (const [name, value] of Object.entries(part.content.checksums ?? {})) {
      const claimed = asked[checksumElement(name)]?.trim() ?? '';
      if (claimed !== '' && claimed !== value) {
        throw new S3Error('InvalidPart', `the ${name} of part ${number} is ${value}, and not ${claimed}`);
      }
    }
    if (i < wanted.length - 1 && part.attr.size < S3_PART_BYTES_MIN) {
      throw new S3Error(
        'EntityTooSmall',
        `part ${number} has less than ${S3_PART_BYTES_MIN} bytes, and is not the last`,
      );
    }
    return part;
  });
}
