import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Instant } from '../../base/instant.ts';
import type { History } from '../../client/files/history/history.ts';
import type { Names, Past } from '../../client/files/history/past.ts';
import { asPerson } from '../../client/files/person/as-person.ts';
import { clientRoot, type Tree } from '../../client/files/tree.ts';
import type { Identity } from '../../core/access/person.ts';
import type { Caller } from '../../ports/file-system.ts';
import type { HttpRequest } from '../../ports/http.ts';
import type { DatesOfPath, GivenDates } from './given-dates.ts';
import type { TokenRights } from './login.ts';
import type { Overview } from './overview.ts';
import type { Guest, Lane, Places } from './places.ts';
import type { Slot } from './slots.ts';
import type { SortedOrders } from './sorted-orders.ts';

/** The past of the tree of a gateway. */
export interface GatewayPast {
  readonly history: History;
  /** The files of a snapshot or a moment. */
  readonly serve: (meta: Past['meta']) => Tree['files'];
}

export interface ServedTree extends Tree {
  /** Undefined: only the present is served. */
  readonly past?: GatewayPast;
  /** The key of the gateway has `--squash`, so it cannot choose owners. */
  readonly isSquashed?: boolean;
}

/** State that all requests share. */
interface SharedState {
  readonly places: Places;
  readonly dates: GivenDates;
  readonly orders: SortedOrders;
  readonly overview?: Overview | undefined;
  /** Undefined until the cluster is found. */
  tree: ServedTree | undefined;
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
  /** Owner of all that it restores. Undefined: the old owners come back. */
  readonly squash?: GatewayClient['owner'] | undefined;
  /** History names it as the author of changes. */
  readonly name?: string | undefined;
  readonly login?: TokenRights | undefined;
  /** The user whose permissions it has. Undefined: those of the gateway. */
  readonly identity?: Identity | undefined;
  /** Undefined: all requests without a name are one party. */
  readonly guest?: Guest | undefined;
}

/** What a request needs: the shared state, and the rights of its client. */
export class GatewayContext {
  /** Owner of new files. */
  readonly caller: Caller;
  /** The client is told no earlier change. */
  readonly added: Instant | undefined;
  /** Undefined: the request has no token. */
  readonly login: TokenRights | undefined;
  /** The path of the top directory of `tree`. It has names only for a snapshot. */
  readonly top: Names;
  readonly #client: GatewayClient;
  readonly #shared: SharedState;
  /** A request asks for its tree many times, and the checked one takes a while to build. */
  #built: { served: ServedTree; identity: Identity | undefined; tree: Tree } | undefined;

  constructor(client: GatewayClient, shared: SharedState, top: Names = []) {
    const { owner, name } = client;
    this.caller = { uid: owner.uid, gid: owner.gid, pid: 0, ...(name !== undefined && { login: name }) };
    this.added = client.added;
    this.login = client.login;
    this.top = top;
    this.#client = client;
    this.#shared = shared;
  }

  /** The context of the requests of a client. It takes only the default owner from this one. */
  of({ owner = this.caller, ...client }: Partial<GatewayClient>): GatewayContext {
    return new GatewayContext({ ...client, owner }, this.#shared);
  }

  /**
   * The context of a link to the directory `root`, whose name is `top`. It has no past, and follows
   * no symbolic link.
   */
  ofLink(root: Ino | undefined, top: Names): GatewayContext {
    const { meta, files } = this.#served;
    const tree = { meta, files, followLinks: false };
    const client = { owner: this.caller, root, identity: this.identity, guest: this.guest };
    return new GatewayContext(client, { ...this.#shared, tree }, top);
  }

  /** The context of a read of the past. `top` is the path of its directory. */
  within({ meta, root }: Past, top: Names): GatewayContext {
    const tree = { meta, files: this.#past.serve(meta) };
    const client = {
      owner: this.caller,
      root,
      login: this.login,
      identity: this.identity,
      guest: this.guest,
    };
    return new GatewayContext(client, { ...this.#shared, tree }, top);
  }

  /** The past as the client may see it. Throws EAGAIN, EOPNOTSUPP. */
  get history(): History {
    const { identity } = this;
    return identity === undefined ? this.#historyOfPath : this.#historyOfPath.forPerson(identity);
  }

  get #historyOfPath(): History {
    const { history } = this.#past;
    const { root, added, squash, name } = this.#client;
    if (root === undefined && squash === undefined && name === undefined) return history;
    return history.forVisitor({ root: root ?? clientRoot(this.tree.meta), added }, squash, name);
  }

  get #past(): GatewayPast {
    const { past } = this.#served;
    if (past === undefined) throw new FsError('EOPNOTSUPP', 'this gateway serves only the present');
    return past;
  }

  /** The user whose permissions the request has. Undefined: root. */
  get identity(): Identity | undefined {
    return this.#client.identity ?? this.#shared.tree?.identity;
  }

  get places(): Places {
    return this.#shared.places;
  }

  get guest(): Guest {
    return this.#client.guest ?? { party: '' };
  }

  /** Waits for a place, to be kept with `using`. Throws as `Places.take`. */
  place(lane: Lane, signal: AbortSignal | undefined): Promise<Slot> {
    return this.#shared.places.take(lane, this.guest, signal);
  }

  /** The dates that the device of a request was given for its path. */
  datesOf({ remote, rest }: Pick<HttpRequest, 'remote' | 'rest'>): DatesOfPath {
    return this.#shared.dates.of(`${this.guest.party} ${this.login?.keyId ?? ''} ${remote} ${rest}`);
  }

  get orders(): SortedOrders {
    return this.#shared.orders;
  }

  get overview(): Overview | undefined {
    return this.#shared.overview;
  }

  /** Undefined until the cluster is found. */
  setTree(tree: ServedTree | undefined, stopping?: AbortSignal): void {
    this.#shared.tree = tree;
    this.#shared.orders.clear();
    this.#shared.stopping = stopping;
  }

  get stopping(): AbortSignal | undefined {
    return this.#shared.stopping;
  }

  /** It makes the checks for `identity`. Throws EAGAIN if the cluster is not found yet. */
  get tree(): Tree {
    const { identity } = this;
    const served = this.#served;
    if (this.#built?.served === served && this.#built.identity === identity) return this.#built.tree;
    const { root } = this.#client;
    const plain = { ...served, user: this.caller, ...(root !== undefined && { root }) };
    const tree = identity === undefined ? plain : asPerson(plain, identity);
    this.#built = { served, identity, tree };
    return tree;
  }

  get #served(): ServedTree {
    const { tree } = this.#shared;
    if (tree === undefined) throw new FsError('EAGAIN', 'the gateway is still looking for its cluster');
    return tree;
  }
}
