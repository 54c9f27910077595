import type { EntryAttributes, InnerDisk, SkippedName } from '../ports/local-folder.ts';
import {
  type ExaminedEntry,
  type LocalTree,
  localUnchanged,
  parentOf,
  type RemoteEntry,
  type RemoteTree,
  remoteUnchanged,
  type SyncedEntry,
  type SyncedTree,
  sameDisk,
} from './entries.ts';
import { findMoves } from './moves.ts';

export interface Trees {
  readonly local: LocalTree;
  readonly remote: RemoteTree;
  readonly synced: SyncedTree;
  /**
   * Directories that cannot be removed on a side. They have entries below them that are ignored or
   * cannot be synced, or they are mount points.
   */
  readonly occupied: { readonly local: ReadonlySet<string>; readonly remote: ReadonlySet<string> };
}

/**
 * One change that brings the two sides together. It holds the entries that the comparison has seen.
 * A step that finds another state changes nothing.
 */
export type Step = { readonly path: string } & (
  | { readonly action: 'upload'; readonly local: ExaminedEntry; readonly remote: RemoteEntry | undefined }
  | { readonly action: 'download'; readonly local: ExaminedEntry | undefined; readonly remote: RemoteEntry }
  /** Both sides have new content. If it differs, the local file gets another name. */
  | { readonly action: 'reconcile'; readonly local: ExaminedEntry; readonly remote: RemoteEntry }
  /** A local entry gets a conflict name, because the cluster has an entry of another type. */
  | { readonly action: 'step-aside'; readonly local: ExaminedEntry }
  | { readonly action: 'remove-local'; readonly local: ExaminedEntry }
  | { readonly action: 'remove-remote'; readonly remote: RemoteEntry }
  /** The local file is on `disk` afterwards. */
  | {
      readonly action: 'move-local' | 'move-remote';
      readonly to: string;
      readonly disk: InnerDisk | undefined;
    }
  /** The content is equal. `setLocal` and `setRemote` have the attributes that must change. */
  | {
      readonly action: 'record';
      readonly local: ExaminedEntry;
      readonly remote: RemoteEntry;
      readonly setLocal: Partial<EntryAttributes>;
      readonly setRemote: Partial<EntryAttributes>;
    }
  /** Neither side has the entry any more. */
  | { readonly action: 'forget' }
);

export interface Plan {
  /** At most one for each path. See `inOrder`. */
  readonly steps: readonly Step[];
  /** Differences that no step can resolve. */
  readonly problems: readonly SkippedName[];
  /** The trees must be compared again after these steps. */
  readonly again: boolean;
}

/**
 * Compares both sides with the state in which they were last equal (three-way merge).
 *
 * - A change on one side goes to the other side.
 * - Of a change and a deletion, the change wins.
 * - Of two changes, the cluster's keeps the name. The local file stays under a conflict name.
 * - A directory is removed only if nothing in it is kept.
 */
export function plan(trees: Trees): Plan {
  const planner = new Planner(trees);
  planner.run();
  return { steps: [...planner.steps.values()], problems: planner.problems, again: planner.again };
}

class Planner {
  readonly steps = new Map<string, Step>();
  readonly problems: SkippedName[] = [];
  again = false;
  readonly #trees: Trees;
  /** Directories that one side needs because it keeps something in them. */
  readonly #neededRemotely = new Set<string>();
  readonly #neededLocally = new Set<string>();

  constructor(trees: Trees) {
    this.#trees = trees;
  }

  run(): void {
    const { local, remote, synced } = this.#trees;
    const moved = new Set<string>();
    for (const { side, from, to } of findMoves(local, remote, synced)) {
      moved.add(from).add(to);
      const disk = local.get(side === 'local' ? from : to)?.disk;
      this.#add({ action: `move-${side}`, path: from, to, disk });
      (side === 'local' ? this.#neededLocally : this.#neededRemotely).add(parentOf(to));
      this.again = true;
    }
    const paths = [...new Set([...local.keys(), ...remote.keys(), ...synced.keys()])].sort();
    // A directory is decided after its entries, since its fate depends on theirs.
    for (const path of paths.reverse()) if (!moved.has(path)) this.#decide(path);
  }

  #add(step: Step): void {
    this.steps.set(step.path, step);
  }

