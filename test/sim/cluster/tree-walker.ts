import type { Label, TreeInput, TreeOutput } from '../../support/oracles/tree-model.ts';
import type { SharedTree } from './tree-user.ts';

/** Directories of one walk. */
const DIRECTORIES_MAX = 8;

/**
 * Walks a tree as `ls -lR` does, or with `removes` as `rm -r`. The client then reads ahead, and
 * asks for delegations ahead. `perform` records each step in the history.
 */
export async function walkTree(
  tree: SharedTree,
  { removes, isReversed }: { readonly removes: boolean; readonly isReversed: boolean },
  perform: (input: TreeInput) => Promise<TreeOutput | undefined>,
): Promise<void> {
  const answerTo = async (input: TreeInput): Promise<string | undefined> => {
    const output = await perform(input);
    return output?.ok === true ? output.value : undefined;
  };
  let left = DIRECTORIES_MAX;
  const walk = async (parent: Label): Promise<void> => {
    const names = left-- > 0 ? await answerTo({ kind: 'readdir', label: parent }) : undefined;
    const sorted = names?.split(',').filter(Boolean) ?? [];
    for (const name of isReversed ? sorted.reverse() : sorted) {
      const label = Number(await answerTo({ kind: 'find', parent, name }));
      const inode = tree.inodes.get(label);
      if (inode === undefined) continue;
      if (inode.isDirectory) await walk(label);
      const kind = inode.isDirectory ? 'rmdir' : 'rmfile';
      await perform(removes ? { kind, parent, name } : { kind: 'getattr', label });
    }
  };
  for (const root of tree.roots) await walk(root);
}
