import { errnoName, FsError } from '../base/errno.ts';
import { type Grant, grantOf } from '../core/access/grant.ts';
import type {
  ChangeMembersReply,
  ChangeMembersRequest,
  ClientState,
  Clients,
  ClientsRequest,
  Links,
  LinksRequest,
  ServerStatus,
} from '../gen/ringfs/v1/admin.ts';
import type { ClientList, ClientRights, Shelves } from '../gen/ringfs/v1/namespace.ts';
import type { Login } from '../gen/ringfs/v1/on_behalf.ts';
import {
  CallDenied,
  CallUnknown,
  callAdmin,
  type ReplyOf,
  type RequestOf,
  type UnaryName,
} from '../io/grpc/admin-client.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { CliError } from '../text/cli-error.ts';
import { votersThatMayFail } from './health/voters.ts';
import { deniedError, isRejection, noServersError } from './no-servers.ts';
import {
  askPatiently,
  askServers,
  leaderAmong,
  membersKnownTo,
  STATUS_CALLS,
  type StatusCalls,
} from './server-statuses.ts';

const ASK_TIMEOUT_MS = 3_000;
const POLL_INTERVAL_MS = 200;
/** Interval of progress lines while a new member catches up. */
const PROGRESS_INTERVAL_MS = 2_000;
const CALL_TIMEOUT_MS = 10_000;

export type Change = NonNullable<ChangeMembersRequest['change']>;

export interface Member {
  readonly id: string;
  readonly address: string;
  readonly role: 'leader' | 'voter' | 'learner';
  /** Log entries that it lacks; null if the leader has no record of it. */
  readonly behind: number | null;
  readonly answers: boolean;
}

/** Calls to servers, and time. Tests replace them. */
export interface ClusterCalls extends StatusCalls {
  changeMembers(address: string, change: Change, timeoutMs: number): Promise<ChangeMembersReply>;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
}

const timers = new SystemTimers();
const PRODUCTION: ClusterCalls = {
  ...STATUS_CALLS,
  changeMembers: (address, change, timeoutMs) => callAdmin(address, 'changeMembers', { change }, timeoutMs),
  nowMs: () => timers.nowMs(),
  sleep: (ms) => timers.sleep(ms),
};

/** No leader has answered in time. A requested change may have taken effect. */
export class GaveUpError extends CliError {}

/** What a gateway knows beyond the addresses. */
export interface Asking {
  /** The leader judges each change by the rights of this login, and its audit log names her. */
  readonly login?: Login | undefined;
  /** The server that has led last. It is asked first, so that a silent follower costs no time. */
  readonly likelyLeader?: (() => string | undefined) | undefined;
}

/**
 * Administration of the metadata cluster. Finds the leader and sends it requests, until a deadline.
 * Throws CliError.
 */
export class ClusterClient {
  readonly login: Login | undefined;
  readonly #likelyLeader: Asking['likelyLeader'];
  readonly #calls: ClusterCalls;
  readonly #timeoutMs: number;
  #endMs: number;
  #addresses: readonly string[];

  constructor(
    addresses: readonly string[],
    timeoutMs: number,
    calls: ClusterCalls = PRODUCTION,
    asking: Asking = {},
  ) {
    this.login = asking.login;
    this.#likelyLeader = asking.likelyLeader;
    this.#addresses = addresses;
    this.#calls = calls;
    this.#timeoutMs = timeoutMs;
    this.#endMs = calls.nowMs() + timeoutMs;
  }

  static asking(addresses: readonly string[], timeoutMs: number, asking: Asking): ClusterClient {
    return new ClusterClient(addresses, timeoutMs, PRODUCTION, asking);
  }

  /** The members as the leader sees them. */
  async members(): Promise<Member[]> {
    return membersOf(await this.leaderStatus());
  }

  /** The members, and how many more voters may fail before writes stop. */
  async margin(): Promise<{ readonly members: Member[]; readonly mayFail: number }> {
    const leader = await this.leaderStatus();
    const members = membersOf(leader);
    const answers = (id: string): boolean => find(members, id)?.answers === true;
    return { members, mayFail: leader.raft === undefined ? 0 : votersThatMayFail(leader.raft, answers) };
  }

