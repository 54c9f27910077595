import { concatBytes } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory, O_APPEND, O_RDONLY, O_RDWR, O_TRUNC } from '../../../src/base/posix.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { FileHandle } from '../../../src/ports/file-system.ts';
import { bytes, ROOT, text } from './vfs-fixture.ts';

export interface OpenedFile {
  readonly ino: Ino;
  readonly handle: FileHandle;
}

/** Uses the VFS over the real metadata client by paths. The caller moves the time. */
export class PathUser {
  readonly vfs: Vfs;
  readonly meta: MetaClient;

  constructor(vfs: Vfs, meta: MetaClient) {
    this.vfs = vfs;
    this.meta = meta;
  }

  async stat(path: string): Promise<Attr> {
    return path === ''
      ? await this.meta.getattr(ROOT_INO)
      : await this.vfs.lookup(ROOT, ...(await this.#entry(path)));
  }

  async ino(path: string): Promise<Ino> {
    return (await this.stat(path)).ino as Ino;
  }

  async #entry(path: string): Promise<[parent: Ino, name: Uint8Array]> {
    const slash = path.lastIndexOf('/');
    return [await this.ino(path.slice(0, Math.max(0, slash))), bytes(path.slice(slash + 1))];
  }

  /** Creates the file if it does not exist. */
  async open(path: string, flags = 0): Promise<OpenedFile> {
    const [parent, name] = await this.#entry(path);
    const ino = (await this.meta.lookup(parent, name))?.ino as Ino | undefined;
    if (ino !== undefined) return { ino, handle: (await this.vfs.open(ROOT, ino, O_RDWR | flags)).handle };
    const { attr, handle } = await this.vfs.create(ROOT, parent, name, 0o644, O_RDWR | flags);
    return { ino: attr.ino as Ino, handle };
  }

  /** Writes and commits, as close(2) of a duplicate does. */
  async write({ ino, handle }: OpenedFile, offset: number, content: string): Promise<void> {
    await this.vfs.write(ROOT, ino, handle, offset, bytes(content));
    await this.vfs.flush(ROOT, ino, handle);
  }

  async #change(path: string, flags: number, offset: number, content: string): Promise<void> {
    const file = await this.open(path, flags);
    await this.write(file, offset, content);
    await this.vfs.release(file.ino, file.handle);
  }

  put(path: string, content: string): Promise<void> {
    return this.#change(path, O_TRUNC, 0, content);
  }

  patch(path: string, offset: number, content: string): Promise<void> {
    return this.#change(path, 0, offset, content);
  }

  append(path: string, content: string): Promise<void> {
    return this.#change(path, O_APPEND, 0, content);
  }

  async cp(from: string, to: string): Promise<void> {
    const [source, target] = [await this.open(from), await this.open(to)];
    await this.vfs.copyFileRange(ROOT, { ...source, offset: 0 }, { ...target, offset: 0 }, 1 << 20);
    for (const { ino, handle } of [source, target]) await this.vfs.release(ino, handle);
  }

  /** Asks for attributes, as the kernel does for the first page. */
  async ls(path: string): Promise<string[]> {
    const ino = await this.ino(path);
    const handle = await this.vfs.opendir(ROOT, ino);
    const entries = await this.vfs.readdir(ROOT, ino, handle, 0, 1024, true);
    await this.vfs.releasedir(ino, handle);
    return entries.slice(2).map(({ name }) => text(name));
  }

  async mkdir(path: string): Promise<void> {
    await this.vfs.mkdir(ROOT, ...(await this.#entry(path)), 0o755);
  }

  async rm(path: string): Promise<void> {
    const entry = await this.#entry(path);
    await (isDirectory(await this.stat(path))
      ? this.vfs.rmdir(ROOT, ...entry)
      : this.vfs.unlink(ROOT, ...entry));
  }

  async mv(from: string, to: string, flags = 0): Promise<void> {
    await this.vfs.rename(ROOT, ...(await this.#entry(from)), ...(await this.#entry(to)), flags);
  }

  async ln(from: string, to: string): Promise<void> {
    await this.vfs.link(ROOT, await this.ino(from), ...(await this.#entry(to)));
  }

  async chmod(path: string, mode: number): Promise<void> {
    await this.vfs.setattr(ROOT, await this.ino(path), { mode });
  }

  async read({ ino, handle }: OpenedFile): Promise<string> {
    return text(concatBytes(await this.vfs.read(ROOT, ino, handle, 0, 1 << 20)));
  }

  async cat(path: string): Promise<string> {
    return await this.#content(await this.ino(path));
  }

  async #content(ino: Ino): Promise<string> {
    const { handle } = await this.vfs.open(ROOT, ino, O_RDONLY);
    const content = await this.read({ ino, handle });
    await this.vfs.release(ino, handle);
    return content;
  }

  /** The content of each file by its path. An empty directory has the content `/`. */
  async tree(directory = ROOT_INO, prefix = ''): Promise<Record<string, string>> {
    const found: Record<string, string> = {};
    for (const entry of (await this.meta.readdir(directory, bytes(''), 1024, false)).entries) {
      const path = prefix + text(entry.name);
      const ino = entry.ino as Ino;
      const attr = await this.meta.getattr(ino);
      if (isDirectory(attr)) {
        Object.assign(found, attr.size === 0 ? { [path]: '/' } : await this.tree(ino, `${path}/`));
        continue;
      }
      found[path] = await this.#content(ino);
    }
    return found;
  }
}
