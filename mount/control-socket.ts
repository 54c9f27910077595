import { once } from 'node:events';
import { lstatSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { isPrivateFolder } from '../src/io/os/state-folder.ts';
import type { Timers } from '../src/ports/clock.ts';
import type { MountEntry } from './mount-point.ts';
import { rootFolder, userFolder } from './user-folder.ts';

/**
 * A Unix socket on which commands ask the process of a mount to store its data. The kernel does not
 * announce an unmount, and a call through the mount could not tell why data is not stored.
 *
 * A request is one line. An answer is one line of JSON. Empty lines show that the process is alive.
 * The socket is named after the device number, so all mount points of a file system find it.
 */

/**
 * `leave`: like `store`, and an unmount follows if the local disk can keep the data. `give-up`: try
 * for a few more seconds, then keep what the local disk can, and end.
 */
export type ControlRequest = 'store' | 'leave' | 'give-up';

/**
 * `pending`: the process has the data, and goes on trying. `kept`: the local disk has all of it,
 * for the next mount. `lost`: some is gone.
 */
export type StoreReport =
  | { readonly state: 'stored' }
  | {
      readonly state: 'pending' | 'kept' | 'lost';
      readonly reason: string;
      readonly pid?: number;
      /** The file on the local disk that has the closed files. */
      readonly file?: string;
      /** The answer to `leave`: the unmount may follow. */
      readonly leaves?: boolean;
    };

export const NO_ANSWER: StoreReport = {
  state: 'lost',
  reason: 'the process of the mount ended without an answer',
};

const ALIVE_INTERVAL_MS = 1_000;
/** A client that is stopped does not keep the process from ending. */
const HANG_UP_MS = 5_000;
/** A process that sends nothing for this long is stopped or hangs. */
const SILENCE_MS: Readonly<Record<ControlRequest, number>> = {
  store: 30_000,
  leave: 30_000,
  'give-up': 5_000,
};

/** Further requests of one connection. See inspection.ts. */
export interface Conversation {
  /** Undefined: the request is unknown. Never rejects. */
  answer(line: string): object | Promise<object> | undefined;
  close(): void;
}

export type Place = Pick<MountEntry, 'device' | 'ownerUid'>;

const folderOf = (uid: number): string => (uid === 0 ? join(rootFolder(), 'control') : userFolder(uid));

/** Throws unless only this user can use the folder. */
function socketPath({ device, ownerUid = 0 }: Place, folder = folderOf(ownerUid)): string {
  if (!isPrivateFolder(folder, ownerUid)) {
    throw new Error(`${folder} is not a private folder of user ${ownerUid}`);
  }
  return join(folder, device.replace(':', '-'));
}

export class ControlServer {
  readonly #server: Server;
  readonly #timers: Pick<Timers, 'after'>;
  readonly #clients = new Set<Socket>();
  #listening: { readonly path: string; readonly ino: number } | undefined;

  /** `answer` never rejects. */
  constructor(
    timers: Pick<Timers, 'after'>,
    answer: (request: ControlRequest) => Promise<StoreReport>,
    converse?: () => Conversation,
  ) {
    this.#timers = timers;
    this.#server = createServer((socket) => {
      this.#clients.add(socket);
      const alive = (): void => {
        if (!socket.writable) return;
        socket.write('\n');
        timers.after(ALIVE_INTERVAL_MS, alive);
      };
      alive();
      const conversation = converse?.();
      socket.on('close', () => {
        this.#clients.delete(socket);
        conversation?.close();
      });
      onLines(socket, (line) => {
        const known = conversation?.answer(line);
        if (known instanceof Promise) void known.then((late: object) => send(socket, late));
        else if (known !== undefined) send(socket, known);
        else if (Object.hasOwn(SILENCE_MS, line)) {
          void answer(line as ControlRequest).then((report) => send(socket, report));
        } else socket.destroy();
      });
    });
  }

  /** Rejects if the socket cannot be made, as with a read-only /run. */
  async listen(place: Place, folder = folderOf(place.ownerUid ?? 0)): Promise<void> {
    mkdirSync(join(folder, '..'), { recursive: true });
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const path = socketPath(place, folder);
    // libuv deletes the name that it has bound. By then `path` may belong to a later mount.
    const bound = `${path}.${process.pid}`;
    rmSync(bound, { force: true });
    await once(this.#server.listen(bound), 'listening');
    this.#listening = { path, ino: lstatSync(bound).ino };
    renameSync(bound, path);
  }

  /** Accepts no more connections. Call after the unmount: the kernel reuses the device number. */
  withdraw(): void {
    if (this.#listening === undefined) return;
    const { path, ino } = this.#listening;
    this.#listening = undefined;
    if (lstatSync(path, { throwIfNoEntry: false })?.ino === ino) rmSync(path, { force: true });
    this.#server.close();
  }

  /**
   * Leaves `last` with each client, as the answer to all its further requests. Waits until they
   * have read it: a write to a closed socket would make them discard it.
   */
  async close(last: StoreReport): Promise<void> {
    this.withdraw();
    const end = async (socket: Socket): Promise<void> => {
      const timer = this.#timers.after(HANG_UP_MS, () => socket.destroy());
      socket.end(`${JSON.stringify({ ...last, last: true })}\n`);
      await new Promise((resolve) => socket.once('close', resolve));
      timer.cancel();
    };
    await Promise.all([...this.#clients].map(end));
  }
}

function send(socket: Socket, report: object): void {
  if (socket.writable) socket.write(`${JSON.stringify(report)}\n`);
}

/** Errors are ignored, because `close` follows each. */
function onLines(socket: Socket, listener: (line: string) => void): void {
  socket.on('error', () => {});
  createInterface({ input: socket })
    .on('line', listener)
    .on('error', () => {});
}

/** A connection to the process of a mount. It outlasts the unmount. One request at a time. */
export class ControlClient {
  readonly #socket: Socket;
  readonly #timers: Pick<Timers, 'after'>;
  #last: StoreReport | undefined;
  /** Gets undefined for a sign of life. */
  #onLine: (answer: object | 'ended' | undefined) => void = () => {};

  private constructor(socket: Socket, timers: Pick<Timers, 'after'>) {
    this.#socket = socket;
    this.#timers = timers;
    onLines(socket, (line) => {
      if (line === '') return this.#onLine(undefined);
      const { last, ...report } = JSON.parse(line) as StoreReport & { readonly last?: true };
      if (last) this.#last = report;
      this.#onLine(last ? 'ended' : report);
    });
    socket.on('close', () => {
      this.#last ??= NO_ANSWER;
      this.#onLine('ended');
    });
  }

  /** Undefined if no process listens, or if this user may not ask it. */
  static async connect(
    place: Place,
    timers: Pick<Timers, 'after'>,
    folder?: string,
  ): Promise<ControlClient | undefined> {
    try {
      const socket = connect(socketPath(place, folder));
      await once(socket, 'connect');
      return new ControlClient(socket, timers);
    } catch {
      return undefined;
    }
  }

  /** Never rejects. */
  async ask(request: ControlRequest): Promise<StoreReport> {
    const answer = await this.exchange<StoreReport>(request, SILENCE_MS[request]);
    if (answer === 'ended') return this.#last ?? NO_ANSWER;
    if (answer !== 'silent') return answer;
    return {
      state: request === 'give-up' ? 'lost' : 'pending',
      reason: 'the process of the mount does not answer',
    };
  }

  /** The answer to any line. A process that is `silent` is stopped, or hangs. */
  exchange<T extends object>(
    line: string,
    silenceMs = SILENCE_MS['give-up'],
  ): Promise<T | 'ended' | 'silent'> {
    if (this.#last !== undefined) return Promise.resolve('ended');
    return new Promise((resolve) => {
      const silent = (): void => resolve('silent');
      let timer = this.#timers.after(silenceMs, silent);
      this.#onLine = (answer) => {
        timer.cancel();
        if (answer === undefined) timer = this.#timers.after(silenceMs, silent);
        else {
          this.#onLine = () => {};
          resolve(answer as T | 'ended');
        }
      };
      this.#socket.write(`${line}\n`);
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}
