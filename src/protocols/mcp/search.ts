import { asFsError } from '../../base/errno.ts';
import { nameTest } from '../../client/files/file-info.ts';
import type { Files, WalkedFile } from '../../client/files/files.ts';
import {
  SEARCH_BYTES_MAX,
  SEARCH_ENTRIES_MAX,
  SEARCH_FILE_BYTES_MAX,
  SEARCH_LINE_CHARACTERS_MAX,
} from './limits.ts';

export interface SearchRequest {
  readonly path: string;
  /** Part of the name. Upper and lower case are the same. */
  readonly name?: string | undefined;
  /** Text in the content. Upper and lower case are the same. */
  readonly text?: string | undefined;
  readonly limit: number;
}

export interface Found {
  readonly path: string;
  readonly type: string;
  /** The first line that has the text. */
  readonly line?: number;
  readonly excerpt?: string;
}

export interface SearchResult {
  readonly found: readonly Found[];
  /** Why the search has not covered the whole tree. */
  readonly incomplete?: string;
}

/** Searches for a plain text, not a pattern: no input can make it slow. */
export async function search(
  files: Files,
  { path, name, text, limit }: SearchRequest,
  signal: AbortSignal,
): Promise<SearchResult> {
  const found: Found[] = [];
  const matches = nameTest(name ?? '');
  let entries = 0;
  let bytes = 0;
  let denied = 0;
  const onDenied = (): void => void denied++;
  for await (const file of files.walk(path, { signal, onDenied })) {
    signal.throwIfAborted();
    if (++entries > SEARCH_ENTRIES_MAX) {
      return { found, incomplete: `looked at ${SEARCH_ENTRIES_MAX} entries; search a smaller folder` };
    }
    if (!matches(file)) continue;
    const { pathText, type } = file;
    if (text === undefined) {
      found.push({ path: pathText, type });
    } else if (type === 'file' && file.size > 0) {
      if (bytes > SEARCH_BYTES_MAX) {
        return { found, incomplete: `read ${SEARCH_BYTES_MAX} bytes; search a smaller folder` };
      }
      bytes += Math.min(file.size, SEARCH_FILE_BYTES_MAX);
      const match = await firstLineWith(files, file, text.toLowerCase(), signal).catch((thrown: unknown) => {
        if (asFsError(thrown).code !== 'EACCES') throw thrown;
        return onDenied();
      });
      if (match !== undefined) found.push({ path: pathText, type, ...match });
    }
    if (found.length >= limit) return { found, incomplete: `there may be more than ${limit} results` };
  }
  return denied === 0 ? { found } : { found, incomplete: `${denied} files or folders may not be read` };
}

async function firstLineWith(
  files: Files,
  { path }: WalkedFile,
  text: string,
  signal: AbortSignal,
): Promise<{ readonly line: number; readonly excerpt: string } | undefined> {
  const pieces: Uint8Array[] = [];
  try {
    for await (const piece of files.read(path, { end: SEARCH_FILE_BYTES_MAX, signal })) pieces.push(piece);
  } catch (thrown) {
    signal.throwIfAborted();
    // Another client has removed the file.
    if (asFsError(thrown).code === 'ENOENT') return undefined;
    throw thrown;
  }
  const lines = Buffer.concat(pieces).toString('utf8').split('\n');
  const index = lines.findIndex((line) => line.toLowerCase().includes(text));
  const line = lines[index];
  if (line === undefined) return undefined;
  const start = Math.max(0, line.toLowerCase().indexOf(text) - SEARCH_LINE_CHARACTERS_MAX / 4);
  return { line: index + 1, excerpt: line.slice(start, start + SEARCH_LINE_CHARACTERS_MAX) };
}
