import { asFsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import type { Chunk, CommitOk, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import {
  append,
  bytes,
  inline,
  link,
  mkfile,
  RENAME_FLAGS,
  removeXattr,
  rename,
  setXattr,
  text,
  truncate,
  unlink,
  write,
} from '../../support/namespace/namespace-ops.ts';
import type { FileCall, FileOutput } from '../../support/oracles/file-model.ts';
import { pick } from '../harness/pick.ts';
import type { SimOptions } from './options.ts';
import type { SharedTree, TreeUserComponents } from './tree-user.ts';

/** The directories and files that the operations of all clients use. */
export interface Playground {
  /** Inode numbers of the directories by name. */
  readonly directories: Map<string, Ino>;
  /** The files last seen by any client, by group. */
  readonly files: string[][];
  /** One in each group. */
  readonly lockFiles: Ino[];
  /** One in each group, if there are nested directories. */
  readonly trees: SharedTree[];
  /** The homes of the clients that `holderPauses` has stopped. */
  readonly deserted: () => readonly number[];
}

const XATTR = 'user.x';

/** `g0a`, `g0b` and so on. */
export const directoryName = (group: number, index: number): string =>
  `g${group}${(10 + index).toString(36)}`;

export interface FileUserComponents extends TreeUserComponents {
  readonly options: SimOptions;
  readonly name: string;
  readonly home: number;
}

/** The work of one client in the flat directories. */
export class FileUser {
  readonly #c: FileUserComponents;
  readonly #playground: Playground;
  /** The file that this client has made last, by group. */
  readonly #newest: string[] = [];
  #operations = 0;

  constructor(components: FileUserComponents, playground: Playground) {
    this.#c = components;
    this.#playground = playground;
  }

  #keepsToOwn(): boolean {
    const { owning } = this.#c.options;
    return owning > 0 && this.#c.random.next() < owning;
  }

  #ownFile(group: number): string | undefined {
    const { trading } = this.#c.options;
    if (trading === 0) return this.#newest[group];
    const place = this.#c.home + (this.#c.random.next() < trading ? 1 : 0);
    return this.#playground.files[group]![place % 2];
  }

  lockFile(group: number): Ino {
    const { lockFiles } = this.#playground;
    if (this.#c.options.trading > 0) return Number(this.#ownFile(group)) as Ino;
    return lockFiles[this.#keepsToOwn() ? this.#c.home % lockFiles.length : group]!;
  }

  choose(group: number): FileCall {
    const random = this.#c.random;
    const { naming, directories, variety } = this.#c.options;
    const directory = (): string => directoryName(group, random.below(directories));
    const path = (): string => `${directory()}/n${random.below(this.#c.options.names)}`;
    const files = this.#playground.files[group]!;
    const own = this.#keepsToOwn() ? this.#ownFile(group) : undefined;
    if (variety > 0 && files.length > 0 && random.next() < variety) {
      return this.#chooseRare(directory(), own ?? pick(random, files));
    }
    const kinds = naming > 0 && random.next() < naming ? 60 : 100;
    const dice = own === undefined ? random.below(files.length === 0 ? 30 : kinds) : 66 + random.below(34);
    const operation = `${this.#c.name}.${++this.#operations}`;
    if (dice < 16) return { kind: 'create', path: path(), id: operation };
    if (dice < 24) return { kind: 'lookup', path: path() };
    if (dice < 30) return { kind: 'list', directory: directory() };
    if (dice < 40) return { kind: 'lookup', path: path() };
    if (dice < 50) return { kind: 'unlink', path: path() };
    if (dice < 60) {
      const mode = pick(random, ['replace', 'replace', 'noreplace', 'exchange'] as const);
      return { kind: 'rename', from: path(), to: path(), mode };
    }
    const file = own ?? pick(random, files);
    if (dice < 66) return { kind: 'link', file, path: path() };
    if (dice < 72) return { kind: 'write', file, text: `<${operation}>` };
    if (dice < 82) return { kind: 'append', file, text: `(${operation})` };
    if (dice < 90) return { kind: 'stat', file };
    return { kind: 'read', file };
  }

  #chooseRare(directory: string, file: string): FileCall {
    const { random, options, name } = this.#c;
    const dice = random.below(10);
    if (dice < 2) return { kind: 'setxattr', file, text: `[${name}.${++this.#operations}]` };
    if (dice < 3) return { kind: 'setxattr', file, text: '' };
    if (dice < 6) return { kind: 'getxattr', file };
    const after = random.below(2) === 0 ? '' : `n${random.below(options.names)}`;
    return { kind: 'list', directory, after, limit: 1 + random.below(3) };
  }

  /** As the mount does ahead of a reader. Later reads check what it has left in the cache. */
  async loadLayouts(group: number): Promise<void> {
    const files = this.#playground.files[group]!.map((file) => ({ ino: Number(file), bytes: 1 }));
    await this.#c.client.firstChunks(files);
  }

  /** Throws FsError. */
  async execute(
    group: number,
    input: FileCall,
  ): Promise<{ readonly output: FileOutput; readonly hint?: number }> {
    switch (input.kind) {
      case 'lookup': {
        const { parent, name } = this.#place(input.path);
        const attr = await this.#c.client.lookup(parent, name, this.#c.signal());
        return { output: attr === undefined ? { ok: true } : { ok: true, file: String(attr.ino) } };
      }
      case 'list':
        return { output: { ok: true, entries: await this.#list(input) } };
      case 'getxattr':
        return { output: { ok: true, text: await this.#xattr(Number(input.file) as Ino) } };
      case 'stat': {
        const { nlink, size } = await this.#c.client.getattr(Number(input.file) as Ino, this.#c.signal());
        return { output: { ok: true, links: nlink, size } };
      }
      case 'read': {
        const layout = await this.#c.client.getChunks(Number(input.file) as Ino, 0, 1, this.#c.signal());
        return { output: { ok: true, text: contentOf(layout.attr.size, layout.chunks) } };
      }
      default: {
        const ok = await this.#c.commit(this.#ops(input));
        if (input.kind === 'create') this.#newest[group] = String(ok.results[0]?.ino);
        return { output: outputOf(input, ok), hint: ok.index };
      }
    }
  }

  async #xattr(ino: Ino): Promise<string> {
    try {
      return text(await this.#c.client.getxattr(ino, bytes(XATTR), this.#c.signal()));
    } catch (error) {
      if (asFsError(error).code === 'ENODATA') return '';
      throw error;
    }
  }

  async #list({
    directory,
    after = '',
    limit = 100,
  }: Extract<FileCall, { kind: 'list' }>): Promise<[string, string][]> {
    const ino = this.#directory(directory);
    const page = await this.#c.client.readdir(
      ino,
      bytes(after),
      limit,
      this.#c.random.below(2) === 0,
      this.#c.signal(),
    );
    return page.entries.map((entry) => [text(entry.name), String(entry.ino)]);
  }

  #ops(input: Exclude<FileCall, { kind: 'lookup' | 'list' | 'stat' | 'read' | 'getxattr' }>): Op[] {
    switch (input.kind) {
      case 'create': {
        const { parent, name } = this.#place(input.path);
        return [mkfile(parent, text(name))];
      }
      case 'unlink': {
        const { parent, name } = this.#place(input.path);
        return [unlink(parent, text(name))];
      }
      case 'link': {
        const { parent, name } = this.#place(input.path);
        return [link(Number(input.file), parent, text(name))];
      }
      case 'rename': {
        const [from, to] = [this.#place(input.from), this.#place(input.to)];
        const flags = RENAME_FLAGS[input.mode];
        return [rename(from.parent, text(from.name), to.parent, text(to.name), flags)];
      }
      case 'setxattr': {
        const ino = Number(input.file);
        return [input.text === '' ? removeXattr(ino, XATTR) : setXattr(ino, XATTR, bytes(input.text))];
      }
      case 'write': {
        const ino = Number(input.file);
        return [truncate(ino, 0), write(ino, [inline(0, input.text)])];
      }
      default:
        return [append(Number(input.file), [inline(0, input.text)])];
    }
  }

  #directory(name: string): Ino {
    return this.#playground.directories.get(name)!;
  }

  #place(path: string): { readonly parent: Ino; readonly name: Uint8Array } {
    const [directory = '', name = ''] = path.split('/');
    return { parent: this.#directory(directory), name: bytes(name) };
  }
}

function outputOf(input: FileCall, { results }: CommitOk): FileOutput {
  const result = results[0];
  switch (input.kind) {
    case 'write':
    case 'setxattr':
      return { ok: true };
    case 'append':
      return { ok: true, offset: result?.offset ?? -1 };
    default:
      return { ok: true, file: String(result?.ino) };
  }
}

/** All content is small and travels inside the commits. */
function contentOf(size: number, chunks: readonly Chunk[]): string {
  const content = new Uint8Array(size).fill('_'.charCodeAt(0));
  for (const { extents } of chunks) for (const { inline: data, offset } of extents) content.set(data, offset);
  return text(content);
}
