import { readFile } from 'node:fs/promises';
import { isIPv4, type Socket } from 'node:net';
import { endianness } from 'node:os';
import { sharedCalls } from '../../base/async.ts';
import { ifGone, unlessCode } from '../os/system-errors.ts';

/**
 * Finds the user behind a TCP connection from this machine. The kernel lists each socket of the
 * network namespace with both of its ends and its owner (proc_net(5)).
 */

/** A table is read page by page. The kernel can skip a row if other sockets close meanwhile. */
const LOOKS_MAX = 3;

/**
 * Both ends and the owner of a row with an inode. A socket that its program has closed has inode 0,
 * and in TIME_WAIT also the owner 0. That is not root, so such rows do not match.
 */
const OPEN_ROW = /^ *\d+: (\S+ \S+) \S+ \S+ \S+ \S+ +(\d+) +\d+ [1-9]/gm;
/** uid_map of a namespace that has a number for every user. */
const ALL_USERS_MAPPED = /^\s*0\s+0\s+4294967295\s*$/;
const MAPPED_PREFIX = Buffer.from('00000000000000000000ffff', 'hex');

export type SocketEnds = Pick<Socket, 'localAddress' | 'localPort' | 'remoteAddress' | 'remotePort'>;

/** The owner by `LOCAL REMOTE`. Undefined: sockets of several users have these ends. */
type Rows = ReadonlyMap<string, number | undefined>;

export class SocketOwners {
  readonly #read: (file: string) => Promise<string>;
  /** A read that began earlier could show an earlier socket with the same ends. */
  readonly #v4 = sharedCalls(() => this.#rowsOf('/proc/net/tcp'));
  readonly #v6 = sharedCalls(() => this.#rowsOf('/proc/net/tcp6'));
  /** A user namespace shows every user without a number in it as this one. */
  #unmappedUid: { readonly uid: number | undefined } | undefined;

  constructor(read = (file: string): Promise<string> => readFile(file, 'latin1')) {
    this.#read = read;
  }

  /**
   * The owner of the other end of an accepted connection. Undefined if the kernel names none.
   * Rejects if /proc cannot be read.
   */
  async peerOf(ends: SocketEnds): Promise<number | undefined> {
    const { localAddress, localPort, remoteAddress, remotePort } = ends;
    if (!localAddress || !localPort || !remoteAddress || !remotePort) return undefined;
    const [peer, own] = [bytesOf(remoteAddress), bytesOf(localAddress)];
    const row = (from: number): string =>
      `${endText(peer.subarray(from), remotePort)} ${endText(own.subarray(from), localPort)}`;
    const isV4 = MAPPED_PREFIX.equals(peer.subarray(0, MAPPED_PREFIX.length));
    // A client of IPv4 may have a socket of IPv6, as Java has.
    const places = [
      ...(isV4 ? [[this.#v4, row(MAPPED_PREFIX.length)] as const] : []),
      [this.#v6, row(0)] as const,
    ];
    for (let look = 0; look < LOOKS_MAX; look++) {
      for (const [table, key] of places) {
        const rows = await table();
        if (rows.has(key)) return await this.#ifMapped(rows.get(key));
      }
    }
    return undefined;
  }

  async #rowsOf(file: string): Promise<Rows> {
    // A kernel without IPv6 lacks that table.
    const text = await (file.endsWith('6') ? this.#read(file).catch(ifGone('')) : this.#read(file));
    const rows = new Map<string, number | undefined>();
    for (const [, ends = '', owner] of text.matchAll(OPEN_ROW)) {
      const uid = Number(owner);
      rows.set(ends, rows.has(ends) && rows.get(ends) !== uid ? undefined : uid);
    }
    return rows;
  }

  async #ifMapped(uid: number | undefined): Promise<number | undefined> {
    this.#unmappedUid ??= { uid: await this.#readUnmappedUid() };
    return uid === this.#unmappedUid.uid ? undefined : uid;
  }

  async #readUnmappedUid(): Promise<number | undefined> {
    // A kernel without user namespaces has no such file.
    const map = await this.#read('/proc/self/uid_map').catch(unlessCode('ENOENT'));
    if (map === undefined || ALL_USERS_MAPPED.test(map)) return undefined;
    return Number(await this.#read('/proc/sys/kernel/overflowuid'));
  }
}

/** The 16 bytes of an address. One of IPv4 is mapped. */
function bytesOf(address: string): Buffer {
  const text = isIPv4(address) ? `::ffff:${address}` : address.replace(/%.*/, '');
  // A URL has only hexadecimal groups, with at most one `::`.
  const halves = new URL(`http://[${text}]`).hostname.slice(1, -1).split('::');
  const [head = '', tail = ''] = halves.map((half) =>
    half
      .split(':')
      .map((group) => group.padStart(4, '0'))
      .join(''),
  );
  return Buffer.from(head + tail.padStart(32 - head.length, '0'), 'hex');
}

/** The kernel prints an address as numbers of 32 bits in the byte order of the machine. */
function endText(address: Buffer, port: number): string {
  const words = endianness() === 'LE' ? Buffer.from(address).swap32() : address;
  return `${words.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}
