import type { FileChange } from '../../../client/files/changes.ts';
import { type FileInfo, type FileType, textOf } from '../../../client/files/file-info.ts';
import { formatBytes } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';

/** How commands show files. */

const TYPE_LETTERS: Readonly<Record<FileType, string>> = {
  file: '-',
  directory: 'd',
  symlink: 'l',
  fifo: 'p',
  socket: 's',
  'character-device': 'c',
  'block-device': 'b',
};

/** `drwxr-xr-x`, as ls(1) shows it. */
export function modeText({ type, mode }: Pick<FileInfo, 'type' | 'mode'>): string {
  const bits = [6, 3, 0].flatMap((shift, i) => {
    const rights = mode >> shift;
    const special = (mode >> (11 - i)) & 1;
    const letter = i === 2 ? 't' : 's';
    const run = (rights & 1) === 1;
    const last = special === 1 ? (run ? letter : letter.toUpperCase()) : run ? 'x' : '-';
    return [(rights & 4) === 0 ? '-' : 'r', (rights & 2) === 0 ? '-' : 'w', last];
  });
  return `${TYPE_LETTERS[type]}${bits.join('')}`;
}

/** `0644`. */
export const octalMode = (mode: number): string => mode.toString(8).padStart(4, '0');

/** `1.5M`, as ls(1) and du(1) show sizes with -h. */
export const shortBytes = (n: number): string =>
  formatBytes(n)
    .replace(/ (.?)i?B$/, '$1')
    .replace('.0', '');

/** On a terminal, control characters in a name could do harm. A program gets the exact bytes. */
export function nameBytes(name: Uint8Array): Uint8Array {
  return process.stdout.isTTY ? Buffer.from(printable(textOf(name))) : name;
}

/** The form of a file in the JSON output of all commands. */
export const fileJson = (path: string, info: FileInfo): object => {
  const { type, size, allocatedBytes, mode, uid, gid, links, ino, modified, changed, version, target } = info;
  const shown = { path, type, size, allocatedBytes, mode: octalMode(mode), uid, gid, links, ino };
  return { ...shown, modified, changed, version, ...(target === undefined ? {} : { target }) };
};

/** Who made a change, such as `uid 1000, laptop`. Empty if nothing is known. */
export const authorText = ({ uid, key, client }: Pick<FileChange, 'uid' | 'key' | 'client'>): string =>
  [uid === undefined ? undefined : `uid ${uid}`, key, client].filter((part) => part !== undefined).join(', ');
