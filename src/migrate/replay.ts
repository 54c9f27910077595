import { decodeCommand } from '../core/namespace/apply.ts';
import { inodeKey } from '../core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../core/namespace/level.ts';
import { RowView } from '../core/namespace/row-view.ts';
import { ATTR, CHUNK } from '../core/namespace/rows.ts';
import type { RowCodec } from '../core/namespace/types.ts';
import { changedConfState, decodeConfChange } from '../core/raft/conf-change.ts';
import type { Attr, Command, MakeNode } from '../gen/ringfs/v1/namespace.ts';
import { EntryType, type RaftConfState, type RaftEntry } from '../gen/ringfs/v1/raft.ts';
import { blockingReadsOf, type KvStore } from '../ports/kv-store.ts';
import { ROW_CACHE_BYTES_MAX } from '../server/meta/limits.ts';
import { applyLoading, carriesCommand } from '../server/meta/raft/applier.ts';

/**
 * Rows whose versions are log indexes, as in the old release. Today's state machine counts changes
 * instead. Later entries of the log name these versions in their preconditions.
 */
class IndexVersionedRows extends RowView {
  /** The entry that is being applied. */
  index = 0;
  /** While set, no inode seems to have a default access list. */
  hidesDefaultAcls = false;

  override read<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined {
    const row = super.read(key, codec);
    return row && this.hidesDefaultAcls && Object.is(codec, ATTR) ? { ...row, hasDefaultAcl: false } : row;
  }

  override write<T extends object>(key: Uint8Array, codec: RowCodec<T>, value: T): void {
    const version = this.index;
    if (Object.is(codec, ATTR)) {
      const { dataVersion } = value as Attr;
      const hasSameData = this.read(key, ATTR)?.dataVersion === dataVersion;
      super.write(key, codec, { ...value, version, dataVersion: hasSameData ? dataVersion : version });
    } else {
      super.write(key, codec, Object.is(codec, CHUNK) ? { ...value, version } : value);
    }
  }
}

/**
 * Applies entries of an old log to old rows. Returns the members after the last one.
 *
 * The commands of the old release are a subset of today's, with the same numbers on the wire. Apart
 * from versions and `unnamedFileOf`, they have the same effect on names, attributes and content.
 */
export async function replay(
  entries: readonly RaftEntry[],
  rows: KvStore,
  members: RaftConfState,
): Promise<RaftConfState> {
  const view = new IndexVersionedRows({ cacheBytesMax: ROW_CACHE_BYTES_MAX, store: blockingReadsOf(rows) });
  const load = async (keys: readonly Uint8Array[]): Promise<void> => {
    const values = await rows.getMany(keys);
    for (const [at, key] of keys.entries()) view.load(key, values[at]);
  };
  let confState = members;
  for (const entry of entries) {
    const change = entry.type === EntryType.CONF_CHANGE ? decodeConfChange(entry.data) : undefined;
    if (change !== undefined) confState = changedConfState(confState, change) ?? confState;
    if (!carriesCommand(entry)) continue;
    view.index = entry.index;
    const command = acceptable(decodeCommand(entry.data));
    const unnamed = unnamedFileOf(command);
    const parent = unnamed && (await rows.get(inodeKey(unnamed.parent)));
    view.hidesDefaultAcls = parent !== undefined && ATTR.decode(parent).hasDefaultAcl;
    if (unnamed !== undefined && view.hidesDefaultAcls) unnamed.umask = 0;
    await applyLoading(view, entry, command, load, LEVEL.base);
    await rows.write(view.takeWrites(), { sync: false });
  }
  return confState;
}

/**
 * The operation of open(2) with O_TMPFILE, which old clients sent in a commit of its own. Below a
 * default access list, the old release applied neither that list nor the umask to such a file.
 */
function unnamedFileOf({ body }: Command): MakeNode | undefined {
  const op = body?.$case === 'commit' && body.value.ops.length === 1 ? body.value.ops[0]!.body : undefined;
  return op?.$case === 'makeNode' && op.value.unnamed !== undefined ? op.value : undefined;
}

/** Today's state machine makes no cluster with the old format of rows. */
function acceptable(command: Command): Command {
  const { body } = command;
  if (body?.$case !== 'initCluster') return command;
  return { body: { ...body, value: { ...body.value, formatVersion: rowsVersionOf(LEVEL.base) } } };
}
