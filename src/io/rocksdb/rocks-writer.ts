import { setImmediate } from 'node:timers/promises';
import type { RocksDatabase, Transaction } from 'rocksdb';
import { compareBytes } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { KvWrite } from '../../ports/kv-store.ts';

/** Batches that share one write to RocksDB's log. The limit keeps a commit short. */
const GROUP_BATCHES_MAX = 256;
/** Rows that enter a transaction in one turn of the event loop. Each takes some microseconds. */
const TURN_ROWS = 256;

interface Waiting {
  readonly batch: readonly KvWrite[];
  readonly sync: boolean;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Group commit. One transaction is written at a time, and batches that arrive meanwhile form the
 * next one. So transactions never conflict. The binding commits on its own thread, so the event
 * loop does not wait for the disk.
 */
export class RocksWriter {
  readonly #db: RocksDatabase;
  #queue: Waiting[] = [];
  #isWriting = false;

  constructor(db: RocksDatabase) {
    this.#db = db;
  }

  /** Batches take effect in the order of the calls. */
  write(batch: readonly KvWrite[], options: { readonly sync: boolean }): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ batch, sync: options.sync, resolve, reject });
      if (!this.#isWriting) void this.#writeAll();
    });
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#queue.length > 0) {
      const group = this.#queue.splice(0, GROUP_BATCHES_MAX);
      let isCommitted = false;
      try {
        await this.#commit(group);
        isCommitted = true;
        // The commit is in RocksDB's log. Only this call syncs the log to the disk (fdatasync).
        if (group.some(({ sync }) => sync)) await this.#db.syncWal();
        for (const { resolve } of group) resolve();
      } catch (error) {
        // After a failed sync, reads show the rows. A batch that needs no sync has succeeded.
        for (const { sync, resolve, reject } of group) {
          if (isCommitted && !sync) resolve();
          else reject(error);
        }
      }
    }
    this.#isWriting = false;
  }

  async #commit(group: readonly Waiting[]): Promise<void> {
    // RocksDB's skip lists are faster in the order of keys. The writes of one key keep their order.
    const writes = group.flatMap(({ batch }) => batch).sort((a, b) => compareBytes(a.key, b.key));
    if (writes.length > 0) {
      // Nothing is read in the transaction, so it needs no snapshot.
      const committed = await this.#db.transaction((transaction) => stage(transaction, writes), {
        disableSnapshot: true,
      });
      // The binding resolves with undefined if it aborted the transaction, as a shutdown does.
      if (committed !== true) throw new FsError('EIO', 'the write was aborted');
    }
  }
}

async function stage(transaction: Transaction, writes: readonly KvWrite[]): Promise<true> {
  for (let at = 0; at < writes.length; at++) {
    if (at > 0 && at % TURN_ROWS === 0) await setImmediate();
    const write = writes[at]!;
    if (write.type === 'put') transaction.putSync(write.key, write.value);
    else transaction.removeSync(write.key);
  }
  return true;
}
