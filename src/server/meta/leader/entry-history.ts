import { fromBinary, toBinary } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import { hasNewData, isCreated } from '../../../core/namespace/change-set.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { EntryChanges } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, Dentry } from '../../../gen/ringfs/v1/namespace.ts';

/** Edits that are kept of one directory, and so the most that one reply carries. */
export const EDITS_PER_DIRECTORY_MAX = 4096;
/** Edits that are kept of all directories, at about 200 bytes each. */
const EDITS_MAX = 32_768;

/** What one command did to the entries of one directory. */
interface Step {
  /** The data versions before and after the command. */
  readonly from: number;
  readonly to: number;
  /** A name is a string, because its bytes would keep the whole command in memory. */
  readonly edits: { readonly name: string; readonly after: Dentry | undefined }[];
}

interface History {
  /** Oldest first. Each begins at the data version at which the one before has ended. */
  readonly steps: Step[];
  edits: number;
}

/**
 * The last edits of the directories that have changed lately. With them, a client brings a recalled
 * listing up to date, and need not read it again.
 */
export class EntryHistory {
  readonly #histories = new LruMap<number, History>(EDITS_MAX, ({ edits }) => edits + 1);

  /** Must be called for each change set, in the order of the log. */
  applied({ inodes, edits: { entries } }: ChangeSet): void {
    if (entries.length === 0) return;
    const steps = new Map<number, Step>();
    for (const inode of inodes) {
      if (!isDirectory(inode.attr)) continue;
      if (inode.removed) this.#histories.delete(inode.attr.ino);
      // No client has a listing from before the creation.
      if (inode.removed || !hasNewData(inode) || isCreated(inode)) continue;
      steps.set(inode.attr.ino, { from: inode.previousDataVersion, to: inode.attr.dataVersion, edits: [] });
    }
    for (const { parent, name, after } of entries) {
      steps.get(parent)?.edits.push({ name: toBinary(name), after });
    }
    for (const [directory, step] of steps) this.#append(directory, step);
  }

  /**
   * The edits from data version `since` to that of `directory`, the last one of each name.
   * Undefined if some of them are not known.
   */
  between(since: number | undefined, { ino, dataVersion }: Attr): EntryChanges | undefined {
    if (since === undefined) return undefined;
    if (since === dataVersion) return { edits: [] };
    const steps = this.#histories.get(ino)?.steps ?? [];
    const first = steps.findLastIndex(({ from }) => from === since);
    const last = steps.findLastIndex(({ to }) => to === dataVersion);
    if (first < 0 || last < first) return undefined;
    const byName = new Map<string, Dentry | undefined>();
    for (const { edits } of steps.slice(first, last + 1)) {
      for (const { name, after } of edits) byName.set(name, after);
    }
    return { edits: [...byName].map(([name, after]) => ({ parent: ino, name: fromBinary(name), after })) };
  }

  #append(directory: number, step: Step): void {
    const known = this.#histories.peek(directory);
    const history = known?.steps.at(-1)?.to === step.from ? known : { steps: [], edits: 0 };
    history.steps.push(step);
    history.edits += step.edits.length;
    while (history.edits > EDITS_PER_DIRECTORY_MAX) history.edits -= history.steps.shift()!.edits.length;
    this.#histories.set(directory, history);
  }
}
