import { firstIndexWhere } from '../../../base/bisect.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { CLIENTS_IN_ONE_ROW_MAX } from '../../../base/limits.ts';
import { withPresentPaths } from '../../../core/namespace/paths/places.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { ClientTable } from '../../../core/rules/client-table.ts';
import type { Clients, ClientsRequest } from '../../../gen/ringfs/v1/admin.ts';
import { ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import { CLIENTS_PAGE_BYTES } from '../limits.ts';

type Part = Pick<ClientsRequest, 'only' | 'after' | 'known'>;
type Chosen = Omit<Clients, 'clients'> & { readonly clients: readonly ClientRights[] };

/** A stream of a client to this server. */
export interface ClientConnection {
  readonly name: string;
  readonly keyId: string;
  readonly remote: string;
}

/** The clients that a request asks for, each with its present path and its connections. */
export async function listClients(
  state: RowSource,
  table: ClientTable,
  connections: readonly ClientConnection[],
  part: Part,
): Promise<Clients> {
  const { clients, ...rest } = chosen(table, part);
  const byName = new Map<string, ClientConnection[]>();
  for (const each of connections) getOrInsert(byName, each.name, () => []).push(each);
  const rooted = clients.map((rights) => ({
    rights,
    root: rights.subtree?.ino ?? ROOT_INO,
    path: rights.subtree?.path ?? '/',
  }));
  const states = (await withPresentPaths(state, rooted)).map(({ rights, root: ino, path }) => {
    const own = byName.get(rights.name) ?? [];
    return {
      rights: rights.subtree === undefined ? rights : { ...rights, subtree: { ino, path } },
      connectedFrom: own.map(({ remote }) => remote),
      connectedKeys: own.map(({ keyId }) => keyId),
    };
  });
  return { clients: states, ...rest };
}

function chosen(table: ClientTable, { only, after, known }: Part): Chosen {
  if (only !== undefined) return { clients: [table.named(only) ?? []].flat() };
  if (after !== undefined) return pageAfter(table.sorted(), after);
  // A short list is sent whole. So the paths that a gateway shows follow a rename at once.
  const isShort = (table.shelves?.count ?? 0) <= CLIENTS_IN_ONE_ROW_MAX;
  if (known === undefined || isShort) return { clients: table.sorted() };
  const { clients, shelves } = table.since(known, CLIENTS_PAGE_BYTES);
  return { clients, shelves };
}

function pageAfter(all: readonly ClientRights[], after: string): Chosen {
  const first = firstIndexWhere(all, ({ name }) => name > after);
  let end = first;
  for (let bytes = 0; end < all.length && bytes < CLIENTS_PAGE_BYTES; end++) {
    bytes += ClientRights.encode(all[end]!).finish().length;
  }
  return { clients: all.slice(first, end), next: end < all.length ? all[end - 1]!.name : undefined };
}
