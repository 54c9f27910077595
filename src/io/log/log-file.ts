import { closeSync, fstatSync, openSync, readlinkSync } from 'node:fs';
import { resolve } from 'node:path';
import { ifReadable, readProc } from '../os/if-readable.ts';
import { leadsInto } from '../os/leads-into.ts';
import { ownFunction } from '../os/own-functions.ts';

/** Names the file to which a parent has sent standard output and error. Children inherit it. */
export const LOG_VARIABLE = 'RINGFS_LOG_FILE';

/** Logs contain file names. */
export const LOG_MODE = 0o600;

const STANDARD_FDS = [1, 2];

/** The present name of an open file. This asks no file system, which could be the own mount. */
const nameOf = (fd: number): string | undefined => ifReadable(() => readlinkSync(`/proc/self/fd/${fd}`));

/** A link can change at any time. A mount that opened a file in itself would hang. */
function leadsIntoRingfs(path: string): boolean {
  const escaped = readProc('self/mountinfo').match(/(?<=^(\S+ ){4})\S+(?= .* - fuse(blk)?\.ringfs )/gm) ?? [];
  const character = (octal: string): string => String.fromCharCode(Number.parseInt(octal.slice(1), 8));
  return leadsInto(
    path,
    escaped.map((mountPoint) => mountPoint.replace(/\\\d{3}/g, character)),
  );
}

/** A log that can be rotated: after a rename or a removal, its path is opened again. */
export class LogFile {
  readonly #path: string;
  readonly #isStandard: boolean;
  #fd: number;
  #name: string | undefined;

  /** `inherited` is standard error, if that was opened at `path`. Throws the errors of node:fs. */
  constructor(path: string, inherited?: 2) {
    this.#path = resolve(path);
    this.#isStandard = inherited !== undefined;
    this.#fd = inherited ?? openSync(path, 'a', LOG_MODE);
    this.#name = this.#isStandard ? this.#path : nameOf(this.#fd);
    process.on('SIGUSR1', () => this.#reopen());
  }

  /** Returns the descriptor for the next line. Without /proc, only SIGUSR1 tells of a rotation. */
  follow(): number {
    if ((nameOf(this.#fd) ?? this.#name) !== this.#name) this.#reopen();
    return this.#fd;
  }

  /** If the path cannot be opened, the old file stays. A pipe or a device is never rotated. */
  #reopen(): void {
    const old = this.#fd;
    if (!fstatSync(old).isFile() || leadsIntoRingfs(this.#path)) return;
    const fd = ifReadable(() => openSync(this.#path, 'a', LOG_MODE));
    if (fd === undefined) return;
    [this.#fd, this.#name] = [fd, nameOf(fd)];
    if (!STANDARD_FDS.includes(old)) closeSync(old);
    // Node.js itself reports a crash on standard error.
    const dup2 = this.#isStandard ? ownFunction('dup2', 'int', () => ['int', 'int']) : undefined;
    for (const standard of STANDARD_FDS) dup2?.(fd, standard);
  }
}

let standard: LogFile | undefined;

/** The file behind standard error, if another ringfs process has opened it for this one. */
export function standardLog(): LogFile | undefined {
  const path = process.env[LOG_VARIABLE];
  if (path !== undefined) standard ??= new LogFile(path, 2);
  return standard;
}
