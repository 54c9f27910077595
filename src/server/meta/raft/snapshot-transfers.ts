import { deferred, raceAbort, Semaphore } from '../../../base/async.ts';
import { versionRefusal } from '../../../base/format-version.ts';
import type { ServerId } from '../../../base/ids.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import { addHash, NO_ROWS_HASH, rowHash } from '../../../core/namespace/row-hash.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import { snapshotHeader } from '../../../core/rules/raft.ts';
import { textOf } from '../../../core/rules/rule.ts';
import type { RaftSnapshotMeta, SnapshotHeader, SnapshotPart } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { RaftTransport } from '../../../ports/raft-transport.ts';
import {
  SNAPSHOT_SEND_SILENCE_MS,
  SNAPSHOT_SENDS_MAX,
  SNAPSHOT_SILENCE_MS,
  STORAGE_RETRY_MS,
} from '../limits.ts';
import type { CatchUp } from './catch-up.ts';
import { SnapshotRefusedError } from './errors.ts';
import type { Failpoint } from './failpoint.ts';
import type { Leadership } from './leadership.ts';
import type { PeerGate } from './peer-gate.ts';
import { META_FORMAT_VERSION, META_VERSIONS } from './recovery.ts';
import { encodeSnapshot, endedWith, headerLevel, readHeader, readRows } from './snapshot-stream.ts';
import { auditFinding, wrongDiskError } from './state-audit.ts';
import type { AppliedMark, StateInstall, StateScan, StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

export interface SnapshotHooks {
  /** Reports the end of a transfer to the core. */
  onSent(to: ServerId, ok: boolean): void;
  /** Makes a complete state the live one, unless it is out of date. */
  install(meta: RaftSnapshotMeta, install: StateInstall): Promise<void>;
}

export interface SnapshotComponents {
  readonly core: Pick<RawNode, 'wantsSnapshot'>;
  readonly leadership: Pick<Leadership, 'standing'>;
  readonly transport: RaftTransport;
  readonly timers: Timers;
  readonly state: StateStore;
  readonly logger: Logger;
  readonly failpoint: Failpoint;
  readonly hooks: SnapshotHooks;
  readonly gate: PeerGate;
  readonly faults: Pick<StorageFaults, 'fail'>;
  readonly catchUp: CatchUp;
}

export interface SnapshotIdentity {
  readonly id: ServerId;
  readonly clusterId: string;
}

/**
 * Sends the state to followers that need entries from before the start of the log, unless the
 * backlog has those. Receives it if this replica is such a follower.
 */
export class SnapshotTransfers {
  readonly #components: SnapshotComponents;
  readonly #identity: SnapshotIdentity;
  readonly #sends = new Map<ServerId, Promise<void>>();
  readonly #slots = new Semaphore(SNAPSHOT_SENDS_MAX);
  #leadership = new AbortController();
  readonly #stopped = new AbortController();
  #receiving: Promise<void> | undefined;

  constructor(components: SnapshotComponents, identity: SnapshotIdentity) {
    this.#components = components;
    this.#identity = identity;
  }

  send(to: ServerId): void {
    if (this.#sends.has(to) || this.#stopped.signal.aborted) return;
    const sent = this.#send(to, this.#leadership.signal).catch((error: unknown) => {
      this.#components.logger.error(
        { err: error, to },
        'the transfer of a snapshot ended with an unexpected error',
      );
    });
    this.#sends.set(to, sent);
  }

  /** Cancels all transfers after a loss of leadership. The next leader sends its own snapshots. */
  cancelSends(): void {
    this.#leadership.abort(new Error('no longer the leader'));
    this.#leadership = new AbortController();
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the replica stops'));
    this.cancelSends();
    await Promise.allSettled([...this.#sends.values(), this.#receiving]);
  }

  async #send(to: ServerId, signal: AbortSignal): Promise<void> {
    const { catchUp, hooks } = this.#components;
    let ok = false;
    if (catchUp.canFeed(to)) await catchUp.feed(to, signal);
    else ok = await this.#sendState(to, signal);
    this.#sends.delete(to);
    hooks.onSent(to, ok);
  }

  async #sendState(to: ServerId, signal: AbortSignal): Promise<boolean> {
    const { catchUp, logger, timers } = this.#components;
    let ok = false;
    try {
      await this.#slots.run(() => this.#stream(to, signal));
      ok = true;
    } catch (error) {
      if (!signal.aborted) logger.warn({ err: error, to }, 'could not send a snapshot');
    }
    catchUp.onSnapshotEnd(to, ok);
    // The core requests the next attempt at once, so a pause is needed here.
    if (!ok && !signal.aborted) await timers.sleep(STORAGE_RETRY_MS, signal).catch(() => undefined);
    return ok;
  }

  async #stream(to: ServerId, signal: AbortSignal): Promise<void> {
    const { logger, catchUp, state } = this.#components;
    signal.throwIfAborted();
    // The log may be cut during the capture.
    catchUp.onSnapshot(to, state.applied.index);
    const { index, parts } = await this.capture();
    catchUp.onSnapshot(to, index);
    try {
      logger.info({ to, index }, 'sending a snapshot');
      await this.#sendParts(to, parts, signal);
      logger.info({ to, index }, 'sent a snapshot');
    } finally {
      await parts.return?.();
    }
  }

  /** Rejects if the stream stands still. A hung receiver would keep its slot for ever. */
  async #sendParts(to: ServerId, parts: AsyncIterable<SnapshotPart>, signal: AbortSignal): Promise<void> {
    const { transport, timers } = this.#components;
    const ended = new AbortController();
    const giveUp = (): void =>
      ended.abort(new Error(`the snapshot has made no progress for ${SNAPSHOT_SEND_SILENCE_MS} ms`));
    let silence = timers.after(SNAPSHOT_SEND_SILENCE_MS, giveUp);
    async function* watched(): AsyncIterableIterator<SnapshotPart> {
      for await (const part of parts) {
        silence.cancel();
        // The transport may take one more part after its end.
        if (!ended.signal.aborted) silence = timers.after(SNAPSHOT_SEND_SILENCE_MS, giveUp);
        yield part;
      }
    }
    try {
      await transport.sendSnapshot(to, watched(), AbortSignal.any([signal, ended.signal]));
    } finally {
      silence.cancel();
      ended.abort();
    }
  }

  /** The current state as a stream, and its index. The caller must end `parts`. */
  async capture(): Promise<{ readonly index: number; readonly parts: AsyncIterableIterator<SnapshotPart> }> {
    const { state, leadership, failpoint, gate } = this.#components;
    failpoint('snapshot-save');
    const { applied, rows } = await state.scanAll();
    const header: SnapshotHeader = {
      clusterId: this.#identity.clusterId,
      from: this.#identity.id,
      term: leadership.standing.term,
      meta: applied,
      formatVersion: META_FORMAT_VERSION,
      // Read after the rows were fixed, so it is never lower than their level.
      ...headerLevel(gate.level),
    };
    return {
      index: applied.index,
      parts: endedWith(encodeSnapshot(header, this.#verified(rows, applied)), rows),
    };
  }

  /** Only the sender can conclude from a wrong hash that its own rows are damaged. */
  async *#verified(rows: StateScan['rows'], { index, stateHash }: AppliedMark): StateScan['rows'] {
    let actualHash = NO_ROWS_HASH;
    for await (const row of rows) {
      actualHash = addHash(actualHash, rowHash(row[0], row[1]));
      yield row;
    }
    const finding = auditFinding({ index, actualHash, expectedHash: stateHash });
    if (finding === undefined) return;
    const error = wrongDiskError(finding);
    this.#components.faults.fail(error);
    throw error;
  }

  /**
   * Resolves when the snapshot is the live state, or was not needed. Throws SnapshotRefusedError.
   */
  async receive(parts: AsyncIterable<SnapshotPart>): Promise<void> {
    if (this.#stopped.signal.aborted) throw new SnapshotRefusedError('the replica is stopping');
    const source = parts[Symbol.asyncIterator]();
    const iterator = this.#withTimeout(source);
    try {
      // Only one snapshot is received at a time. A stream counts only after its header is read and
      // valid. So a silent stream does not block other senders.
      const header = await readHeader(iterator);
      const meta = this.#check(header);
      if (this.#receiving !== undefined) throw new SnapshotRefusedError('already receiving a snapshot');
      if (this.#components.core.wantsSnapshot(meta)) await this.#receiveOne(iterator, header, meta);
    } finally {
      // Not awaited, because a generator ends only after its pending part has arrived.
      Promise.resolve(source.return?.()).catch(() => undefined);
    }
  }

  async #receiveOne(
    iterator: AsyncIterator<SnapshotPart>,
    header: SnapshotHeader,
    meta: RaftSnapshotMeta,
  ): Promise<void> {
    const work = this.#receive(iterator, header, meta);
    this.#receiving = work.then(
      () => undefined,
      () => undefined,
    );
    try {
      await work;
    } finally {
      this.#receiving = undefined;
    }
  }

  async #receive(
    iterator: AsyncIterator<SnapshotPart>,
    header: SnapshotHeader,
    meta: RaftSnapshotMeta,
  ): Promise<void> {
    const { hooks, logger, state, gate } = this.#components;
    logger.info({ from: header.from, index: meta.index }, 'receiving a snapshot');
    const install = await state.beginInstall();
    try {
      await readRows(iterator, (rows) => install.write(rows));
      await install.seal(meta);
      await hooks.install(meta, install);
      gate.follow(await readCluster(state.view));
    } finally {
      await install.abandon();
    }
    logger.info({ from: header.from, index: meta.index }, 'installed a snapshot');
  }

  /**
   * Returns an iterator that rejects if no part arrives for SNAPSHOT_SILENCE_MS, or if the replica
   * stops.
   */
  #withTimeout(parts: AsyncIterator<SnapshotPart>): AsyncIterator<SnapshotPart> {
    const { timers } = this.#components;
    const { signal } = this.#stopped;
    const next = async (): Promise<IteratorResult<SnapshotPart>> => {
      const silent = deferred<never>();
      const silence = timers.after(SNAPSHOT_SILENCE_MS, () =>
        silent.reject(
          new SnapshotRefusedError(`no part of the snapshot has arrived for ${SNAPSHOT_SILENCE_MS} ms`),
        ),
      );
      try {
        return await raceAbort(Promise.race([parts.next(), silent.promise]), signal);
      } finally {
        silence.cancel();
      }
    };
    return { next };
  }

  #check(header: SnapshotHeader): RaftSnapshotMeta {
    const fault = snapshotHeader(header);
    if (fault !== undefined) throw new SnapshotRefusedError(`invalid header of a snapshot: ${textOf(fault)}`);
    const { clusterId, formatVersion, meta, term } = header;
    if (clusterId !== this.#identity.clusterId) {
      throw new SnapshotRefusedError(`the snapshot belongs to cluster ${clusterId}`);
    }
    const wrong = versionRefusal(formatVersion, META_VERSIONS);
    if (wrong !== undefined) throw new SnapshotRefusedError(`the snapshot ${wrong.problem}`);
    if ((header.level ?? LEVEL.base) > this.#components.gate.levelMax) {
      throw new SnapshotRefusedError(
        `the snapshot has cluster level ${header.level}, which this RingFS does not know: upgrade it`,
      );
    }
    if (term < this.#components.leadership.standing.term) {
      throw new SnapshotRefusedError('the snapshot comes from a leader of an earlier term');
    }
    if (meta?.confState === undefined || meta.confState.voters.length === 0 || meta.index < 1) {
      throw new SnapshotRefusedError('the snapshot has no index or no voters');
    }
    return meta;
  }
}