  #decide(path: string): void {
    const local = this.#trees.local.get(path);
    const remote = this.#trees.remote.get(path);
    const synced = this.#trees.synced.get(path);
    const { occupied } = this.#trees;
    if (local !== undefined && remote !== undefined) {
      if (local.type === remote.type) this.#both(path, local, remote, synced);
      else this.#typesDiffer(path, local, remote, synced);
    } else if (local !== undefined) {
      if (localUnchanged(local, synced) && !this.#neededRemotely.has(path)) {
        if (!occupied.local.has(path)) this.#add({ action: 'remove-local', path, local });
      } else {
        this.#add({ action: 'upload', path, local, remote });
        this.#neededRemotely.add(parentOf(path));
        this.again ||= local.type === 'directory' && local.mode !== modeToFill(local.mode);
      }
    } else if (remote !== undefined) {
      if (remoteUnchanged(remote, synced) && !this.#neededLocally.has(path)) {
        if (!occupied.remote.has(path)) this.#add({ action: 'remove-remote', path, remote });
      } else {
        this.#add({ action: 'download', path, local, remote });
        this.#neededLocally.add(parentOf(path));
        this.again ||= remote.type === 'directory' && remote.mode !== modeToFill(remote.mode);
      }
    } else this.#add({ action: 'forget', path });
  }

  #both(path: string, local: ExaminedEntry, remote: RemoteEntry, synced?: SyncedEntry): void {
    const sameHere = localUnchanged(local, synced);
    const sameThere = remoteUnchanged(remote, synced);
    if (sameHere !== sameThere) {
      this.#add({ action: sameHere ? 'download' : 'upload', path, local, remote });
      // New content leaves a chmod of the other side alone. The next comparison passes that on.
      this.again ||= sameHere ? local.mode !== synced?.local.mode : remote.mode !== synced?.remote.mode;
    } else if (sameHere || local.type === 'directory') this.#attributes(path, local, remote, synced);
    else {
      this.#add({ action: 'reconcile', path, local, remote });
      this.again = true;
    }
  }

  #attributes(path: string, local: ExaminedEntry, remote: RemoteEntry, synced?: SyncedEntry): void {
    const setLocal: { mode?: number; mtimeMs?: number } = {};
    const setRemote: { mode?: number; mtimeMs?: number } = {};
    const names = { file: ['mode', 'mtimeMs'], directory: ['mode'], symlink: [] } as const;
    for (const name of names[local.type]) {
      if (local[name] === remote[name]) continue;
      if (remote[name] !== synced?.remote[name]) setLocal[name] = remote[name];
      else if (local[name] !== synced.local[name]) setRemote[name] = local[name];
    }
    const changes = Object.keys(setLocal).length + Object.keys(setRemote).length > 0;
    if (changes || synced === undefined || isStale(synced, local, remote)) {
      this.#add({ action: 'record', path, local, remote, setLocal, setRemote });
    }
  }

  /** One of the two has to go before the other can be copied, which the next comparison does. */
  #typesDiffer(path: string, local: ExaminedEntry, remote: RemoteEntry, synced?: SyncedEntry): void {
    const keepLocal = !localUnchanged(local, synced) || this.#neededRemotely.has(path);
    const { occupied } = this.#trees;
    const keepRemote =
      !remoteUnchanged(remote, synced) ||
      this.#neededLocally.has(path) ||
      (remote.type === 'directory' && occupied.remote.has(path));
    for (const [below, { action }] of this.steps) {
      const creates = action === 'upload' || action === 'download';
      if (creates && below.startsWith(`${path}/`)) this.steps.delete(below);
    }
    if (local.type === 'directory' && occupied.local.has(path)) {
      // Under another name, its ignored entries might not be ignored any more.
      const reason = `the cluster has a ${remote.type} of this name, but the directory here has entries that are not synced; move them away`;
      this.problems.push({ path, reason });
      return;
    }
    if (keepLocal && keepRemote) this.#add({ action: 'step-aside', path, local });
    else if (keepLocal) this.#add({ action: 'remove-remote', path, remote });
    else this.#add({ action: 'remove-local', path, local });
    this.again = true;
  }
}

/** A new directory has this mode until its entries are in it. The next round sets its own. */
export const modeToFill = (mode: number): number => mode | 0o700;

/** Whether the stored state would make a later comparison wrong or slow. */
function isStale({ local, remote }: SyncedEntry, here: ExaminedEntry, there: RemoteEntry): boolean {
  if (!sameDisk(local.disk, here.disk)) return true;
  if (here.type === 'symlink') return false;
  if (local.mode !== here.mode || remote.mode !== there.mode) return true;
  if (remote.listedMode !== there.listedMode) return true;
  if (here.type === 'directory') return false;
  if (local.mtimeMs !== here.mtimeMs || remote.mtimeMs !== there.mtimeMs) return true;
  return here.settled && local.stamp !== here.stamp;
}
