/** How a process divides its memory. docs/operate/sizing.md has the same table for operators. */
import { MIB } from '../../base/limits.ts';

/** `client` is any client of the tree. `mount` and `backup` are what those need beyond that. */
export type MemoryRole = 'client' | 'mount' | 'gateway' | 'meta' | 'block' | 'backup';

interface Row {
  /** The share is used if the process has one of these roles. */
  readonly roles: readonly MemoryRole[];
  /** With less, the part could not work. More than `mostMib` would gain nothing. */
  readonly leastMib: number;
  readonly mostMib: number;
  /** How many buffers or queues have this limit each. */
  readonly times: number;
}

const row = (roles: readonly MemoryRole[], leastMib: number, mostMib: number, times = 1): Row => ({
  roles,
  leastMib,
  mostMib,
  times,
});
const ALL: readonly MemoryRole[] = ['client', 'meta', 'block'];

export const MEMORY_TABLE = {
  /** Dead objects and buffers between two full collections of V8. */
  garbageBytes: row(ALL, 16, 128),
  /** Block buffers that are free, and kept for the next block. */
  poolBytes: row(['client', 'block'], 8, 64),
  /** Cached blocks. Read-ahead fills a part of them. */
  cacheBytes: row(['client'], 16, 256),
  /** Cached attributes, names, extents and extended attributes. */
  metadataBytes: row(['client'], 12, 160),
  /** Written bytes that are not committed. A mount has them in its intent log. */
  unflushedBytes: row(['client'], 16, 128),
  /** Blocks that a client is storing, and those that it is fetching. */
  putBytes: row(['client'], 8, 64),
  getBytes: row(['client'], 8, 128),
  /** Blocks of the changes that a mount has answered, and that the cluster does not have yet. */
  keptBytes: row(['mount'], 4, 64),
  /** Writes of programs that wait in a mount. Further ones wait in the kernel. */
  inboxBytes: row(['mount'], 8, 160),
  /** The part of the index of a place that is not in its scratch file. */
  scratchBytes: row(['backup'], 16, 64),
  /** The orders of sorted listings that a gateway keeps, and those that it is reading. */
  sortedBytes: row(['gateway'], 0, 64, 2),
  /** Requests that a server has read and not answered. */
  requestBytes: row(['meta', 'block'], 16, 128),
  /** Blocks that a node is storing: once for clients, and once for other nodes. */
  storeBytes: row(['block'], 8, 64, 2),
  /** Blocks that a node has read for replies. */
  replyBytes: row(['block'], 16, 256),
  /** Rows of the namespace that are used often. */
  rowCacheBytes: row(['meta'], 4, 32),
  /** Entries of Raft that wait for a majority, and those that wait to be applied. */
  raftQueueBytes: row(['meta'], 4, 64, 2),
  /** The leases that a leader has granted. */
  leaseBytes: row(['meta'], 8, 672),
  /** RocksDB's cache of table blocks, and each of its memtables. */
  rocksBytes: row(['meta', 'block'], 2, 8, 5),
} satisfies Record<string, Row>;

export type ShareName = keyof typeof MEMORY_TABLE;

export type MemoryShares = { readonly [Name in ShareName | 'threads']: number };

/** Node.js, the compiled program and the young generation of V8. */
const PROCESS_BYTES = 96 * MIB;
/** What each role needs at rest beyond that. A mount has a keeper, and the tables of its log. */
const ROLE_BYTES: Record<MemoryRole, number> = {
  client: 0,
  mount: 40 * MIB,
  gateway: 16 * MIB,
  meta: 16 * MIB,
  block: 8 * MIB,
  /** The bundles that are under way. */
  backup: 128 * MIB,
};
/** A block thread has a heap and connections of its own. Only clients have such threads. */
const THREAD_BYTES = 64 * MIB;
/** By default, a process has one thread for so much of its budget. */
const BUDGET_BYTES_PER_THREAD = 512 * MIB;
/** By default, a process has at most so many threads. Its event loop could not keep more busy. */
const THREADS_DEFAULT_MAX = 8;

export interface MemoryDemand {
  readonly roles: readonly MemoryRole[];
  /** Shares that an option has set. They hold even if they do not fit. */
  readonly given?: { readonly [Name in keyof MemoryShares]?: number | undefined } | undefined;
}

export interface MemoryPlan {
  readonly shares: MemoryShares;
  /** The smallest budget for this demand. With a smaller one, the shares exceed the budget. */
  readonly leastBytes: number;
  /** The sum of all shares that are used, and of what the process needs at rest. */
  readonly plannedBytes: number;
}

/** With one core, a thread would only add messages. */
const threadsFor = (cores: number, budgetBytes: number): number =>
  cores < 2 ? 0 : Math.min(cores, THREADS_DEFAULT_MAX, Math.floor(budgetBytes / BUDGET_BYTES_PER_THREAD));

/** Each share gets its least size, and all grow by the same part of the way to their most. */
export function divideMemory(budgetBytes: number, cores: number, { roles, given }: MemoryDemand): MemoryPlan {
  const rows = Object.entries(MEMORY_TABLE).map(([name, each]) => {
    const givenBytes = given?.[name as ShareName];
    return {
      name,
      least: givenBytes ?? each.leastMib * MIB,
      growth: givenBytes === undefined ? (each.mostMib - each.leastMib) * MIB : 0,
      times: each.roles.some((role) => roles.includes(role)) ? each.times : 0,
    };
  });
  const sum = (bytesOf: (each: (typeof rows)[number]) => number): number =>
    rows.reduce((bytes, each) => bytes + each.times * bytesOf(each), 0);
  const restBytes = roles.reduce((bytes, role) => bytes + ROLE_BYTES[role], PROCESS_BYTES);
  const baseBytes = restBytes + sum(({ least }) => least);
  const fittingThreads = Math.max(0, Math.floor((budgetBytes - baseBytes) / THREAD_BYTES));
  const wantedThreads = roles.includes('client') ? given?.threads : 0;
  const threads = wantedThreads ?? Math.min(fittingThreads, threadsFor(cores, budgetBytes));
  const spareBytes = budgetBytes - baseBytes - threads * THREAD_BYTES;
  const part = Math.min(1, Math.max(0, spareBytes / sum(({ growth }) => growth)));
  const shareOf = ({ least, growth }: (typeof rows)[number]): number =>
    least + Math.floor((part * growth) / MIB) * MIB;
  return {
    shares: {
      ...Object.fromEntries(rows.map((each) => [each.name, shareOf(each)])),
      threads,
    } as MemoryShares,
    leastBytes: baseBytes + (wantedThreads ?? 0) * THREAD_BYTES,
    plannedBytes: restBytes + sum(shareOf) + threads * THREAD_BYTES,
  };
}

/** The shares on a machine with plenty of memory. Parts that are given no share have these. */
export const ROOMY_SHARES = divideMemory(Number.MAX_SAFE_INTEGER, 1, { roles: ALL }).shares;
