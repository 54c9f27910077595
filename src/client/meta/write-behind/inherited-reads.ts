/**
 * A successor has the pending changes of its predecessor, but not the cache that showed them. Reads
 * would wait until the cluster has these changes, and so for their blocks. Here they are laid over
 * the answers of the cluster instead. docs/internals/intent-log.md says why that is linearizable.
 */
import { compareBytes, toBinary } from '../../../base/bytes.ts';
import { unless } from '../../../base/errno.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import { fileType, isDirectory } from '../../../base/posix.ts';
import type {
  DirEntry,
  LookupReply,
  LookupRequest,
  MetaReply,
  MetaRequest,
  ReadDirReply,
  ReadDirRequest,
} from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { ValuesOf } from '../../../ports/rpc.ts';
import type { Deadline } from '../../deadline.ts';
import type { MetaQuestion, MetaRequests } from '../connection/meta-requests.ts';
import { entryEditsOf } from '../replay/steps.ts';
import type { ChangeLog } from './log/change-log.ts';
import type { PendingBatch } from './log/pending-batch.ts';
import { isTreeChange, netEffectOf, type TreeChange } from './log/pending-change.ts';

type Ask = <Q extends MetaQuestion>(
  question: Q,
  value: ValuesOf<MetaRequest>[Q],
) => Promise<ValuesOf<MetaReply>[Q]>;

/** Only the cluster can answer the read, after it has the pending changes. */
class MustWait extends Error {}

/** The tree after some changes that the cluster lacks. Its methods throw MustWait. */
class Overlay {
  readonly #inodes: ReturnType<typeof netEffectOf>;
  /** The edited names of each directory. `ino` is 0 for a removed one. */
  readonly #entries = new Map<number, Map<string, Omit<DirEntry, 'type' | 'attr'>>>();

  constructor(changes: readonly TreeChange[]) {
    this.#inodes = netEffectOf(changes);
    for (const { parent, name, ino, since } of changes.flatMap(entryEditsOf)) {
      const entries = getOrInsert(this.#entries, parent, () => new Map());
      entries.set(toBinary(name), { name, ino, since: since ?? entries.get(toBinary(name))?.since });
    }
  }

  async answer(ask: Ask, ino: number, body: NonNullable<MetaRequest['body']>): Promise<object> {
    if (body.$case === 'getAttr') return { attr: await this.#attr(ask, ino) };
    if (body.$case === 'lookup') return await this.#lookup(ask, body.value);
    if (body.$case === 'readDir') return await this.#page(ask, body.value);
    if (this.#inodes.has(ino)) throw new MustWait();
    if (body.$case === 'getChunks') {
      const nextFiles = body.value.nextFiles.filter((file) => !this.#inodes.has(file));
      return await ask('getChunks', { ...body.value, nextFiles });
    }
    return await ask(body.$case as MetaQuestion, body.value as never);
  }

  /** The changes apply to an inode only if no other client has changed it since they read it. */
  #after(attr: Attr | undefined): Attr | undefined {
    const changed = attr && this.#inodes.get(attr.ino);
    if (changed !== undefined && changed.since !== attr?.version) throw new MustWait();
    return changed?.after ?? attr;
  }

  async #attr(ask: Ask, ino: number): Promise<Attr> {
    const changed = this.#inodes.get(ino);
    if (changed?.since === 0) return changed.after;
    const asked = ask('getAttr', { ino });
    const attr = this.#after((await (changed ? asked.catch(unless('ESTALE')) : asked))?.attr);
    if (attr === undefined) throw new MustWait();
    return attr;
  }

  /** Undefined if no change has touched the directory. */
  async #changedDirectory(ask: Ask, ino: number): Promise<Attr | undefined> {
    const attr = this.#inodes.has(ino) ? await this.#attr(ask, ino) : undefined;
    if (attr !== undefined && (!isDirectory(attr) || attr.nlink === 0)) throw new MustWait();
    return attr;
  }

  #isNew(ino: number): boolean {
    return this.#inodes.get(ino)?.since === 0;
  }

