import { assert } from '../../../base/assert.ts';
import { asFsError, FsError } from '../../../base/errno.ts';
import { unknownName } from '../../../core/namespace/conflict-nodes.ts';
import { entriesNamedBy, nodeMadeBy } from '../../../core/namespace/operations.ts';
import type { Reach } from '../../../core/pending/states.ts';
import { hasSameContent, hasSameCtime, isSameFile } from '../../../core/rules/same-file.ts';
import { netEffectOf, type TreeChange } from '../write-behind/log/pending-change.ts';
import { type ClusterAccess, EpochEnded } from './cluster-access.ts';
import { InodeSteps } from './inode-steps.ts';
import { replayName } from './name-steps.ts';
import { ReplayTree } from './replay-tree.ts';
import { changesContent, type InodeStep, type NameStep, type Place, stepsOf } from './steps.ts';

/** A batch that the cluster has refused, or whose session has ended. */
export interface StrandedBatch {
  readonly changes: readonly TreeChange[];
  readonly reach: Reach;
}

/** Something that is not as this client has answered it. */
export interface Conflict {
  /** The next change of each of these inodes by `uid` fails. */
  readonly inos: readonly number[];
  /** The author of the change. Undefined: not known. */
  readonly uid?: number | undefined;
  readonly path: string;
  /** The path at which the file or directory is now. Undefined: an operation was left out. */
  readonly keptAs?: string;
  readonly op?: string;
}

export interface ReplayReport {
  /** Changes that the cluster did not have before. */
  readonly replayed: number;
  /** Those of them that the cluster may have had already. No inode could tell. */
  readonly doubtful: number;
  readonly conflicts: readonly Conflict[];
  /** Changes whose files or bytes could not be stored anywhere. */
  readonly losses: ReadonlyMap<TreeChange, FsError>;
}

/**
 * Sends the changes of stranded batches to the cluster again, in their order. Each step reads the
 * inodes that it concerns, and is committed on the condition that they are still as read.
 * docs/internals/replay.md has the rules.
 */
export class Replay {
  readonly #tree: ReplayTree;
  readonly #inodes: InodeSteps;
  readonly #refused = new Map<NameStep | InodeStep, Conflict>();
  readonly #losses = new Map<TreeChange, FsError>();
  /** The present change, and those after it. */
  #left: TreeChange[] = [];

  /** `places`: names of the inodes of the changes, and of their directories. */
  constructor(cluster: ClusterAccess, places: ReadonlyMap<number, Place>, isOldEpoch: boolean) {
    this.#tree = new ReplayTree(cluster, places, isOldEpoch);
    this.#inodes = new InodeSteps(this.#tree, {
      upcomingName: (ino) => this.#left.flatMap(({ entries }) => entries).find((entry) => entry.ino === ino),
      onRefused: (step) => this.#refuse(step),
      onIncomplete: ({ change }) =>
        this.#losses.set(change, new FsError('EIO', 'a copy lacks bytes that were deleted or are lost')),
    });
  }

  /** Throws EpochEnded, and FsError if the client is closed or has lost its rights. */
  async run(batches: readonly StrandedBatch[]): Promise<ReplayReport> {
    await this.#tree.begin();
    const { changes, doubtful } = await this.#unapplied(batches);
    this.#left = [...changes];
    for (const change of changes) {
      this.#tree.versions.read(change.attrs);
      for (const step of stepsOf(change)) await this.#step(step, doubtful.has(change));
      this.#left.shift();
    }
    const conflicts = [...this.#displaced(changes), ...this.#refused.values()];
    return { replayed: changes.length, doubtful: doubtful.size, conflicts, losses: this.#losses };
  }

  /** The cluster applies batches in order, so it has a prefix of them. */
  async #unapplied(
    batches: readonly StrandedBatch[],
  ): Promise<{ changes: TreeChange[]; doubtful: ReadonlySet<TreeChange> }> {
    const changes: TreeChange[] = [];
    const doubtful = new Set<TreeChange>();
    for (const batch of batches.toReversed()) {
      const applied = await this.#wasApplied(batch);
      if (applied === true) break;
      if (applied === false) doubtful.clear();
      else for (const change of batch.changes) doubtful.add(change);
      changes.unshift(...batch.changes);
    }
    const isPrefix = changes.slice(0, doubtful.size).every((change) => doubtful.has(change));
    assert(isPrefix, 'no change in doubt follows a change that the cluster lacks');
    return { changes, doubtful };
  }

  /** Undefined: nothing tells. */
  async #wasApplied({ changes, reach }: StrandedBatch): Promise<boolean | undefined> {
    if (reach === 'none' || this.#tree.isOldEpoch) return false;
    // The steps of an earlier replay are not atomic, so no inode tells how far it came.
    return reach === 'any part' ? undefined : await wasApplied(this.#tree.cluster, changes);
  }

  async #step(step: NameStep | InodeStep, mayBeApplied: boolean): Promise<void> {
    try {
      if (step.kind === 'inode') await this.#inodes.replay(step, mayBeApplied);
      else if (!(await replayName(this.#tree, step))) this.#refuse(step);
    } catch (error) {
      if (error instanceof EpochEnded) throw error;
      const hasData =
        step.kind === 'inode' ? step.ops.some(changesContent) : nodeMadeBy({ body: step.op }) !== undefined;
      if (hasData || this.#tree.cluster.port.isClosed()) this.#losses.set(step.change, asFsError(error));
      else this.#refuse(step);
    }
  }

  #refuse(step: NameStep | InodeStep): void {
    const { ino } = step;
    const { uid } = step.change;
    const tree = this.#tree;
    if (step.kind === 'inode') {
      const path = tree.pathOf(tree.places.get(ino) ?? { parent: tree.root, name: unknownName(ino) });
      this.#refused.set(step, { inos: [ino], uid, path, op: step.ops[0]!.$case });
      return;
    }
    const { op } = step;
    const inos = entriesNamedBy({ body: op }).map(({ parent }) => parent);
    this.#refused.set(step, { inos, uid, path: tree.pathOf(op.value), op: op.$case });
  }

  #displaced(changes: readonly TreeChange[]): Conflict[] {
    const tree = this.#tree;
    const authors = new Map(changes.flatMap(({ inos, uid }) => inos.map((ino) => [ino, uid])));
    return [...tree.homes].map(([ino, { wanted, place }]) => ({
      inos: [ino, wanted.parent],
      uid: authors.get(ino),
      path: tree.pathOf(wanted),
      keptAs: tree.pathOf(place),
    }));
  }
}

/**
 * Whether the cluster has applied a batch whose answer was deleted with its session. A batch is
 * atomic, so the evidence of one inode decides. Undefined: other clients have since changed or
 * deleted every inode that could tell.
 */
async function wasApplied(
  cluster: ClusterAccess,
  changes: readonly TreeChange[],
): Promise<boolean | undefined> {
  for (const [ino, { after, since }] of netEffectOf(changes)) {
    const now = await cluster.attr(ino);
    if (now === undefined) continue;
    // Only this session could use the reserved number.
    if (since === 0) return true;
    // Versions never go back.
    if (now.version < after.version) return false;
    if (now.version === after.version) return hasSameCtime(now, after);
    if (after.dataVersion <= since) continue;
    if (isSameFile(now, after)) return true;
    if (now.dataVersion > after.dataVersion) continue;
    return now.dataVersion === after.dataVersion && hasSameContent(now, after);
  }
  return undefined;
}