  /** Whether the server `id` answers at `address`, and has the role block. */
  async runsBlockNode(id: string, address: string): Promise<boolean> {
    const { statuses } = await askServers([address], this.#calls);
    return statuses.some((status) => status.id === id && status.roles.includes('block'));
  }

  /** Requests `change` until `isDone`. Requests nothing if `isDone` holds from the start. */
  async change(change: Change, isDone: (members: readonly Member[]) => boolean): Promise<Member[]> {
    let why = 'nothing was tried';
    let confirmed = false;
    for (;;) {
      const leader = await this.leaderStatus(why);
      const members = membersOf(leader);
      if (isDone(members)) {
        if (change.$case === 'remove' && !confirmed) await this.#untilCommitted(leader, change.value.id);
        return members;
      }
      const reply = await this.#calls.changeMembers(leader.address, change, ASK_TIMEOUT_MS).catch(
        (error: unknown): ChangeMembersReply => ({
          result: { $case: 'retry', value: reasonToRetry(error) },
        }),
      );
      const { result } = reply;
      if (result?.$case === 'refused') throw new CliError(result.value);
      why = result?.$case === 'retry' ? result.value : 'the change was requested, and may have taken effect';
      confirmed = result?.$case === 'done';
      await this.pause(why);
    }
  }

