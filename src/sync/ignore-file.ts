import { isConflictName } from '../base/conflict-name.ts';
import { FsError } from '../base/errno.ts';
import { decodeTextFile, TextFileError } from '../base/text-file.ts';
import type { Files } from '../client/files/files.ts';
import type { LocalEntry, LocalFolder, Unsyncable } from '../ports/local-folder.ts';
import { hashOf } from './content-hash.ts';
import { parentOf, type RemoteEntry, remoteUnchanged, type SyncedEntry } from './entries.ts';
import { reasonOfOne, SyncRefused } from './failures.ts';
import { IgnoreRules } from './ignore-rules.ts';
import { IGNORE_FILE_BYTES_MAX } from './limits.ts';

const IGNORE_FILE = '.ringfsignore';

/** A conflict copy counts too. Otherwise a conflict would send what its patterns have kept here. */
export const isIgnoreFile = (name: string): boolean =>
  name === IGNORE_FILE || (name.startsWith(`${IGNORE_FILE} (`) && isConflictName(name));

/** Whether a change of this path needs no sync, by the `rules` of a scan. */
export function isIgnoredIn(
  rules: ReadonlyMap<string, IgnoreRules>,
  path: string,
  directory: boolean,
): boolean {
  if (isIgnoreFile(path.slice(path.lastIndexOf('/') + 1))) return false;
  let known = parentOf(path);
  while (known !== '' && !rules.has(known)) known = parentOf(known);
  return rules.get(known)?.ignores(path, directory) === true;
}

/** Without its patterns, files would be sent that must stay here. */
export class BadIgnoreFile extends SyncRefused {
  override readonly name = 'BadIgnoreFile';
}

/** An ignore file, as the two sides and the index have it. */
export interface IgnoreFile {
  readonly path: string;
  readonly local: LocalEntry | Unsyncable | undefined;
  readonly remote: RemoteEntry | undefined;
  readonly synced: SyncedEntry | undefined;
}

export interface IgnoreSources {
  readonly local: Pick<LocalFolder, 'readSmall'>;
  /** Follows links within the synced directory, as from `.ringfsignore` to `.gitignore`. */
  readonly files: Files | undefined;
}

interface IgnoreTexts {
  /** What holds when the file has been synced. Both versions, if both sides have changed it. */
  readonly current: readonly string[];
  /** The version that the change of the other side replaces. */
  readonly former: readonly string[];
}

type Version = { readonly text: string } | { readonly failure: BadIgnoreFile };

/** The patterns for the entries of a directory. */
export interface Patterns {
  readonly path: string;
  readonly rules: IgnoreRules;
  /** With the patterns that are about to be replaced. The same object if there are none. */
  readonly formerRules: IgnoreRules;
}

/**
 * Adds the ignore files of a directory to the rules from above it. `texts` has their contents.
 * Throws BadIgnoreFile.
 */
export async function patternsIn(
  sources: IgnoreSources,
  above: Patterns,
  files: readonly IgnoreFile[],
): Promise<Patterns & { readonly texts: readonly string[] }> {
  const versions: IgnoreTexts[] = [];
  for (const file of files) versions.push(await readIgnoreFile(sources, file));
  const texts = [...new Set(versions.flatMap(({ current }) => current))];
  const former = versions.flatMap((version) => version.former);
  const { path } = above;
  const rules = above.rules.inside(path, texts);
  const same = former.length === 0 && above.formerRules === above.rules;
  const formerRules = same ? rules : above.formerRules.inside(path, former.length > 0 ? former : texts);
  return { path, texts, rules, formerRules };
}

/** Reads both sides, so patterns hold before their file has been synced. */
async function readIgnoreFile(sources: IgnoreSources, file: IgnoreFile): Promise<IgnoreTexts> {
  const { path, local, remote, synced } = file;
  if (local?.type === 'unsyncable') throw new BadIgnoreFile(`cannot read ${path}: ${local.reason}`);
  let sameHere = false;
  const here = await versionOf(path, async () => {
    const bytes = isReadable(local) ? await sources.local.readSmall(path, IGNORE_FILE_BYTES_MAX) : undefined;
    sameHere = bytes !== undefined && (await hashOf([bytes])) === synced?.hash;
    return bytes;
  });
  // The target of a link may change while the link stays.
  const sameThere = remote?.type === 'file' && remoteUnchanged(remote, synced);
  if (sameHere && sameThere) return { current: textsOf(here), former: [] };
  const there = await versionOf(`${path} in the cluster`, async () =>
    isReadable(remote) ? await readRemote(sources.files, path) : undefined,
  );
  if (sameHere) return { current: textsOf(there), former: readable(here) };
  if (sameThere) return { current: textsOf(here), former: readable(there) };
  const own = textsOf(here);
  // A file that ignores itself is not synced. It belongs to this machine alone.
  if (new IgnoreRules().inside('', own).ignores(IGNORE_FILE, false)) return { current: own, former: [] };
  return { current: [...own, ...textsOf(there)], former: [] };
}

const isReadable = (entry: LocalEntry | RemoteEntry | undefined): boolean =>
  entry !== undefined && entry.type !== 'directory';

async function readRemote(files: Files | undefined, path: string): Promise<Uint8Array | undefined> {
  if (files === undefined || !(await files.exists(path))) return undefined;
  const { type, size } = await files.stat(path);
  if (type !== 'file') return undefined;
  if (size > IGNORE_FILE_BYTES_MAX) {
    throw new FsError('EFBIG', `it has more than ${IGNORE_FILE_BYTES_MAX} bytes`);
  }
  return await files.readFile(path);
}

async function versionOf(
  name: string,
  read: () => Promise<Uint8Array | undefined>,
): Promise<Version | undefined> {
  try {
    const bytes = await read();
    const text = bytes && decodeTextFile(bytes);
    // Its lines are valid patterns that match nothing, so the ignored files would be sent.
    if (text?.startsWith('{\\rtf')) throw new TextFileError('it is rich text; save it as plain text');
    return text === undefined ? undefined : { text };
  } catch (thrown) {
    const reason = thrown instanceof TextFileError ? thrown.message : reasonOfOne(thrown);
    return { failure: new BadIgnoreFile(`cannot read ${name}: ${reason}`) };
  }
}

const readable = (version: Version | undefined): string[] =>
  version !== undefined && 'text' in version ? [version.text] : [];

function textsOf(version: Version | undefined): string[] {
  if (version !== undefined && 'failure' in version) throw version.failure;
  return readable(version);
}
