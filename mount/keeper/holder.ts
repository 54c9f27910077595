/**
 * A holder has the connection of a mount open, and offers it on a socket in the mount's folder. The
 * kernel ends the connection only when the last holder is gone.
 */
import { once } from 'node:events';
import { closeSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { type DescriptorCalls, loadDescriptorCalls } from '../descriptor-calls.ts';
import { abortDevice } from '../mount-point.ts';

export interface Holder {
  readonly fd: number;
  /** The file system was unmounted, or its connection was aborted. */
  hasEnded(): boolean;
  /** Fails all requests, and leaves a dead mount. `device` is `major:minor`. */
  abort(device: string): Promise<void>;
  release(): void;
}

const PREFIX = 'fd-';
/** A holder that is stopped, or was killed and cannot end, never answers. */
const ANSWER_MS_MAX = 10_000;
const POLL_MS = 2;

/** Node.js has no public way to the descriptor of a socket. */
const descriptorOf = (socket: Socket): number =>
  (socket as unknown as { _handle: { fd: number } })._handle.fd;

/** The holder owns `fd`, and closes it if it rejects. */
async function offer(folder: string, fd: number, calls: DescriptorCalls): Promise<Holder> {
  const server = createServer((socket) => {
    // The other process may have taken the answer of another holder.
    ifReadable(() => calls.send(descriptorOf(socket), fd));
    socket.destroy();
  });
  // Holders in two containers can have the same pid.
  const name = process.hrtime.bigint().toString(36).slice(-8);
  try {
    // Between bind(2) and listen(2), the socket looks like that of a dead holder.
    await once(server.listen(join(folder, name)).unref(), 'listening');
    renameSync(join(folder, name), join(folder, PREFIX + name));
  } catch (error) {
    server.close();
    closeSync(fd);
    throw error;
  }
  const hasEnded = (): boolean => !server.listening || calls.hasFailed(fd);
  return {
    fd,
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
  const sockets = connectAll(folder, calls);
  const silent = new Set(sockets);
  try {
    for (let waitedMs = 0; silent.size > 0 && waitedMs < ANSWER_MS_MAX; waitedMs += POLL_MS) {
      await sleep(POLL_MS);
      for (const socket of [...silent].filter(calls.isReadable)) {
        const fd = ifReadable(() => calls.receive(socket));
        if (fd !== undefined) return fd;
        silent.delete(socket);
      }
    }
    return undefined;
  } finally {
    for (const socket of sockets) closeSync(socket);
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

/** Whether any holder exists, also in another container. */
export async function hasHolder(folder: string): Promise<boolean> {
  const sockets = connectAll(folder, await loadDescriptorCalls());
  for (const socket of sockets) closeSync(socket);
  return sockets.length > 0;
}

/** Deletes the sockets of dead holders. */
function connectAll(folder: string, calls: DescriptorCalls): number[] {
  const names = ifReadable(() => readdirSync(folder))?.filter((name) => name.startsWith(PREFIX)) ?? [];
  return names.flatMap((name) => {
    try {
      return [calls.connect(join(folder, name))];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') {
        rmSync(join(folder, name), { force: true });
      }
      return [];
    }
  });
}
