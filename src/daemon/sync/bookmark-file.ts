import { readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import { writeStateFileSync } from '../../io/os/state-file.ts';
import { syncDirectorySync } from '../../io/os/sync-directory.ts';
import type { Bookmark, BookmarkStore } from '../../sync/bookmark.ts';

const schema = z.object({
  format: z.literal(1),
  ino: z.number(),
  reader: z.string(),
  sec: z.number(),
  cursor: z.string().min(1),
  listings: z.array(z.tuple([z.string(), z.string()])),
});

/** `bookmark.json` of a synced folder. Without it, a sync is slower, and does the same. */
export class BookmarkFile implements BookmarkStore {
  readonly #file: string;
  /** What the file had when it was last read or written. */
  #text: string | undefined;

  constructor(file: string) {
    this.#file = file;
  }

  read(): Bookmark | undefined {
    try {
      this.#text = readFileSync(this.#file, 'utf8');
      return schema.parse(JSON.parse(this.#text));
    } catch {
      return undefined;
    }
  }

  write(bookmark: Bookmark | undefined): void {
    const text = bookmark && `${JSON.stringify({ format: 1, ...bookmark })}\n`;
    if (text === undefined) {
      rmSync(this.#file, { force: true });
      syncDirectorySync(path.dirname(this.#file));
    } else if (text !== this.#text) writeStateFileSync(this.#file, text);
    this.#text = text;
  }
}
