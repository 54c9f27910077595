import { dateOf } from '../../base/instant.ts';
import {
  isSymlink,
  S_IFBLK,
  S_IFCHR,
  S_IFDIR,
  S_IFIFO,
  S_IFLNK,
  S_IFMT,
  S_IFREG,
  S_IFSOCK,
} from '../../base/posix.ts';
import { chargedBytes } from '../../core/namespace/reservations.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';

const TYPES = {
  [S_IFDIR]: 'directory',
  [S_IFREG]: 'file',
  [S_IFLNK]: 'symlink',
  [S_IFIFO]: 'fifo',
  [S_IFSOCK]: 'socket',
  [S_IFCHR]: 'character-device',
  [S_IFBLK]: 'block-device',
} as const;

export type FileType = (typeof TYPES)[keyof typeof TYPES];

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Names and link targets are bytes. As text, invalid UTF-8 becomes U+FFFD. */
export const textOf = (name: Uint8Array): string => utf8.decode(name);

/** The accents of Latin, Greek and Cyrillic letters. The marks of other scripts are no accents. */
const ACCENTS = /[\u0300-\u036f]/g;
/** Letters that Unicode does not split into a plain letter and an accent. */
const PLAIN_LETTERS: Readonly<Record<string, string>> = {
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  ø: 'o',
  ł: 'l',
  đ: 'd',
  ı: 'i',
};

/** Tests whether a name contains `text`. Case and accents do not matter. */
export function nameTest(text: string): (file: { readonly name: string }) => boolean {
  const plain = (name: string): string =>
    name
      .toLowerCase()
      .normalize('NFD')
      .replace(ACCENTS, '')
      .normalize('NFC')
      .replace(/\P{ASCII}/gu, (letter) => PLAIN_LETTERS[letter] ?? letter);
  const wanted = plain(text);
  return ({ name }) => plain(name).includes(wanted);
}

export const fileTypeOf = (mode: number): FileType => TYPES[(mode & S_IFMT) as keyof typeof TYPES];

/**
 * Names one state of the content of one file. Inode numbers are never reused, and the data version
 * counts the changes of the content. A change of the mode or the name keeps the version. The
 * gateway sends it as the `ETag`.
 */
export const versionOf = ({ ino, dataVersion }: Pick<Attr, 'ino' | 'dataVersion'>): string =>
  `${ino.toString(16)}-${dataVersion.toString(16)}`;

export const inoOfVersion = (version: string): number => Number.parseInt(version, 16);

/** What is known of a file, directory or link. */
export interface FileInfo {
  readonly type: FileType;
  /** Bytes; for a directory the number of its entries. */
  readonly size: number;
  /** Bytes that are written or reserved, without holes and before copies are counted. */
  readonly allocatedBytes: number;
  /** Permission bits, with setuid, setgid and sticky. */
  readonly mode: number;
  /** Set if it has an access list. The group's bits of `mode` are then the mask of that list. */
  readonly hasAccessList?: true;
  readonly uid: number;
  readonly gid: number;
  /** Number of names of the inode. */
  readonly links: number;
  /** Inode number. It is never used again. */
  readonly ino: number;
  /** Last change of the content. */
  readonly modified: Date;
  /** Last change of the content or the attributes. */
  readonly changed: Date;
  /** Changes with the content. Pass it as `ifVersion` to change exactly this state of the file. */
  readonly version: string;
  /** Of a symbolic link. */
  readonly target?: string;
}

export function infoOf(attr: Attr): FileInfo {
  const { ino, mode, nlink, uid, gid, size } = attr;
  return {
    type: fileTypeOf(mode),
    size,
    allocatedBytes: chargedBytes(attr),
    mode: mode & 0o7777,
    ...(attr.hasAccessAcl && { hasAccessList: true }),
    uid,
    gid,
    links: nlink,
    ino,
    modified: dateOf({ sec: attr.mtimeSec, nsec: attr.mtimeNsec }),
    changed: dateOf({ sec: attr.ctimeSec, nsec: attr.ctimeNsec }),
    version: versionOf(attr),
    ...(isSymlink(attr) ? { target: textOf(attr.symlinkTarget) } : {}),
  };
}
