import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { PageFile } from '../../ports/page-file.ts';
import { writeAllSync } from './disk-calls.ts';
import { isInMemory } from './in-memory.ts';

/** In the order of preference. /tmp is often small. */
const temporaryFolders = (): string[] => [process.env['TMPDIR'] || [], '/var/tmp', '/tmp'].flat();

export function isWritableFolder(folder: string): boolean {
  try {
    fs.accessSync(folder, fs.constants.W_OK | fs.constants.X_OK);
    return fs.statSync(folder).isDirectory();
  } catch {
    return false;
  }
}

/** A file in memory would count against the limit that it shall relieve. So a disk comes first. */
export function folderForPages(folders: readonly string[] = temporaryFolders()): string {
  const writable = folders.filter(isWritableFolder);
  return writable.find((folder) => !isInMemory(folder)) ?? writable[0] ?? folders[0]!;
}

/** The file loses its name at once. So no other user reads it, and no crash leaves it behind. */
export class TemporaryPageFile implements PageFile {
  #folder: string | undefined;
  #fd: number | undefined;

  constructor(folder: string | undefined) {
    this.#folder = folder;
  }

  read(page: Uint8Array, offset: number): void {
    let done = 0;
    for (let count = 1; this.#fd !== undefined && count > 0 && done < page.length; done += count) {
      count = this.#naming(() => fs.readSync(this.#fd!, page, done, page.length - done, offset + done));
    }
    page.fill(0, done);
  }

  write(page: Uint8Array, offset: number): void {
    this.#naming(() => {
      this.#fd ??= this.#open();
      writeAllSync(this.#fd, page, offset);
    });
  }

  clear(): void {
    if (this.#fd !== undefined) fs.closeSync(this.#fd);
    this.#fd = undefined;
  }

  #open(): number {
    this.#folder ??= folderForPages();
    const file = path.join(this.#folder, `ringfs-scratch-${randomBytes(8).toString('hex')}`);
    const fd = fs.openSync(file, 'wx+', 0o600);
    fs.unlinkSync(file);
    return fd;
  }

  #naming<T>(call: () => T): T {
    try {
      return call();
    } catch (cause) {
      throw new Error(`the scratch file in ${this.#folder} has failed: ${(cause as Error).message}`, {
        cause,
      });
    }
  }
}
