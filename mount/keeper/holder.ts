/**
 * A holder has the connection of a mount open, and offers it on a socket in the mount's folder. The
 * kernel ends the connection only when the last holder is gone.
 *
 * Node.js hides the descriptors of its sockets. So a caller opens a mailbox in the folder, and then
 * connects. The holder sends the descriptor to each mailbox, and hangs up.
 */
import { once } from 'node:events';
import { closeSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { type DescriptorCalls, loadDescriptorCalls, type SocketKind } from '../descriptor-calls.ts';
import { abortDevice } from '../mount-point.ts';

export interface Holder {
  /** The file system was unmounted, or its connection was aborted. */
  hasEnded(): boolean;
  /** Fails all requests, and leaves a dead mount. `device` is `major:minor`. */
  abort(device: string): Promise<void>;
  release(): void;
}

/** Of the sockets of holders, and of mailboxes. */
const PREFIXES: Readonly<Record<SocketKind, string>> = { stream: 'fd-', datagram: 'to-' };
/** A holder that is stopped, or was killed and cannot end, never answers. */
const ANSWER_MS_MAX = 10_000;
const POLL_MS = 2;

/** Processes in two containers can have the same pid. */
const newName = (): string => process.hrtime.bigint().toString(36).slice(-8);

/** The holder owns `fd`, and closes it if it rejects. */
async function offer(folder: string, fd: number, calls: DescriptorCalls): Promise<Holder> {
  const server = createServer((socket) => {
    for (const mailbox of connectAll(folder, calls, 'datagram')) {
      // The caller may have taken the answer of another holder.
      ifReadable(() => calls.send(mailbox, fd));
      closeSync(mailbox);
    }
    socket.destroy();
  });
  const name = newName();
  try {
    // Between bind(2) and listen(2), the socket looks like that of a dead holder.
    await once(server.listen(join(folder, name)).unref(), 'listening');
    renameSync(join(folder, name), join(folder, PREFIXES.stream + name));
  } catch (error) {
    server.close();
    closeSync(fd);
    throw error;
  }
  const hasEnded = (): boolean => !server.listening || calls.hasFailed(fd);
  return {
    hasEnded,
    async abort(device) {
      // The number of an ended connection may belong to another mount.
      if (!hasEnded()) await abortDevice(device);
    },
    release() {
      if (!server.listening) return;
      server.close();
      closeSync(fd);
    },
  };
}

/** Holds a copy of `fd`. Rejects if the socket cannot be made. */
export async function offerConnection(folder: string, fd: number): Promise<Holder> {
  const calls = await loadDescriptorCalls();
  return await offer(folder, calls.duplicate(fd), calls);
}

/** Gets the connection from any holder, and holds it too. Undefined if no holder answers. */
export async function holdConnection(folder: string): Promise<Holder | undefined> {
  const fd = await fetchConnection(folder);
  return fd === undefined ? undefined : await offer(folder, fd, await loadDescriptorCalls());
}

/** A descriptor that the caller must close. Undefined if no holder answers. */
export async function fetchConnection(folder: string): Promise<number | undefined> {
  const calls = await loadDescriptorCalls();
  const name = newName();
  const path = join(folder, PREFIXES.datagram + name);
  const mailbox = ifReadable(() => calls.openMailbox(join(folder, name)));
  if (mailbox === undefined) return undefined;
  // During bind(2), a holder would delete the name as that of a dead process.
  ifReadable(() => renameSync(join(folder, name), path));
  const holders = connectAll(folder, calls, 'stream');
  const isSettled = (): boolean => calls.isReadable(mailbox) || holders.every(calls.isReadable);
  try {
    for (let waitedMs = 0; !isSettled() && waitedMs < ANSWER_MS_MAX; waitedMs += POLL_MS) {
      await sleep(POLL_MS);
    }
    return calls.isReadable(mailbox) ? calls.receive(mailbox) : undefined;
  } finally {
    for (const socket of [mailbox, ...holders]) closeSync(socket);
    rmSync(path, { force: true });
  }
}

/** Whether a holder answers with a connection that has not ended. */
export async function isConnected(folder: string): Promise<boolean> {
  const fd = await fetchConnection(folder);
  if (fd === undefined) return false;
  const hasEnded = (await loadDescriptorCalls()).hasFailed(fd);
  closeSync(fd);
  return !hasEnded;
}

/** Also counts those of other containers. */
export async function countHolders(folder: string): Promise<number> {
  const sockets = connectAll(folder, await loadDescriptorCalls(), 'stream');
  for (const socket of sockets) closeSync(socket);
  return sockets.length;
}

/** Deletes the sockets of dead processes. */
function connectAll(folder: string, calls: DescriptorCalls, kind: SocketKind): number[] {
  const names =
    ifReadable(() => readdirSync(folder))?.filter((name) => name.startsWith(PREFIXES[kind])) ?? [];
  return names.flatMap((name) => {
    try {
      return [calls.connect(join(folder, name), kind)];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') {
        rmSync(join(folder, name), { force: true });
      }
      return [];
    }
  });
}
