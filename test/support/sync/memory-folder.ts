import { Hole, type Parts } from '../../../src/base/parts.ts';
import {
  type EntryAttributes,
  type InnerDisk,
  type Listing,
  LocalChanged,
  type LocalEntry,
  type LocalFolder,
  type Replaced,
  type StagedFile,
} from '../../../src/ports/local-folder.ts';
import { isWithin, parentOf, upFrom } from '../../../src/sync/entries.ts';

interface Node {
  type: LocalEntry['type'];
  content: string;
  mode: number;
  mtimeMs: number;
  /** Changes with everything, as ctime does. */
  change: number;
}

const encoder = new TextEncoder();

/** A local folder in memory. */
export class MemoryFolder implements LocalFolder {
  readonly nodes = new Map<string, Node>();
  readonly #staged = new Map<string, { content: string; attributes: EntryAttributes }>();
  /** Paths at which the disk fails: nothing can be read, listed or changed there. */
  readonly broken = new Set<string>();
  /** The contents that were removed or replaced. */
  readonly trash: string[] = [];
  /** Names that a sync has made and not persisted, with what they led to before. */
  readonly #volatile = new Map<string, { readonly made: Node; readonly before: Node | undefined }>();
  #disk: InnerDisk | undefined;
  #covered: ReadonlyMap<string, Node> = new Map();
  #changes = 0;

  // What a user does ------------------------------------------------------------------------------

  write(path: string, content: string, mode = 0o644): void {
    this.#makeParents(path);
    this.#put(path, { type: 'file', content, mode, mtimeMs: ++this.#changes * 1000 });
  }

  link(target: string, path: string): void {
    this.#makeParents(path);
    this.#put(path, { type: 'symlink', content: target, mode: 0o777, mtimeMs: 0 });
  }

  chmod(path: string, mode: number): void {
    const node = this.nodes.get(path);
    if (node === undefined || node.type === 'symlink') return;
    node.mode = mode;
    this.#touch(path);
  }

  mkdir(path: string): void {
    this.#makeParents(`${path}/x`);
  }

  delete(path: string): void {
    for (const key of [...this.nodes.keys()]) {
      if (key === path || key.startsWith(`${path}/`)) this.nodes.delete(key);
    }
  }

  move(from: string, to: string): void {
    this.#makeParents(to);
    for (const [key, node] of [...this.nodes]) {
      if (key !== from && !key.startsWith(`${from}/`)) continue;
      this.nodes.delete(key);
      this.nodes.set(to + key.slice(from.length), node);
    }
    this.#touch(to);
  }

  /** Mounts a disk over a directory. It has what `unmount` returned, or nothing. */
  mount(disk: InnerDisk, content: ReadonlyMap<string, Node> = new Map()): void {
    this.#covered = this.#swap(disk.path, content);
    this.#disk = disk;
  }

  /** Shows the directory below the disk again. Returns what the disk has. */
  unmount(): ReadonlyMap<string, Node> {
    const { path } = this.#disk!;
    this.#disk = undefined;
    return this.#swap(path, this.#covered);
  }

