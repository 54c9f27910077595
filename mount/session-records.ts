/** Each mount process notes its session on the local machine, for the time after its death. */

import { randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { SessionTicket } from '../src/client/meta/connection/session.ts';
import { ifReadable } from '../src/io/os/if-readable.ts';
import { ownPidSpace } from '../src/io/os/process-state.ts';
import { rewriteFile } from '../src/io/os/state-file.ts';
import { isPrivateFolder } from '../src/io/os/state-folder.ts';
import { isAlive, type ProcessId, processId, readKept } from './keeper/kept-mount.ts';
import { ownUid, rootFolder, userFolder } from './user-folder.ts';

/** Only the owner may read a nonce. The sticky bit keeps systemd-tmpfiles(8) from deleting it. */
const RECORD_MODE = 0o1600;

interface Stored extends ProcessId {
  readonly clusterId: string;
  readonly identity: string;
  readonly session: number;
  /** In hexadecimal. */
  readonly nonce: string;
  /** The folder of a kept mount. While it exists, another worker can resume the session. */
  readonly kept?: string | undefined;
}

export interface DeadSession {
  readonly pid: number;
  readonly startTicks: number;
  readonly ticket: SessionTicket;
  /** Deletes the record. */
  forget(): void;
}

/** Makes the folder of this user. Throws if that fails, or if another user could write there. */
export function sessionFolder(): string {
  const uid = ownUid();
  const parent = uid === 0 ? rootFolder() : userFolder(uid);
  mkdirSync(parent, { recursive: true, mode: uid === 0 ? 0o755 : 0o700 });
  if (uid !== 0 && !isPrivateFolder(parent, uid)) throw new Error(`${parent} is not private to this user`);
  const folder = join(parent, 'sessions');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return folder;
}

/** The record of this process, or of all workers of a kept mount. */
export class SessionRecord {
  readonly #name: string;
  readonly #kept: string | undefined;

  constructor(kept?: string) {
    this.#kept = kept;
    this.#name = kept === undefined ? randomUUID() : basename(kept);
  }

  /** Undefined deletes the record. Throws the errors of node:fs. */
  set(ticket: SessionTicket | undefined, folder: string): void {
    const file = join(folder, this.#name);
    if (ticket === undefined) {
      rmSync(file, { force: true });
      return;
    }
    const stored: Stored = {
      ...processId(process.pid),
      clusterId: ticket.clusterId,
      identity: ticket.identity,
      session: ticket.id,
      nonce: Buffer.from(ticket.nonce).toString('hex'),
      kept: this.#kept,
    };
    rewriteFile(file, JSON.stringify(stored), RECORD_MODE);
  }
}

/** The sessions of all clusters whose processes have ended without a goodbye. */
export function deadSessions(folder: string): DeadSession[] {
  const pidSpace = ownPidSpace();
  return readdirSync(folder).flatMap((name) => {
    const file = join(folder, name);
    // Its process may be writing or deleting the file.
    const stored = ifReadable(() => JSON.parse(readFileSync(file, 'utf8')) as Stored);
    if (stored?.pidSpace !== pidSpace || isAlive(stored)) return [];
    if (stored.kept !== undefined && readKept(stored.kept) !== undefined) return [];
    const { pid, startTicks, clusterId, identity, session, nonce } = stored;
    const ticket = { clusterId, identity, id: session, nonce: Buffer.from(nonce, 'hex') };
    return [{ pid, startTicks, ticket, forget: () => rmSync(file, { force: true }) }];
  });
}