  async #lookup(ask: Ask, { parent, name }: LookupRequest): Promise<Omit<LookupReply, 'leased'>> {
    const parentAttr = await this.#changedDirectory(ask, parent);
    const ino = this.#entries.get(parent)?.get(toBinary(name))?.ino ?? (this.#isNew(parent) ? 0 : undefined);
    if (ino !== undefined) {
      return { found: ino !== 0, attr: ino === 0 ? undefined : await this.#attr(ask, ino), parentAttr };
    }
    const reply = await ask('lookup', { parent, name });
    return { ...reply, attr: this.#after(reply.attr), parentAttr: this.#after(reply.parentAttr) };
  }

  async #page(ask: Ask, request: ReadDirRequest): Promise<Omit<ReadDirReply, 'leased'>> {
    const { ino, after, limit, withAttrs } = request;
    const directory = await this.#changedDirectory(ask, ino);
    const stored = this.#isNew(ino) ? undefined : await ask('readDir', request);
    const attr = this.#after(stored?.attr) ?? directory;
    const last = stored?.end === false ? stored.entries.at(-1)?.name : undefined;
    const isInPage = (name: Uint8Array): boolean =>
      compareBytes(name, after) > 0 && (last === undefined || compareBytes(name, last) <= 0);
    const edited = this.#entries.get(ino);
    const all = [
      ...(stored?.entries ?? []).filter(({ name }) => edited?.has(toBinary(name)) !== true),
      ...[...(edited?.values() ?? [])].filter((entry) => entry.ino !== 0 && isInPage(entry.name)),
    ].sort((a, b) => compareBytes(a.name, b.name));
    if (all.length === 0 && last !== undefined) return await this.#page(ask, { ...request, after: last });
    const complete = async (entry: (typeof all)[number] | DirEntry): Promise<DirEntry> => {
      if ('type' in entry) return { ...entry, attr: this.#after(entry.attr) };
      const attr = await this.#attr(ask, entry.ino);
      return { ...entry, type: fileType(attr), attr: withAttrs ? attr : undefined };
    };
    const entries = await Promise.all(all.slice(0, limit).map(complete));
    return { entries, end: last === undefined && all.length <= limit, attr };
  }
}

/** Each has the changes from its batch on. No new change is acknowledged in that time. */
const overlays = new WeakMap<PendingBatch, Overlay>();

/**
 * The answer to a question about `ino`. Undefined: the caller must ask after the pending changes.
 * It is leased if all its parts are, because the leader leases new inodes with their batch.
 */
export async function askAhead<Q extends MetaQuestion>(
  { log, requests, deadline }: { log: ChangeLog; requests: Pick<MetaRequests, 'ask'>; deadline: Deadline },
  ino: number,
  question: Q,
  value: ValuesOf<MetaRequest>[Q],
): Promise<ValuesOf<MetaReply>[Q] | undefined> {
  let leased = true;
  const ask: Ask = async (...request) => {
    const part = (await requests.ask(...request, deadline)).value;
    if ('leased' in part && !part.leased) leased = false;
    return part;
  };
  const body = { $case: question, value } as NonNullable<MetaRequest['body']>;
  for (let { oldest } = log; oldest?.isInherited === true; { oldest } = log) {
    // The cluster has nothing of a batch that is Storing, and nothing of those after it.
    if (oldest.state !== 'Storing') {
      await deadline.race(oldest.released.promise);
      continue;
    }
    const overlay = getOrInsert(overlays, oldest, () => new Overlay(log.all.filter(isTreeChange)));
    const [outcome] = await Promise.allSettled([overlay.answer(ask, ino, body)]);
    if (oldest.state !== 'Storing') continue;
    // A change whose blocks are lost has no operations any more.
    if (log.all.some(({ ops }) => ops.length === 0)) return undefined;
    if (outcome.status === 'fulfilled') return { ...outcome.value, leased } as ValuesOf<MetaReply>[Q];
    if (outcome.reason instanceof MustWait) return undefined;
    throw outcome.reason;
  }
  return undefined;
}