  #swap(directory: string, content: ReadonlyMap<string, Node>): ReadonlyMap<string, Node> {
    const before = new Map([...this.nodes].filter(([key]) => isWithin(key, new Set([directory]))));
    this.delete(directory);
    this.mkdir(directory);
    for (const [path, node] of content) this.nodes.set(path, node);
    return before;
  }

  /** Undoes those new names for which `lost` is true, unless they were persisted. */
  powerFailure(lost: () => boolean): void {
    for (const [path, { made, before }] of [...this.#volatile].reverse()) {
      if (this.nodes.get(path) !== made || this.#hasEntries(path) || !lost()) continue;
      if (before === undefined) this.nodes.delete(path);
      else this.nodes.set(path, before);
    }
    this.#volatile.clear();
  }

  /** Everything in the folder, for comparisons. */
  tree(): Record<string, string> {
    return Object.fromEntries(
      [...this.nodes.keys()].sort().map((path) => {
        const { type, content, mode } = this.nodes.get(path)!;
        return [path, type === 'directory' ? 'directory' : `${type} ${mode.toString(8)} ${content}`];
      }),
    );
  }

  #makeParents(path: string): void {
    const names = path.split('/');
    for (let length = 1; length < names.length; length++) {
      const parent = names.slice(0, length).join('/');
      if (!this.nodes.has(parent)) {
        this.#put(parent, { type: 'directory', content: '', mode: 0o755, mtimeMs: 0 });
      }
    }
  }

  #put(path: string, node: Omit<Node, 'change'>): void {
    this.nodes.set(path, { ...node, change: ++this.#changes });
  }

  #touch(path: string): void {
    const node = this.nodes.get(path);
    if (node !== undefined) node.change = ++this.#changes;
  }

  // LocalFolder -----------------------------------------------------------------------------------

  async list(directory: string): Promise<Listing<LocalEntry>> {
    this.#reach(directory);
    if (directory !== '' && this.nodes.get(directory)?.type !== 'directory') {
      throw new LocalChanged(directory);
    }
    const paths = [...this.nodes.keys()].filter((path) => parentOf(path) === directory);
    return new Map(paths.map((path) => [path.slice(path.lastIndexOf('/') + 1), this.entry(path)!]));
  }

  isSettled(): boolean {
    return true;
  }

  entry(path: string): LocalEntry | undefined {
    const node = this.nodes.get(path);
    if (node === undefined) return undefined;
    const { type, content, mode, mtimeMs, change } = node;
    const link = type === 'symlink' ? { target: content } : {};
    const size = encoder.encode(content).length;
    const disk = this.#diskOf(path);
    return {
      type,
      size,
      mode,
      mtimeMs,
      stamp: String(change),
      settled: true,
      ...link,
      ...(disk && { disk }),
    };
  }

  #diskOf(path: string): InnerDisk | undefined {
    return this.#disk !== undefined && isWithin(path, new Set([this.#disk.path])) ? this.#disk : undefined;
  }

  #hasEntries(directory: string): boolean {
    return [...this.nodes.keys()].some((key) => key.startsWith(`${directory}/`));
  }

  #reach(path: string): void {
    for (const parent of upFrom(parentOf(path))) {
      if (this.nodes.get(parent)?.type !== 'directory') throw new LocalChanged(path);
    }
    if (isWithin(path, this.broken)) throw systemError('EIO', path);
  }

  #check(path: string, expected: string | undefined): void {
    this.#reach(path);
    if (this.entry(path)?.stamp !== expected) throw new LocalChanged(path);
  }

  async readSmall(path: string): Promise<Uint8Array | undefined> {
    this.#reach(path);
    const found = this.nodes.get(path);
    const node = found?.type === 'symlink' ? this.nodes.get(found.content) : found;
    return node && encoder.encode(node.content);
  }

  async *read(path: string, expected: string): AsyncGenerator<Uint8Array, void> {
    this.#check(path, expected);
    yield encoder.encode(this.nodes.get(path)!.content);
    this.#check(path, expected);
  }

  async readPart(path: string, offset: number, length: number): Promise<Uint8Array> {
    this.#reach(path);
    return encoder.encode(this.nodes.get(path)?.content).subarray(offset, offset + length);
  }

  async stage(_path: string, content: Parts, attributes: EntryAttributes): Promise<StagedFile> {
    const parts: Uint8Array[] = [];
    for await (const part of content) {
      parts.push(part instanceof Hole ? new Uint8Array(part.length) : part.slice());
    }
    const id = String(++this.#changes);
    this.#staged.set(id, { content: Buffer.concat(parts).toString(), attributes });
    return { id };
  }

  async place({ id }: StagedFile, path: string, old: Replaced | undefined): Promise<LocalEntry> {
    const { content, attributes } = this.#staged.get(id)!;
    return this.#make(path, old, {
      type: 'file',
      content,
      mode: attributes.mode,
      mtimeMs: attributes.mtimeMs,
    });
  }

  #make(path: string, old: Replaced | undefined, node: Omit<Node, 'change'>): LocalEntry {
    this.#check(path, old?.stamp);
    const before = this.nodes.get(path);
    if (before !== undefined && old?.contained !== true) this.trash.push(before.content);
    this.#put(path, node);
    this.#volatile.set(path, { made: this.nodes.get(path)!, before });
    return this.entry(path)!;
  }

  async discard({ id }: StagedFile): Promise<void> {
    this.#staged.delete(id);
  }

  async makeDirectory(path: string, mode: number): Promise<LocalEntry> {
    return this.#make(path, undefined, { type: 'directory', content: '', mode, mtimeMs: 0 });
  }

  async symlink(target: string, path: string, old: Replaced | undefined): Promise<LocalEntry> {
    return this.#make(path, old, { type: 'symlink', content: target, mode: 0o777, mtimeMs: 0 });
  }

  async remove(path: string, expected: string): Promise<void> {
    this.#reach(path);
    const node = this.nodes.get(path);
    if (node?.type !== 'directory') {
      this.#check(path, expected);
      this.trash.push(node!.content);
    } else if (this.#disk?.path === path) throw systemError('EBUSY', path);
    else if (this.#hasEntries(path)) throw systemError('ENOTEMPTY', path);
    this.nodes.delete(path);
  }

  async rename(from: string, to: string): Promise<void> {
    this.#reach(from);
    this.#check(to, undefined);
    if (!this.nodes.has(from)) throw systemError('ENOENT', from);
    if (this.#diskOf(from) !== this.#diskOf(to)) throw systemError('EXDEV', from);
    this.move(from, to);
  }

  async setAttributes(path: string, attributes: Partial<EntryAttributes>): Promise<void> {
    this.#reach(path);
    const node = this.nodes.get(path);
    if (node === undefined || node.type === 'symlink') throw new LocalChanged(path);
    Object.assign(node, attributes);
    this.#touch(path);
  }

  async persist(directory: string): Promise<void> {
    for (const path of this.#volatile.keys()) if (parentOf(path) === directory) this.#volatile.delete(path);
  }
}

const systemError = (code: string, path: string): Error =>
  Object.assign(new Error(`${code}: ${path}`), { code });
