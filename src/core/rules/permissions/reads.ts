import { EMPTY_BYTES, equalBytes } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isSymlink } from '../../../base/posix.ts';
import type {
  EntryChanges,
  GetXattrsRequest,
  ListXattrReply,
  ReadAt,
  ReadAtReply,
} from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { R_OK, X_OK } from '../../access/permission.ts';
import { isTrustedXattr } from '../../access/rights.ts';
import { denied, isDenial, type KeyRights } from './key-rights.ts';

/**
 * A read is judged by the attributes in its own answer. They are of the same moment as the rest of
 * it, and cost no further row.
 */

type Read = NonNullable<ReadAt['read']>;
type Answer = NonNullable<ReadAtReply['read']>;

/** Runs a read, and returns the part of its answer that the key may see. Throws FsError EACCES. */
export async function screened(key: KeyRights, read: Read, run: () => Promise<Answer>): Promise<Answer> {
  if (read.$case === 'getXattr') {
    // The absence of an attribute is as secret as its value.
    return await run().finally(() => requireXattr(key, read.value.ino, read.value.name));
  }
  const answer = await (key.tree.hidden === undefined ? run() : withoutHiddenTargets(key, await run()));
  const { $case, value } = answer;
  switch ($case) {
    case 'lookup':
      await requireThat(key.may(value.parentAttr!, X_OK));
      return { $case, value: await withListableEdits(key, value.parentAttr!, value) };
    case 'getAttr': {
      await requireThat(key.reaches(value.attr!));
      const next = value.next && { attrs: await only(value.next.attrs, (attr) => key.reaches(attr)) };
      return { $case, value: await withListableEdits(key, value.attr!, { ...value, next }) };
    }
    case 'readDir': {
      await requireThat(key.may(value.attr!, R_OK));
      if (await key.permits(value.attr!, X_OK)) return answer;
      const entries = value.entries.map((entry) => ({ ...entry, attr: undefined }));
      return { $case, value: { ...value, entries } };
    }
    case 'getChunks': {
      await requireThat(key.mayRead(value.attr!));
      const nextFiles = await only(value.nextFiles, ({ attr }) => key.mayRead(attr!));
      return { $case, value: { ...value, nextFiles } };
    }
    case 'listXattr':
      return { $case, value: await screenedList(key, value) };
    case 'getXattrs':
      return {
        $case,
        value: { values: await screenedValues(key, read.value as GetXattrsRequest, value.values) },
      };
    case 'getXattr':
      return answer;
  }
}

/** The content of a symbolic link travels in its attributes. */
async function withoutHiddenTargets(key: KeyRights, answer: Answer): Promise<Answer> {
  const { $case, value } = answer;
  const attrs = 'attr' in value ? [value.attr] : [];
  if ($case === 'readDir') attrs.push(...value.entries.map(({ attr }) => attr));
  if ($case === 'getAttr') attrs.push(...(value.next?.attrs ?? []));
  if ($case === 'getChunks') attrs.push(...value.nextFiles.map(({ attr }) => attr));
  for (const attr of attrs) {
    if (attr === undefined || !isSymlink(attr) || (await key.tree.hidden?.(attr))?.content !== true) continue;
    // Each read of the past decodes its own rows.
    attr.symlinkTarget = EMPTY_BYTES;
  }
  return answer;
}

async function requireThat(verdict: Promise<boolean>): Promise<void> {
  if (!(await verdict)) throw denied();
}

/** The elements that pass a test, in their order. */
export async function only<T>(all: readonly T[], test: (each: T) => Promise<boolean>): Promise<T[]> {
  const passed: T[] = [];
  for (const each of all) if (await test(each)) passed.push(each);
  return passed;
}

/** The edits of a directory have the names of its entries. */
async function withListableEdits<T extends { readonly entryChanges?: EntryChanges | undefined }>(
  key: KeyRights,
  directory: Attr,
  reply: T,
): Promise<T> {
  if (reply.entryChanges === undefined || (await key.may(directory, R_OK))) return reply;
  return { ...reply, entryChanges: undefined };
}

async function requireXattr(key: KeyRights, ino: number, name: Uint8Array, known?: Attr): Promise<void> {
  const attr = known ?? (await key.tree.find(ino));
  if (attr === undefined) throw new FsError('ESTALE', 'no such inode');
  await requireThat(key.reaches(attr));
  await key.checks(() => Promise.resolve(attr)).getxattr(ino as Ino, name);
  if ((await key.tree.hidden?.(attr))?.xattrs.some((each) => equalBytes(each, name))) throw denied();
}

const passes = (check: Promise<void>): Promise<boolean> =>
  check.then(
    () => true,
    (error: unknown) => {
      const isAbsent = error instanceof FsError && (error.code === 'ENODATA' || error.code === 'ESTALE');
      if (isAbsent || isDenial(error)) return false;
      throw error;
    },
  );

/** A list has the values of all its names, or none. */
async function screenedList(key: KeyRights, reply: ListXattrReply): Promise<ListXattrReply> {
  const attr = reply.attr!;
  await requireThat(key.reaches(attr));
  const names = reply.names.filter((name) => !isTrustedXattr(name));
  const readable = await only(names, (name) => passes(requireXattr(key, attr.ino, name, attr)));
  const values = reply.values.filter((_, at) => !isTrustedXattr(reply.names[at]!));
  return { ...reply, names, values: readable.length === names.length ? values : [] };
}

function screenedValues(
  key: KeyRights,
  { inos, name }: GetXattrsRequest,
  values: readonly Uint8Array[],
): Promise<Uint8Array[]> {
  const shown = async (value: Uint8Array, at: number): Promise<Uint8Array> =>
    value.length > 0 && (await passes(requireXattr(key, inos[at]!, name))) ? value : EMPTY_BYTES;
  return Promise.all(values.map(shown));
}
