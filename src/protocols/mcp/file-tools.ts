import { buffer } from 'node:stream/consumers';
import type { McpServer } from '@modelcontextprotocol/server';
import * as z from 'zod';
import { FsError } from '../../base/errno.ts';
import { infoOf } from '../../client/files/file-info.ts';
import type { Files, NamedFile } from '../../client/files/files.ts';
import { ADDS, answering, DESTROYS, described, READS } from './answers.ts';
import {
  LIST_ENTRIES_MAX,
  PATH_CHARACTERS_MAX,
  READ_BYTES_DEFAULT,
  READ_BYTES_MAX,
  SEARCH_PATTERN_CHARACTERS_MAX,
  SEARCH_RESULTS_MAX,
  WRITE_CHARACTERS_MAX,
} from './limits.ts';
import { search } from './search.ts';

const path = z.string().min(1).max(PATH_CHARACTERS_MAX);
const folder = path.default('/').describe('Folder; / is the top');
const pattern = z.string().min(1).max(SEARCH_PATTERN_CHARACTERS_MAX).optional();
const encoding = z.enum(['text', 'base64']);

export function addReadingTools(server: McpServer, files: Files): void {
  server.registerTool(
    'list_files',
    {
      title: 'List a folder',
      description: `Entries of a folder in the order of their names, up to ${LIST_ENTRIES_MAX}.`,
      inputSchema: {
        path: folder,
        after: z.string().max(PATH_CHARACTERS_MAX).optional().describe('`next` of the answer before'),
        limit: z.int().min(1).max(LIST_ENTRIES_MAX).default(200),
      },
      annotations: READS,
    },
    (page, { mcpReq: { signal } }) => answering(() => listPage(files, page, signal)),
  );
  server.registerTool(
    'read_file',
    {
      title: 'Read a file',
      description:
        'A range of a file. Content that is not UTF-8 comes as base64. `next` is the offset at which to go on.',
      inputSchema: {
        path,
        offset: z.int().min(0).default(0),
        length: z.int().min(1).max(READ_BYTES_MAX).default(READ_BYTES_DEFAULT),
        encoding: encoding.optional().describe('Default: text if the bytes are UTF-8'),
      },
      annotations: READS,
    },
    (range, { mcpReq: { signal } }) => answering(() => readRange(files, range, signal)),
  );
  server.registerTool(
    'stat_file',
    {
      title: 'Describe a file',
      description: 'Type, size, mode, time and version of a file, folder or symbolic link.',
      inputSchema: { path },
      annotations: READS,
    },
    ({ path }, { mcpReq: { signal } }) =>
      answering(async () => described(await files.stat(path, { followLinks: false, signal }))),
  );
  server.registerTool(
    'search_files',
    {
      title: 'Search files',
      description:
        'Finds files below a folder by a part of the name, by text in the content, or both. Case does not matter.',
      inputSchema: {
        path: folder,
        name: pattern,
        text: pattern,
        limit: z.int().min(1).max(SEARCH_RESULTS_MAX).default(50),
      },
      annotations: READS,
    },
    (request, { mcpReq: { signal } }) => answering(() => search(files, request, signal)),
  );
}

