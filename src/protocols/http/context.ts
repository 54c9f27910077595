import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Instant } from '../../base/instant.ts';
import type { Tree } from '../../client/files/tree.ts';
import type { Caller } from '../../ports/file-system.ts';
import type { Slots } from './slots.ts';

/** State that all requests share. */
interface SharedState {
  readonly uploads: Slots;
  readonly downloads: Slots;
  /** Undefined until the cluster is found. */
  tree: Tree | undefined;
  /** Aborted when the gateway stops. */
  stopping?: AbortSignal | undefined;
}

/** The client of a request. */
interface GatewayClient {
  /** Owner of new files. */
  readonly owner: { readonly uid: number; readonly gid: number };
  /** The directory at which paths begin. Undefined: that of the gateway. */
  readonly root?: Ino | undefined;
  readonly added?: Instant | undefined;
}

/** What a request needs: the shared state, and the rights of its client. */
export class GatewayContext {
  /** Owner of new files. */
  readonly caller: Caller;
  /** The client is told no earlier change. */
  readonly added: Instant | undefined;
  readonly #root: Ino | undefined;
  readonly #shared: SharedState;

  constructor({ owner: { uid, gid }, root, added }: GatewayClient, shared: SharedState) {
    this.added = added;
    this.caller = { uid, gid, pid: 0 };
    this.#root = root;
    this.#shared = shared;
  }

  /** The context of the requests of a client. */
  of({ owner = this.caller, root = this.#root, added = this.added }: Partial<GatewayClient>): GatewayContext {
    return new GatewayContext({ owner, root, added }, this.#shared);
  }

  get uploads(): Slots {
    return this.#shared.uploads;
  }

  get downloads(): Slots {
    return this.#shared.downloads;
  }

  /** Undefined until the cluster is found. */
  setTree(tree: Tree | undefined, stopping?: AbortSignal): void {
    this.#shared.tree = tree;
    this.#shared.stopping = stopping;
  }

  get stopping(): AbortSignal | undefined {
    return this.#shared.stopping;
  }

  /** Throws EAGAIN if the cluster is not found yet. */
  get tree(): Tree {
    const { tree } = this.#shared;
    if (tree === undefined) throw new FsError('EAGAIN', 'the gateway is still looking for its cluster');
    return this.#root === undefined ? tree : { ...tree, root: this.#root };
  }
}