  /**
   * Waits until the log of `first` is committed, or that of a later leader. The status shows a
   * removal before its closing entry is committed. Until then, a member that loses power needs the
   * vote of the removed server. See member-calls.ts.
   */
  async #untilCommitted(first: ServerStatus, removed: string): Promise<void> {
    const why = `the other members have not stored the removal yet, so keep ${removed} running until they keep up`;
    let goal = first.raft;
    for (let { raft } = first; ; { raft } = await this.leaderStatus(why)) {
      if (raft?.term !== goal?.term) goal = raft;
      if ((raft?.commitIndex ?? 0) >= (goal?.lastIndex ?? 0)) return;
      await this.pause(why);
    }
  }

  /** Waits until `isDone`. Calls `onWait` with the members every PROGRESS_INTERVAL_MS. */
  async wait(
    isDone: (members: readonly Member[]) => boolean,
    onWait: (members: readonly Member[]) => void,
  ): Promise<Member[]> {
    let toldMs = Number.NEGATIVE_INFINITY;
    for (;;) {
      const members = await this.members();
      if (isDone(members)) return members;
      if (this.#calls.nowMs() - toldMs >= PROGRESS_INTERVAL_MS) {
        onWait(members);
        toldMs = this.#calls.nowMs();
      }
      await this.pause('the member has not caught up yet, and continues in the background');
    }
  }

  /**
   * Sends `request` to the leader. Repeats it, to a new leader if need be, while the answer is
   * `retry`.
   */
  async ask<T>(
    request: (leader: string) => Promise<{ readonly done: T } | { readonly retry: string }>,
  ): Promise<T> {
    let why = 'nothing was tried';
    for (;;) {
      const { address } = await this.leaderStatus(why);
      const answer = await request(address).catch((error: unknown) => ({ retry: reasonToRetry(error) }));
      if ('done' in answer) return answer.done;
      why = answer.retry;
      await this.pause(why);
    }
  }

  /** Restarts the timeout. */
  progressed(): void {
    this.#endMs = this.#calls.nowMs() + this.#timeoutMs;
  }

  /** `why` is for the error, if the timeout ends while servers answer. */
  async leaderStatus(why = 'no leader'): Promise<ServerStatus> {
    const likely = this.#likelyLeader?.();
    const known = likely && leaderAmong((await askServers([likely], this.#calls)).statuses);
    if (known) return known;
    let reason = why;
    for (;;) {
      const leftMs = this.#endMs - this.#calls.nowMs();
      const { statuses, failures } = await askPatiently(this.#addresses, leftMs, this.#calls);
      if (statuses.length === 0) {
        const error = noServersError(this.#addresses, failures);
        if (failures.some(isRejection)) throw error;
        reason = error.message;
      }
      this.#addresses = [...new Set([...this.#addresses, ...membersKnownTo(statuses)])];
      const leader = leaderAmong(statuses);
      if (leader !== undefined) return leader;
      await this.pause(reason);
    }
  }

  /** Waits for POLL_INTERVAL_MS. Throws CliError with `why` if the timeout is over by then. */
  async pause(why: string): Promise<void> {
    if (this.#calls.nowMs() + POLL_INTERVAL_MS > this.#endMs) {
      throw new GaveUpError(
        `gave up waiting: ${why}`,
        'see: ringfs status, or wait longer with --timeout SECONDS',
      );
    }
    await this.#calls.sleep(POLL_INTERVAL_MS);
  }
}

/** Throws CliError if another attempt is useless. */
function reasonToRetry(error: unknown): string {
  if (error instanceof CliError) throw error;
  if (error instanceof CallDenied) throw deniedError(error.message);
  return (error as Error).message;
}

function membersOf(leader: ServerStatus): Member[] {
  const { raft } = leader;
  if (raft === undefined) return [];
  const address = (id: string): string => leader.metaMembers.find((m) => m.id === id)?.address ?? '';
  return [...raft.voters, ...raft.learners].sort().map((id) => {
    const peer = raft.peers.find((p) => p.id === id);
    const own = id === leader.id;
    const role = own ? 'leader' : raft.voters.includes(id) ? 'voter' : 'learner';
    const behind = own ? 0 : peer === undefined ? null : Math.max(0, raft.lastIndex - peer.matchIndex);
    return {
      id,
      address: own ? leader.address : address(id),
      role,
      behind,
      answers: own || peer?.recentlyActive === true,
    };
  });
}

async function askForPart(
  cluster: ClusterClient,
  change: ClientsRequest['change'],
  part: Pick<ClientsRequest, 'only' | 'after' | 'known'>,
): Promise<Clients> {
  const request = { change, onBehalf: change && cluster.login, checksPermissions: true, ...part };
  return (await askLeader(cluster, 'manageClients', request, { hint: 'see: ringfs client list' })).value;
}

/**
 * Makes a change if `change` is given, and lists the clients with keys of their own. With `name`,
 * the list may lack all others. Throws CliError.
 */
export async function askForClients(
  cluster: ClusterClient,
  change: ClientsRequest['change'],
  name?: string,
): Promise<readonly ClientState[]> {
  const pages = [await askForPart(cluster, change, name === undefined ? { after: '' } : { only: name })];
  for (let { next } = pages[0]!; next !== undefined; { next } = pages.at(-1)!) {
    cluster.progressed();
    pages.push(await askForPart(cluster, undefined, { after: next }));
  }
  return pages.flatMap(({ clients }) => clients);
}

/** The clients that a copy with the shelves `known` lacks, or some of them. Throws CliError. */
export async function askForChangedClients(
  cluster: ClusterClient,
  known: Shelves | undefined,
): Promise<ClientList & Pick<Clients, 'onlyKey'>> {
  const { clients, shelves, onlyKey } = await askForPart(cluster, undefined, {
    known: known ?? { versions: [], count: 0 },
  });
  return { clients: clients.flatMap(({ rights }) => rights ?? []), version: 0, shelves, onlyKey };
}

/** The rights of all clients with keys of their own. Throws CliError. */
export const listRights = async (cluster: ClusterClient): Promise<ClientRights[]> =>
  (await askForClients(cluster, undefined)).flatMap(({ rights }) => rights ?? []);

/** Replaces the rights of the client `seen`, unless they have changed since. Throws CliError. */
export function changeRights(
  cluster: ClusterClient,
  $case: 'set' | 'follow',
  seen: ClientRights,
  wanted: Grant,
): Promise<readonly ClientState[]> {
  const client = { name: seen.name, keyId: '', added: seen.added };
  const value = { seen: { ...client, ...grantOf(seen) }, wanted: { ...client, ...grantOf(wanted) } };
  return askForClients(cluster, { $case, value }, seen.name);
}

export const find = (members: readonly Member[], id: string): Member | undefined =>
  members.find((m) => m.id === id);

/** The results that every call to the leader has. */
type Declined = { $case: 'refused' | 'retry'; value: string } | { $case: 'notLeader' };
type Answer<Name extends UnaryName> =
  ReplyOf<Name> extends { result?: infer Result } ? Exclude<Result, Declined | undefined> : never;

/** Makes a call until a leader answers it. Throws CliError, with `hint` for a refusal. */
export function askLeader<Name extends UnaryName>(
  cluster: ClusterClient,
  name: Name,
  request: RequestOf<Name>,
  { hint, timeoutMs = CALL_TIMEOUT_MS }: { readonly hint?: string; readonly timeoutMs?: number } = {},
): Promise<Answer<Name>> {
  return cluster.ask(async (leader) => {
    const { result } = (await callAdmin(leader, name, request, timeoutMs).catch((error: unknown) => {
      if (!(error instanceof CallUnknown)) throw error;
      throw new CliError(
        `the leader at ${leader} is of an earlier release, and does not know this request`,
        'upgrade all servers, and then run: ringfs cluster upgrade',
      );
    })) as { readonly result?: Declined };
    if (result === undefined || result.$case === 'notLeader') return { retry: 'the leader has changed' };
    if (result.$case === 'retry') return { retry: result.value };
    if (result.$case === 'refused' && typeof result.value === 'string') {
      throw new CliError(result.value, hint);
    }
    return { done: result as unknown as Answer<Name> };
  });
}

/** Asks the leader about links. Throws FsError if it refuses, and CliError if none answers. */
export async function askForLinks(cluster: ClusterClient, request: LinksRequest): Promise<Links> {
  const { $case, value } = await askLeader(cluster, 'manageLinks', request);
  if ($case === 'refused') throw new FsError(errnoName(value.errno), value.reason);
  return value;
}