export function addWritingTools(server: McpServer, files: Files): void {
  server.registerTool(
    'write_file',
    {
      title: 'Write a file',
      description:
        'Creates a file, or replaces it as a whole. Missing folders are created. With `version`, only if the file still has it.',
      inputSchema: {
        path,
        content: z.string().max(WRITE_CHARACTERS_MAX),
        encoding: encoding.default('text'),
        version: z
          .string()
          .max(64)
          .nullable()
          .optional()
          .describe('`version` of stat_file or read_file; null: only if there is no such file'),
      },
      annotations: { ...DESTROYS, idempotentHint: true },
    },
    ({ path, content, encoding, version }, { mcpReq: { signal } }) =>
      answering(async () => {
        const bytes = encoding === 'text' ? content : fromBase64(content);
        return described(await files.write(path, bytes, { parents: true, ifVersion: version, signal }));
      }),
  );
  server.registerTool(
    'make_folder',
    {
      title: 'Make a folder',
      description: 'Creates a folder and its missing parents. An existing folder stays as it is.',
      inputSchema: { path },
      annotations: { ...ADDS, idempotentHint: true },
    },
    ({ path }, { mcpReq: { signal } }) =>
      answering(async () => {
        await files.mkdir(path, { parents: true, signal });
        return { made: path };
      }),
  );
  server.registerTool(
    'move_file',
    {
      title: 'Move or rename',
      description: 'Moves a file or a folder. An existing target is only replaced with `replace`.',
      inputSchema: { from: path, to: path, replace: z.boolean().default(false) },
      annotations: DESTROYS,
    },
    ({ from, to, replace }, { mcpReq: { signal } }) =>
      answering(async () => {
        await files.rename(from, to, { noReplace: !replace, signal });
        return { moved: from, to };
      }),
  );
  server.registerTool(
    'remove_file',
    {
      title: 'Remove',
      description: 'Removes a file or an empty folder; with `recursive` a folder and all that is in it.',
      inputSchema: { path, recursive: z.boolean().default(false) },
      annotations: DESTROYS,
    },
    ({ path, recursive }, { mcpReq: { signal } }) =>
      answering(async () => {
        await files.remove(path, { recursive, signal });
        return { removed: path };
      }),
  );
}

async function listPage(
  files: Files,
  { path, after, limit }: { path: string; after?: string | undefined; limit: number },
  signal: AbortSignal,
): Promise<object> {
  const entries: object[] = [];
  let last: string | undefined;
  for await (const file of files.list(path, { after: after && nameAt(after), signal })) {
    if (entries.length === limit) return { entries, next: last };
    entries.push({ name: file.name, ...described(file) });
    last = cursorOf(file);
  }
  return { entries };
}

/** A name that is not UTF-8 is given by its bytes, after a slash. No name has one. */
const cursorOf = ({ name, rawName }: NamedFile): string =>
  Buffer.from(name).equals(rawName) ? name : `/${Buffer.from(rawName).toString('hex')}`;

const nameAt = (cursor: string): string | Uint8Array =>
  cursor.startsWith('/') ? Buffer.from(cursor.slice(1), 'hex') : cursor;

interface Range {
  readonly path: string;
  readonly offset: number;
  readonly length: number;
  readonly encoding?: 'text' | 'base64' | undefined;
}

async function readRange(
  files: Files,
  { path, offset, length, encoding }: Range,
  signal: AbortSignal,
): Promise<object> {
  await using file = await files.open(path, { signal });
  const { size, version } = infoOf(await file.hold(offset + length));
  const bytes = await buffer(file.stream(offset, Math.min(offset + length, size)));
  const end = offset + bytes.length;
  const text = encoding === 'base64' ? undefined : textIn(bytes, end < size);
  if (text === undefined && encoding === 'text') {
    throw new FsError('EINVAL', 'the content is not UTF-8; ask for base64', { path });
  }
  const read = text === undefined ? end : offset + Buffer.byteLength(text);
  return {
    size,
    version,
    offset,
    ...(read < size ? { next: read } : {}),
    ...(text === undefined
      ? { encoding: 'base64', content: bytes.toString('base64') }
      : { encoding: 'text', content: text }),
  };
}

/** Undefined if the bytes are not UTF-8. `cut`: the last character may be incomplete. */
function textIn(bytes: Uint8Array, cut: boolean): string | undefined {
  try {
    const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
    const text = decoder.decode(bytes, { stream: cut });
    return text === '' && bytes.length > 0 ? undefined : text;
  } catch {
    return undefined;
  }
}

function fromBase64(content: string): Uint8Array {
  if (!/^[A-Za-z0-9+/\s]*={0,2}$/.test(content.trimEnd())) {
    throw new FsError('EINVAL', 'the content is not base64');
  }
  return Buffer.from(content, 'base64');
}
