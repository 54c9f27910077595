import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { LEASE_TTL_MS } from '../../../src/server/meta/limits.ts';
import { SHORT_PATIENCE_MS } from '../../support/meta/patience.ts';
import { Violation } from '../harness/world.ts';
import type { SimWorld } from './world.ts';

type Changed = readonly { readonly attr?: Attr | undefined }[];

/** So long after an election, a read may show a change that a cache under an old lease lacks. */
const GRACE_MS = 1.25 * LEASE_TTL_MS;

const keyOf = ({ ino, version }: Attr): string => `${ino}.${version}`;

/** No cache may be older than a change that any client knows of, even if no operation reads it. */
export class CacheCheck {
  readonly #world: SimWorld;
  /** The highest version of each inode in the changes that clients know of. */
  readonly #versions = new Map<number, number>();
  readonly #ahead = new Map<number, { readonly version: number; readonly untilMs: number }>();
  /** For each version of an inode, all inodes of the command that has made it. */
  readonly #commands = new Map<string, Changed>();
  readonly #leases = new Map<string, (ino: number) => boolean>();
  #electedMs = 0;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  elected(): void {
    this.#electedMs = this.#world.nowMs;
  }

  applied(inodes: Changed): void {
    for (const { attr } of inodes) this.#commands.set(keyOf(attr!), inodes);
  }

  /** A client has the answer of the cluster to a commit. */
  changed(inodes: Changed): void {
    for (const { attr } of inodes) {
      if (attr === undefined) continue;
      this.#versions.set(attr.ino, Math.max(attr.version, this.#versions.get(attr.ino) ?? 0));
    }
  }

  /** The same for an answer ahead of the cluster. It counts only while it cannot be lost yet. */
  changedAhead(inodes: Changed): void {
    if (this.#world.options.lateEnds === 0) return;
    const untilMs = this.#world.nowMs + SHORT_PATIENCE_MS / 2;
    for (const { attr } of inodes) {
      if (attr !== undefined) this.#ahead.set(attr.ino, { version: attr.version, untilMs });
    }
  }

  /** `isLeased`: the client has the inode in its cache, under a lease. */
  watch(client: string, isLeased: (ino: number) => boolean): void {
    this.#leases.set(client, isLeased);
  }

  /** `holder` would change the inode now without a message. */
  exclusive(holder: string, ino: number): void {
    for (const [client, isLeased] of this.#leases) {
      if (client === holder || !isLeased(ino)) continue;
      this.#world.fail(
        new Violation('stale-cache', `${client} has a lease on inode ${ino}, which ${holder} changes ahead`),
      );
    }
  }

  /** `client` would answer with `attr` now. One inode of a command reveals the whole command. */
  cached(client: string, attr: Attr | undefined): void {
    if (attr === undefined) return;
    const { nowMs } = this.#world;
    if (nowMs > this.#electedMs + GRACE_MS) this.changed(this.#commands.get(keyOf(attr)) ?? []);
    const ahead = this.#ahead.get(attr.ino);
    const pending = ahead !== undefined && nowMs < ahead.untilMs ? ahead.version : 0;
    const known = Math.max(this.#versions.get(attr.ino) ?? 0, pending);
    if (attr.version >= known) return;
    const message = `${client} caches version ${attr.version} of inode ${attr.ino}, which has ${known}`;
    this.#world.fail(new Violation('stale-cache', message));
  }
}
