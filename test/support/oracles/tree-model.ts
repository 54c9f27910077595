import type { SequentialModel } from './linearizability.ts';

/**
 * Names an inode. Its creator chooses the label and stores it in the inode. So an answer identifies
 * an inode even if the creator never learned its number. Labels below 0 are the fixed roots.
 */
export type Label = number;

export interface Place {
  readonly parent: Label;
  readonly name: string;
}

export type TreeInput =
  | ({ readonly kind: 'mkdir' | 'mkfile' | 'link'; readonly label: Label } & Place)
  | ({ readonly kind: 'rmdir' | 'rmfile' | 'find' } & Place)
  | ({
      readonly kind: 'move';
      readonly newParent: Label;
      readonly newName: string;
      readonly mode: 'replace' | 'noreplace' | 'exchange';
    } & Place)
  | { readonly kind: 'chgrp'; readonly label: Label; readonly gid: number }
  | { readonly kind: 'getattr' | 'readdir'; readonly label: Label };

/** `value` is what a read has seen, as text. It is empty for a change. */
export type TreeOutput =
  | { readonly ok: false; readonly error: string }
  | { readonly ok: true; readonly value: string };

interface Node extends Place {
  readonly label: Label;
  readonly isDirectory: boolean;
  readonly gid: number;
}

/** One node for each name, in the order of the labels. */
type Tree = readonly Node[];

/** The errors that an operation may give, or else its effect and its answer. */
interface Expected {
  readonly errors: readonly string[];
  readonly after?: Tree;
  /** Undefined: the operation must fail. */
  readonly value?: string;
}

/** An inode without a name may be deleted at any time. */
const GONE = ['ENOENT', 'ESTALE'];
export const TREE_READS: ReadonlySet<string> = new Set(['find', 'getattr', 'readdir']);

/** The answer of `getattr`. A directory's size is the number of its entries. */
export const attrText = ({ nlink, size, gid }: { nlink: number; size: number; gid: number }): string =>
  nlink === 0 ? 'removed' : `${nlink} links, size ${size}, gid ${gid}`;

/** Nested directories that are made, moved and removed, and files with names in them. */
export const treeModel: SequentialModel<Tree, TreeInput, TreeOutput> = {
  initial: () => [],

  step(tree, input, output) {
    const { errors, after, value } = expected(tree, input);
    if (output === undefined) return after;
    if (!output.ok) return errors.includes(output.error) ? tree : undefined;
    return output.value === value ? (after ?? tree) : undefined;
  },

  changesNothing: (input, output) => !output.ok || TREE_READS.has(input.kind),

  key: (tree) => tree.map(({ label, parent, name, gid }) => `${label} ${parent} ${name} ${gid}`).join(),
};

const nodeOf = (tree: Tree, label: Label): Node | undefined => tree.find((node) => node.label === label);
const exists = (tree: Tree, label: Label): boolean => label < 0 || nodeOf(tree, label) !== undefined;
const childrenOf = (tree: Tree, label: Label): Tree => tree.filter(({ parent }) => parent === label);
const nodeAt = (tree: Tree, { parent, name }: Place): Node | undefined =>
  tree.find((node) => node.parent === parent && node.name === name);
const failing = (...errors: string[]): Expected => ({ errors });
const changing = (after: Tree): Expected => ({ errors: [], after, value: '' });

