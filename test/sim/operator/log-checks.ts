import { equalBytes, toHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { decodeCommand } from '../../../src/core/namespace/apply.ts';
import { CLUSTER_KEY } from '../../../src/core/namespace/keys.ts';
import { extentsSentBy } from '../../../src/core/namespace/operations.ts';
import { CLUSTER } from '../../../src/core/namespace/rows.ts';
import { OTHER_HISTORY_COPIES_MIN } from '../../../src/core/namespace/suspect-copies.ts';
import type { Command, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { ClusterRow } from '../../../src/gen/ringfs/v1/rows.ts';
import { carriesCommand } from '../../../src/server/meta/raft/applier.ts';
import { decodeEntry, entryKey, unseal } from '../../../src/server/meta/raft/log-codec.ts';
import type { DiskObserver } from '../cluster/disk.ts';
import type { MetaDisk } from './meta-disk.ts';
import type { OperatorWorld } from './world.ts';

/** What RingFS 0.4.0 lacks. It is not taken from the product's table, which is being checked. */
const NEW_COMMANDS: ReadonlySet<string | undefined> = new Set(['raiseLevel', 'noteReads', 'changeRights']);
const LAST_ROWS_VERSION = 7;
const ENTRY_KEY = entryKey(0);

const isOldRow = ({ formatVersion, firstGuardedIno }: Partial<ClusterRow>): boolean =>
  formatVersion === LAST_ROWS_VERSION && firstGuardedIno === undefined;

/** Watches what the metadata servers write to their disks. */
export class LogChecks {
  readonly #world: OperatorWorld;
  /** True until the operator does something that raises the level. */
  isAtLastLevel = false;
  /**
   * Blocks of the files that a recovery has lost. They must stay until the operator releases them.
   */
  #guarded: ReadonlySet<BlockId> = new Set();
  /** Blocks that commits have named since the recovery. Set until `guard` is called. */
  #named: Set<string> | undefined;

  constructor(world: OperatorWorld) {
    this.#world = world;
  }

  observer(id: string, disk: MetaDisk): DiskObserver {
    // Servers with empty disks make a cluster of their own, at their own level.
    const isOwn = (): boolean => !disk.isWrong || disk.isImage;
    return {
      onInstalled: () => this.#world.trace(`${id} has installed a snapshot`),
      onStateOpened: () => undefined,
      onLogWrite: (batch) => {
        if (!isOwn() || (!this.isAtLastLevel && !this.isGuarding && this.#named === undefined)) return;
        for (const write of batch) {
          const { key } = write;
          if (write.type !== 'put' || key.length !== ENTRY_KEY.length || key[0] !== ENTRY_KEY[0]) continue;
          const entry = decodeEntry(unseal(key, write.value));
          if (carriesCommand(entry)) this.#onCommand(id, disk, decodeCommand(entry.data));
        }
      },
      onStateWrite: (_name, batch) => {
        if (!isOwn() || !this.isAtLastLevel) return;
        for (const write of batch) {
          if (write.type !== 'put' || !equalBytes(write.key, CLUSTER_KEY)) continue;
          this.#world.expect(
            isOldRow(CLUSTER.decode(write.value)),
            'level',
            `${id} has a cluster row of level 7`,
          );
        }
      },
    };
  }

  /** A recovery begins. The log shows its references before the stored rows do. */
  recovering(): void {
    this.#guarded = new Set();
    this.#named = new Set();
  }

  /** Fewer blocks do not set the brake. */
  guard(blocks: readonly BlockId[]): void {
    const rowless = blocks.filter((id) => this.#named?.has(id) !== true);
    this.#named = undefined;
    this.#guarded = new Set(rowless.length >= OTHER_HISTORY_COPIES_MIN ? rowless : []);
  }

  get isGuarding(): boolean {
    return this.#guarded.size > 0;
  }

  /** A mount that stood still may replay a lost file at any time. Its blocks then get rows. */
  #onOps(ops: readonly Op[]): void {
    const named = this.#named ?? new Set();
    for (const { blockId } of ops.flatMap(extentsSentBy)) named.add(toHex(blockId));
    if (this.isGuarding) this.guard([...this.#guarded].filter((id) => !named.has(id)));
  }

  #onCommand(id: string, disk: MetaDisk, { body }: Command): void {
    const world = this.#world;
    const isOld = body?.$case === 'initCluster' ? isOldRow(body.value) : !NEW_COMMANDS.has(body?.$case);
    world.expect(isOld || !this.isAtLastLevel, 'level', `${id} logs a ${body?.$case} of level 7 at level 6`);
    if (disk.isWrong) return;
    if (body?.$case === 'commit') this.#onOps(body.value.ops);
    if (body?.$case === 'batch') this.#onOps(body.value.changes.flatMap(({ ops }) => ops));
    if (body?.$case !== 'condemnBlocks') return;
    const hit = body.value.copies.filter(({ blockId }) => this.#guarded.has(toHex(blockId) as BlockId));
    world.expect(
      hit.length === 0,
      'brake',
      `${hit.length} of ${this.#guarded.size} blocks of lost files are condemned`,
    );
  }
}
