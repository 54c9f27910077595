import { randomBytes } from 'node:crypto';
import { lchown, link, mkdir, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { assert } from '../../base/assert.ts';
import {
  type ByteRange,
  type ObjectStore,
  ObjectStoreError,
  type PutOptions,
  UnreadableObjectError,
} from '../../ports/object-store.ts';
import { syncDirectory } from '../os/sync-directory.ts';
import { unlessCode } from '../os/system-errors.ts';

const DRAFT = '.draft-';
/** A draft of this age is that of a process that has died. A listing deletes it. */
const DRAFT_AGE_MS_MAX = 3_600_000;

const isAbsence = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT';

async function renameIfAbsent(draft: string, target: string): Promise<void> {
  await link(draft, target).catch(async (error: NodeJS.ErrnoException) => {
    // Some file systems, such as FAT, have no hard links.
    if (error.code !== 'EEXIST') await rename(draft, target);
  });
  await rm(draft, { force: true });
}

/**
 * Objects as files below a folder. It makes that folder, but none above it. So nothing is written
 * where a disk is not mounted.
 */
export class FolderStore implements ObjectStore {
  readonly #root: string;
  /** Folders whose names are durable. */
  readonly #made = new Set<string>();

  constructor(root: string) {
    this.#root = path.resolve(root);
  }

  async put(name: string, bytes: Uint8Array, { ifAbsent = false }: PutOptions = {}): Promise<void> {
    const target = this.#fileOf(name);
    const folder = path.dirname(target);
    const draft = path.join(folder, `${DRAFT}${randomBytes(8).toString('hex')}`);
    try {
      await this.#make(folder);
      await writeFile(draft, bytes, { flag: 'wx', mode: 0o600, flush: true });
      await this.#giveAway(draft);
      await (ifAbsent ? renameIfAbsent : rename)(draft, target);
      await syncDirectory(folder);
    } catch (error) {
      this.#made.clear();
      await rm(draft, { force: true }).catch(() => undefined);
      throw this.#failure(error);
    }
  }

  async #make(folder: string): Promise<void> {
    if (this.#made.has(folder)) return;
    if (folder !== this.#root) await this.#make(path.dirname(folder));
    await mkdir(folder, { mode: 0o700 }).catch(unlessCode('EEXIST'));
    if (folder !== this.#root) await this.#giveAway(folder);
    await syncDirectory(path.dirname(folder));
    this.#made.add(folder);
  }

  /** What root makes belongs to the owner of the folder, such as the user of a server. */
  async #giveAway(file: string): Promise<void> {
    if (process.getuid?.() !== 0) return;
    const { uid, gid } = await stat(this.#root);
    // Some file systems have one owner for all files, and refuse the call.
    if (uid !== 0) await lchown(file, uid, gid).catch(unlessCode('EPERM'));
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    try {
      await using file = await open(this.#fileOf(name), 'r');
      if (range === undefined) return await file.readFile();
      const bytes = Buffer.allocUnsafe(range.length);
      return bytes.subarray(0, (await file.read(bytes, 0, bytes.length, range.offset)).bytesRead);
    } catch (error) {
      if (isAbsence(error)) return undefined;
      throw this.#failure(
        error,
        (error as NodeJS.ErrnoException).code === 'EIO' ? UnreadableObjectError : ObjectStoreError,
      );
    }
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await rm(this.#fileOf(name), { force: true }).catch((error: unknown) => {
        throw this.#failure(error);
      });
    }
  }

  list(prefix: string, after = ''): AsyncIterable<string> {
    return this.#below(prefix.slice(0, prefix.lastIndexOf('/') + 1), prefix, after);
  }

  /** `folder` is empty or ends with a slash. */
  async *#below(folder: string, prefix: string, after: string): AsyncIterableIterator<string> {
    const entries = await readdir(path.join(this.#root, folder), { withFileTypes: true }).catch(
      (error: unknown) => {
        // A deeper folder was just listed. If it is gone, its disk may be.
        if (isAbsence(error) && folder.length <= prefix.length) return [];
        throw this.#failure(error);
      },
    );
    for (const name of entries
      .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? '/' : ''}`)
      .sort()) {
      if (name.startsWith(DRAFT, folder.length)) await this.#deleteIfOld(path.join(this.#root, name));
      else if (!name.startsWith(prefix)) continue;
      else if (!name.endsWith('/')) {
        if (name > after) yield name;
      } else if (name > after || after.startsWith(name)) yield* this.#below(name, prefix, after);
    }
  }

  async #deleteIfOld(draft: string): Promise<void> {
    const { mtimeMs = Date.now() } = await stat(draft).catch(() => ({ mtimeMs: undefined }));
    if (Date.now() - mtimeMs > DRAFT_AGE_MS_MAX) await rm(draft, { force: true }).catch(() => undefined);
  }

  /** Objects are private, so the owner of the folder cannot read those of another user. */
  async warnings(): Promise<string[]> {
    const owner = (await stat(this.#root).catch(() => undefined))?.uid;
    if (owner === undefined || [owner, 0].includes(process.getuid?.() ?? 0)) return [];
    return [`${this.#root} belongs to the user ${owner}, who cannot read what this user writes there`];
  }

  close(): void {
    this.#made.clear();
  }

  #fileOf(name: string): string {
    const file = path.join(this.#root, name);
    assert(file.startsWith(path.join(this.#root, '/')), 'an object lies inside its folder');
    return file;
  }

  #failure(cause: unknown, Kind = ObjectStoreError): ObjectStoreError {
    return new Kind(`${this.#root}: ${(cause as Error).message}`, { cause });
  }
}
