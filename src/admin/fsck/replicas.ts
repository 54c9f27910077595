import { hashText } from '../../core/namespace/row-hash.ts';
import type { CheckReplicaReply } from '../../gen/ringfs/v1/admin.ts';

const ASK_TIMEOUT_MS = 10_000;
const POLL_MS = 100;
/** A replica that neither applies an entry nor reads a row for so long is left unchecked. */
const SILENCE_MS = 10_000;

export interface ReplicaCalls {
  check(address: string, index: number, timeoutMs: number): Promise<CheckReplicaReply>;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
}

interface Server {
  readonly id: string;
  readonly address: string;
}

export interface ReplicaResult {
  readonly id: string;
  /** `different`: its disk has what it computed, but that is not what the others computed. */
  readonly state: 'sound' | 'damaged' | 'different' | 'unchecked';
  /** For people. Empty for a sound replica. */
  readonly detail: string;
  readonly rows?: number;
  /** Of its rows at the compared log index. */
  readonly hash?: string | undefined;
}

export const isWrong = ({ state }: ReplicaResult): boolean => state === 'damaged' || state === 'different';

/**
 * Makes each replica read all its rows, and compares their hashes at one log index. A replica that
 * finds itself wrong begins its repair.
 */
export async function compareReplicas(
  calls: ReplicaCalls,
  leader: Server,
  members: readonly Server[],
): Promise<ReplicaResult[]> {
  let index: number;
  try {
    const reply = await calls.check(leader.address, 0, ASK_TIMEOUT_MS);
    if (reply.index === 0) throw new Error(String(reply.result?.value ?? 'its replica has stopped'));
    index = reply.index;
  } catch (error) {
    const detail = `the leader ${leader.id} has not begun a comparison: ${(error as Error).message}`;
    return members.map(({ id }) => ({ id, state: 'unchecked', detail }));
  }
  const results = await Promise.all(
    members.map((member) =>
      checkOne(calls, member, index).catch(
        (error: unknown): ReplicaResult => ({
          id: member.id,
          state: 'unchecked',
          detail: (error as Error).message,
        }),
      ),
    ),
  );
  return withDifferences(results, index);
}

async function checkOne(calls: ReplicaCalls, { id, address }: Server, index: number): Promise<ReplicaResult> {
  let hash: string | undefined;
  let last = { progress: -1, atMs: 0 };
  for (; ; await calls.sleep(POLL_MS)) {
    const { result, progress, ...reply } = await calls.check(address, index, ASK_TIMEOUT_MS);
    // A replica remembers the hash for about a minute, and a large one reads for longer.
    if (reply.hash !== undefined) hash = hashText(reply.hash);
    if (result?.$case === 'soundRows') return { id, state: 'sound', detail: '', rows: result.value, hash };
    if (result?.$case === 'damaged') return { id, state: 'damaged', detail: result.value };
    if (result !== undefined) throw new Error(result.value);
    if (progress !== last.progress) last = { progress, atMs: calls.nowMs() };
    if (calls.nowMs() - last.atMs > SILENCE_MS) throw new Error('it makes no progress');
  }
}

/** Without a majority among the hashes, it is unknown which is right, so all are different. */
function withDifferences(results: readonly ReplicaResult[], index: number): ReplicaResult[] {
  const hashes = results.flatMap(({ hash }) => hash ?? []);
  return results.map((result): ReplicaResult => {
    if (result.state !== 'sound') return result;
    if (result.hash === undefined) {
      return {
        ...result,
        state: 'unchecked',
        detail: 'its rows are whole, but it has passed the compared entry by a snapshot or a restart',
      };
    }
    if (2 * hashes.filter((hash) => hash === result.hash).length > hashes.length) return result;
    return {
      ...result,
      state: 'different',
      detail: `no majority shares its hash ${result.hash} at log index ${index}`,
    };
  });
}
