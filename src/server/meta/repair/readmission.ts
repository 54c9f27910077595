import { deferred, raceAbort } from '../../../base/async.ts';
import { RAFT_MEMBERS_MAX } from '../../../core/rules/limits.ts';
import type { ReadmitReply, ReadmitRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { RaftAdmission } from '../../../gen/ringfs/v1/raft.ts';
import { isUsable } from '../raft/peer-route.ts';

/** The leader commits two entries before it answers. */
const ASK_TIMEOUT_MS = 5_000;
/** Addresses that are remembered besides the contacts. They come from the network. */
const LEARNED_MAX = RAFT_MEMBERS_MAX;

/** `older`: the server is of a release that lacks the call. Rejects if it does not answer. */
export type AskReadmit = (
  address: string,
  request: ReadmitRequest,
  timeoutMs: number,
) => Promise<ReadmitReply>;

export interface ReadmissionOptions {
  readonly id: string;
  readonly clusterId: string;
  /** The address that others reach this server at. */
  readonly address: string;
  /** False if `address` may be only the one that the server listens on. */
  readonly isAddressChosen: boolean;
  /** Addresses of other servers, from --peers or --join. */
  readonly contacts: readonly string[];
}

type Answer = ReadmitReply | 'silent';

/** The advice says why the server waits, and what an operator can do. */
export type RoundResult = { readonly admission: RaftAdmission } | { readonly advice: string };

/** Asks the other servers to readmit this one. The replica must have stopped before each round. */
export class Readmission {
  readonly #ask: AskReadmit;
  readonly #options: ReadmissionOptions;
  /** By the id of the server. */
  readonly #learned = new Map<string, string>();

  constructor(ask: AskReadmit, options: ReadmissionOptions) {
    this.#ask = ask;
    this.#options = options;
  }

  /** False for the only server of a cluster. */
  get knowsOthers(): boolean {
    return this.#addresses().length > 0;
  }

  /** The contacts may all be gone or have moved, but the leader still sends its heartbeats here. */
  learn(id: string, address: string): void {
    if (id === this.#options.id || !isUsable(address)) return;
    if (this.#learned.size < LEARNED_MAX || this.#learned.has(id)) this.#learned.set(id, address);
  }

  /** Asks all known servers once. Rejects only with the reason of `signal`. */
  async round(newDisk: boolean, signal: AbortSignal): Promise<RoundResult> {
    const { id, clusterId, address, isAddressChosen } = this.#options;
    const tellsAddress = isUsable(address) && (newDisk || isAddressChosen);
    const request = { id, clusterId, address: tellsAddress ? address : '', newDisk };
    const admitted = deferred<RoundResult>();
    const answers = this.#addresses().map(async (other): Promise<Answer> => {
      const answer = await this.#ask(other, request, ASK_TIMEOUT_MS).catch(() => 'silent' as const);
      if (typeof answer === 'string') return answer;
      if (answer.result?.$case === 'admitted') admitted.resolve({ admission: answer.result.value });
      for (const voter of answer.voters) this.learn(voter.id, voter.address);
      return answer;
    });
    const refused = Promise.all(answers).then((all) => ({ advice: adviceOf(all) }));
    return await raceAbort(Promise.race([admitted.promise, refused]), signal);
  }

  #addresses(): string[] {
    const { contacts, address } = this.#options;
    return [...new Set([...contacts, ...this.#learned.values()])].filter((other) => other !== address);
  }
}

/** Names one command at most, and a backup only if no sound replica is in reach. */
function adviceOf(answers: readonly Answer[]): string {
  const replies = answers.filter((answer) => typeof answer !== 'string');
  for (const { result } of replies) {
    if (result?.$case === 'refused') return `the leader refuses to readmit it: ${result.value}`;
    if (result?.$case === 'retry') return `it waits for the leader: ${result.value}`;
  }
  for (const { result } of replies) {
    if (result?.$case === 'notLeader' && result.value.id !== '') {
      return `it waits until it reaches the leader ${result.value.id} at ${result.value.address}`;
    }
  }
  const sound = [
    ...new Set(replies.filter(({ result }) => result?.$case === 'notLeader').map(({ id }) => id)),
  ];
  const voters = new Set(replies.flatMap((reply) => reply.voters.map(({ id }) => id)));
  if (2 * sound.filter((id) => voters.has(id)).length > voters.size) {
    return 'it waits until the other servers elect a leader: if that lasts, check the network between them';
  }
  const mayReturn = answers.includes('silent') || replies.some(({ result }) => result === undefined);
  const start = mayReturn ? 'start the other servers; if they are lost for good, ' : '';
  if (sound.length > 0) {
    const names = sound.sort().join(', ');
    return `no majority is sound, so it waits and keeps its data: ${start}stop ${names}, and run there: ringfs meta recover --data DIR`;
  }
  return `no server with sound metadata answers, so it keeps its data: ${start}restore a dump: ringfs meta load`;
}