function expected(tree: Tree, input: TreeInput): Expected {
  switch (input.kind) {
    case 'mkdir':
    case 'mkfile': {
      const { label, parent, name } = input;
      if (!exists(tree, parent)) return failing(...GONE);
      if (nodeAt(tree, input) !== undefined) return failing('EEXIST');
      const node = { label, parent, name, isDirectory: input.kind === 'mkdir', gid: 0 };
      return changing([...tree, node].sort((a, b) => a.label - b.label));
    }
    case 'link':
      return link(tree, input);
    case 'rmdir':
    case 'rmfile':
      return exists(tree, input.parent) ? remove(tree, input, input.kind === 'rmdir') : failing(...GONE);
    case 'move':
      return exists(tree, input.parent) && exists(tree, input.newParent)
        ? move(tree, input)
        : failing(...GONE);
    case 'chgrp':
      if (!exists(tree, input.label)) return { errors: GONE, value: '' };
      return changing(tree.map((node) => (node.label === input.label ? { ...node, gid: input.gid } : node)));
    case 'find':
      return {
        errors: exists(tree, input.parent) ? [] : GONE,
        value: String(nodeAt(tree, input)?.label ?? 'none'),
      };
    case 'readdir': {
      const names = childrenOf(tree, input.label).map(({ name }) => name);
      return { errors: exists(tree, input.label) ? [] : GONE, value: names.sort().join() };
    }
    default:
      return getattr(tree, input.label);
  }
}

function getattr(tree: Tree, label: Label): Expected {
  if (!exists(tree, label)) return { errors: GONE, value: attrText({ nlink: 0, size: 0, gid: 0 }) };
  const { isDirectory = true, gid = 0 } = nodeOf(tree, label) ?? {};
  const children = childrenOf(tree, label);
  const names = tree.filter((node) => node.label === label);
  const nlink = isDirectory ? 2 + children.filter((child) => child.isDirectory).length : names.length;
  return { errors: [], value: attrText({ nlink, size: children.length, gid }) };
}

function link(tree: Tree, { label, parent, name }: Place & { readonly label: Label }): Expected {
  const file = nodeOf(tree, label);
  const errors = [
    ...(file === undefined || !exists(tree, parent) ? GONE : []),
    ...(nodeAt(tree, { parent, name }) === undefined ? [] : ['EEXIST']),
  ];
  if (file === undefined || errors.length > 0) return failing(...errors);
  return changing([...tree, { ...file, parent, name }].sort((a, b) => a.label - b.label));
}

function remove(tree: Tree, place: Place, asDirectory: boolean): Expected {
  const node = nodeAt(tree, place);
  if (node === undefined) return failing('ENOENT');
  const errors = removalErrors(tree, node, asDirectory);
  return errors.length > 0 ? failing(...errors) : changing(tree.filter((other) => other !== node));
}

function removalErrors(tree: Tree, node: Node, asDirectory: boolean): string[] {
  return [
    ...(node.isDirectory === asDirectory ? [] : [asDirectory ? 'ENOTDIR' : 'EISDIR']),
    ...(childrenOf(tree, node.label).length > 0 ? ['ENOTEMPTY'] : []),
  ];
}

function isWithin(tree: Tree, label: Label, ancestor: Node): boolean {
  if (label === ancestor.label) return true;
  const node = nodeOf(tree, label);
  return node !== undefined && isWithin(tree, node.parent, ancestor);
}

function move(tree: Tree, input: Extract<TreeInput, { kind: 'move' }>): Expected {
  const { parent, name, newParent, newName, mode } = input;
  const to = { parent: newParent, name: newName };
  const [source, target] = [nodeAt(tree, input), nodeAt(tree, to)];
  if (source === undefined || (target === undefined && mode === 'exchange')) return failing('ENOENT');
  if (target !== undefined && mode === 'noreplace') return failing('EEXIST');
  if (target?.label === source.label) return { errors: [], value: '' };
  if (isWithin(tree, newParent, source)) return failing('EINVAL');
  const moved = tree.map((node) => (node === source ? { ...node, ...to } : node));
  if (target === undefined) return changing(moved);
  if (mode === 'exchange') {
    if (isWithin(tree, parent, target)) return failing('EINVAL');
    return changing(moved.map((node) => (node === target ? { ...node, parent, name } : node)));
  }
  const errors = removalErrors(tree, target, source.isDirectory);
  return errors.length > 0 ? failing(...errors) : changing(moved.filter((node) => node !== target));
}
