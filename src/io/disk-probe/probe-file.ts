import { randomBytes } from 'node:crypto';
import {
  closeSync,
  constants,
  fdatasyncSync,
  openSync,
  readSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import path from 'node:path';
import type { DiskFailureKind, ProbeResult } from '../../ports/disk-probe.ts';
import { isDiskFull } from '../os/disk-usage.ts';

export const PROBE_FILE = '.probe';
const TOKEN_BYTES = 8;
/**
 * The token stands there twice, so that a damaged file does not look like that of another server.
 */
const CONTENT = /^([0-9a-f]{16}) \1\n/;
const CONTENT_BYTES = 4 * TOKEN_BYTES + 2;
const SHORTAGES: ReadonlySet<string | undefined> = new Set(['EMFILE', 'ENFILE', 'ENOMEM']);

/** What the thread of a probe answers. */
export interface ProbeReply {
  readonly result: ProbeResult;
  readonly device: bigint | undefined;
}

/**
 * Overwrites a small file, and syncs it. Its calls block, so a thread makes them. Each probe opens
 * the file by its path, and so notices a disk that was unmounted or mounted again.
 *
 * The file has a random token. It tells the disk from another one at the same path, and from the
 * empty mount point.
 */
export class ProbeFile {
  readonly #folder: string;
  readonly #file: string;
  /** As of the last probe that has found the disk. */
  #known: { readonly token: string; readonly device: bigint } | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    this.#file = path.join(folder, PROBE_FILE);
  }

  /** The `st_dev` of the disk. Undefined before a probe has found it. */
  get device(): bigint | undefined {
    return this.#known?.device;
  }

  probe(): ProbeResult {
    const startMs = performance.now();
    let kind: DiskFailureKind = 'reads';
    try {
      const { dev: device, ino } = statSync(this.#folder, { bigint: true });
      const [known, found] = [this.#known, this.#read()];
      if (known !== undefined && found !== known.token) {
        if (found !== undefined) {
          return { outcome: 'fails', kind: 'replaced', reason: 'another disk is there now' };
        }
        if (device !== known.device) return { outcome: 'fails', kind, reason: 'it is not mounted' };
      }
      const token = known?.token ?? found ?? randomBytes(TOKEN_BYTES).toString('hex');
      this.#known = { token, device };
      kind = 'writes';
      this.#write(token);
      return { outcome: 'works', tookMs: performance.now() - startMs, mountId: `${device} ${ino}` };
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      // The rest of the message names the call and the file of the probe.
      const reason = code === 'ENOENT' ? 'the folder is gone, or not mounted' : message.replace(/, .*/s, '');
      return SHORTAGES.has(code) ? { outcome: 'unknown', reason } : { outcome: 'fails', kind, reason };
    }
  }

  /** Undefined if the file is missing or damaged. */
  #read(): string | undefined {
    if (statSync(this.#file, { throwIfNoEntry: false }) === undefined) return undefined;
    const fd = openSync(this.#file, 'r');
    try {
      const content = Buffer.alloc(CONTENT_BYTES);
      readSync(fd, content, 0, content.length, 0);
      return CONTENT.exec(content.toString('latin1'))?.[1];
    } catch {
      // The file may only have a bad sector. On a dead disk, this call fails too.
      unlinkSync(this.#file);
      return undefined;
    } finally {
      closeSync(fd);
    }
  }

  /** In place, so that the file system allocates nothing. */
  #write(token: string): void {
    let fd: number | undefined;
    try {
      fd = openSync(this.#file, constants.O_WRONLY | constants.O_CREAT, 0o600);
      writeSync(fd, `${token} ${token}\n`, 0);
      fdatasyncSync(fd);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    } finally {
      if (fd !== undefined) closeSync(fd);
    }
  }
}
