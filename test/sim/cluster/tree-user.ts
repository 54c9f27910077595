import type { Ino } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Attr, CommitOk, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import {
  bytes,
  DIR,
  link,
  makeNode,
  REG,
  RENAME_FLAGS,
  rename,
  rmdir,
  setAttr,
  text,
  unlink,
} from '../../support/namespace/namespace-ops.ts';
import {
  attrText,
  type Label,
  type Place,
  type TreeInput,
  type TreeOutput,
} from '../../support/oracles/tree-model.ts';
import { pick } from '../harness/pick.ts';
import { MACHINE_USER } from './machine-key.ts';

export const TREE_NAMES = ['x', 'y', 'z'];
/** A client chooses among this many directories, files and names that it has used last. */
const RECENT_MAX = 4;

export interface TreeInode {
  readonly ino: Ino;
  readonly isDirectory: boolean;
}

/** The nested directories of one group, which all clients share. */
export interface SharedTree {
  readonly roots: readonly Label[];
  /** Every inode that any client has seen. A client may get the file handle of each. */
  readonly inodes: Map<Label, TreeInode>;
  /** The inode that any client has changed last. */
  lastChanged: Label;
  /** The last label or gid that was chosen. */
  counter: number;
}

export interface TreeUserComponents {
  readonly client: MetaClient;
  readonly random: Random;
  /** Throws FsError. */
  readonly commit: (ops: readonly Op[]) => Promise<CommitOk & { readonly index: number }>;
  /** The signal of the next read. */
  readonly signal: () => AbortSignal | undefined;
}

/**
 * The work of one client in one tree. Like a program with open directories, it uses inodes that it
 * has found before, wherever they are now. The uid of an inode is its label.
 */
export class TreeUser {
  readonly #c: TreeUserComponents;
  readonly #tree: SharedTree;
  /** A visitor keeps away from the first root, so that the delegation there lasts. */
  readonly #isVisitor: boolean;
  #directories: Label[] = [];
  #files: Label[] = [];
  /** The names that this client has made last. Most of them still exist. */
  #places: Place[] = [];

  constructor(components: TreeUserComponents, tree: SharedTree, isVisitor: boolean) {
    this.#isVisitor = isVisitor;
    this.#c = components;
    this.#tree = tree;
  }

  choose(): TreeInput {
    const { random } = this.#c;
    const { roots, lastChanged } = this.#tree;
    // A file handle. This client may never have seen the inode.
    if (this.#isVisitor && random.below(2) === 0) return { kind: 'getattr', label: lastChanged };
    const dice = random.below(100);
    const directory = (): Label =>
      this.#pick([...roots.slice(this.#isVisitor ? 1 : 0), ...this.#directories]);
    const place = (): Place => ({ parent: directory(), name: this.#pick(TREE_NAMES) });
    const usedPlace = (): Place => this.#pick([place(), ...this.#places]);
    const known = [...this.#directories, ...this.#files];
    if (dice < 15) return { kind: 'mkdir', ...place(), label: ++this.#tree.counter };
    if (dice < 23) return { kind: 'mkfile', ...place(), label: ++this.#tree.counter };
    if (dice < 29 && this.#files.length > 0) {
      return { kind: 'link', ...place(), label: this.#pick(this.#files) };
    }
    if (dice < 33) return { kind: 'rmdir', ...usedPlace() };
    if (dice < 38) return { kind: 'rmfile', ...usedPlace() };
    if (dice < 60) {
      const { parent: newParent, name: newName } = place();
      const mode = this.#pick(['replace', 'replace', 'noreplace', 'exchange'] as const);
      return { kind: 'move', ...usedPlace(), newParent, newName, mode };
    }
    if (dice < 68) return { kind: 'readdir', label: directory() };
    if (dice < 80 || known.length === 0) return { kind: 'find', ...place() };
    // A visitor changes what the others work in, which a delegation may cover without a row.
    const target = (): Label => (this.#isVisitor && lastChanged >= 0 ? lastChanged : this.#pick(known));
    if (dice < 92) return { kind: 'chgrp', label: target(), gid: ++this.#tree.counter };
    return { kind: 'getattr', label: this.#pick(known) };
  }

  /** Throws FsError. */
  async execute(input: TreeInput): Promise<{ readonly output: TreeOutput; readonly hint?: number }> {
    const { client, random, signal } = this.#c;
    switch (input.kind) {
      case 'find': {
        const attr = await client.lookup(this.#ino(input.parent), bytes(input.name), signal());
        if (attr !== undefined) this.#saw(attr.uid, attr);
        return { output: { ok: true, value: String(attr?.uid ?? 'none') } };
      }
      case 'getattr': {
        const attr = await client.getattr(this.#ino(input.label), signal());
        this.#saw(input.label, attr);
        return { output: { ok: true, value: attrText({ ...attr, gid: attr.gid % MACHINE_USER }) } };
      }
      case 'readdir': {
        const { entries } = await client.readdir(
          this.#ino(input.label),
          bytes(''),
          100,
          random.below(2) === 0,
          signal(),
        );
        return { output: { ok: true, value: entries.map(({ name }) => text(name)).join() } };
      }
      default: {
        const { touched, index } = await this.#c.commit([this.#op(input)]);
        const made = touched.find(({ previousVersion }) => previousVersion === 0)?.attr;
        if (made !== undefined) this.#saw(made.uid, made);
        this.#changed(input);
        return { output: { ok: true, value: '' }, hint: index };
      }
    }
  }

  #op(input: TreeInput): Op {
    switch (input.kind) {
      case 'mkdir':
      case 'mkfile': {
        const mode = (input.kind === 'mkdir' ? DIR : REG) | 0o755;
        return makeNode(this.#ino(input.parent), input.name, mode, { uid: input.label });
      }
      case 'link':
        return link(this.#ino(input.label), this.#ino(input.parent), input.name);
      case 'rmdir':
        return rmdir(this.#ino(input.parent), input.name);
      case 'rmfile':
        return unlink(this.#ino(input.parent), input.name);
      case 'move': {
        const flags = RENAME_FLAGS[input.mode];
        return rename(this.#ino(input.parent), input.name, this.#ino(input.newParent), input.newName, flags);
      }
      case 'chgrp':
        return setAttr(this.#ino(input.label), { gid: input.gid });
      default:
        throw new RangeError(`${input.kind} is no change`);
    }
  }

  #changed(input: TreeInput): void {
    const changed = 'parent' in input ? input.parent : input.label;
    if (changed >= 0) this.#tree.lastChanged = changed;
    if (!('name' in input)) return;
    const { parent, name } = input;
    const places = this.#places.filter((place) => place.parent !== parent || place.name !== name);
    if (input.kind === 'move') places.push({ parent: input.newParent, name: input.newName });
    else if ('label' in input) places.push({ parent, name });
    this.#places = places.slice(-RECENT_MAX);
  }

  #saw(label: Label, attr: Attr): void {
    if (label < 0) return;
    this.#tree.inodes.set(label, { ino: attr.ino as Ino, isDirectory: isDirectory(attr) });
    const withIt = (labels: Label[]): Label[] =>
      [...labels.filter((l) => l !== label), label].slice(-RECENT_MAX);
    if (isDirectory(attr)) this.#directories = withIt(this.#directories);
    else this.#files = withIt(this.#files);
  }

  #ino(label: Label): Ino {
    return this.#tree.inodes.get(label)!.ino;
  }

  #pick<T>(from: readonly T[]): T {
    return pick(this.#c.random, from);
  }
}
