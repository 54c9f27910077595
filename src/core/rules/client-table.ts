import { ClientList, type ClientRights, type Shelves } from '../../gen/ringfs/v1/namespace.ts';
import { byName, changedShelves, SHELVES, shelfOf } from '../namespace/client-shelves.ts';
import { holds, isInForce } from '../namespace/credentials.ts';
import type { Principal } from './access.ts';

type Shelf = ReadonlyMap<string, ClientRights>;

const EMPTY_SHELF: Shelf = new Map();

/** The clients that a server or a gateway knows, for look-ups. It never changes. */
export class ClientTable {
  /** The log index of the last change. */
  readonly version: number;
  /** Undefined while the cluster has its clients in one row. */
  readonly shelves: Shelves | undefined;
  readonly #byShelf: readonly Shelf[];
  #sorted: readonly ClientRights[] | undefined;

  /** `list` may lack the shelves that have the same version in `before`. */
  constructor(list: ClientList, before?: ClientTable) {
    const fresh = new Map<number, Map<string, ClientRights>>();
    for (const client of list.clients) {
      const shelf = shelfOf(client.name);
      fresh.set(shelf, (fresh.get(shelf) ?? new Map<string, ClientRights>()).set(client.name, client));
    }
    const kept = (shelf: number): Shelf | undefined =>
      before?.shelves !== undefined && before.shelves.versions[shelf] === list.shelves?.versions[shelf]
        ? before.#byShelf[shelf]
        : undefined;
    this.version = list.version;
    this.shelves = list.shelves;
    this.#byShelf = Array.from(
      { length: SHELVES },
      (_, shelf) => fresh.get(shelf) ?? kept(shelf) ?? EMPTY_SHELF,
    );
  }

  /** False if the last list had no room for all shelves that have changed. */
  get isWhole(): boolean {
    return this.shelves?.isPartial !== true;
  }

  named(name: string): ClientRights | undefined {
    return this.#byShelf[shelfOf(name)]!.get(name);
  }

  /** Undefined: the client does not exist or is not in force, or this key has ended. */
  rightsOf({ name, keyId }: Principal): ClientRights | undefined {
    const rights = this.named(name);
    return rights !== undefined && holds(rights, keyId) && isInForce(rights) ? rights : undefined;
  }

  /** In no order. */
  all(): ClientRights[] {
    const all: ClientRights[] = [];
    for (const shelf of this.#byShelf) for (const client of shelf.values()) all.push(client);
    return all;
  }

  /** By name. */
  sorted(): readonly ClientRights[] {
    this.#sorted ??= this.all().sort(byName);
    return this.#sorted;
  }

  /** What a copy with the shelves `known` lacks. It ends with the shelf that exceeds `bytesMax`. */
  since(known: Shelves | undefined, bytesMax: number): ClientList {
    const { version, shelves } = this;
    if (shelves === undefined) return { clients: [...this.sorted()], version };
    const versions = [...shelves.versions];
    const parts: ClientRights[][] = [];
    const changed = changedShelves(shelves, known);
    let bytes = 0;
    for (const shelf of changed) {
      if (bytes >= bytesMax) versions[shelf] = known?.versions[shelf] ?? 0;
      else {
        parts.push([...this.#byShelf[shelf]!.values()]);
        bytes += ClientList.encode({ clients: parts.at(-1)!, version }).finish().length;
      }
    }
    const isPartial = parts.length < changed.length || undefined;
    return { clients: parts.flat(), version, shelves: { versions, count: shelves.count, isPartial } };
  }
}

export const NO_CLIENTS = new ClientTable({ clients: [], version: 0 });
