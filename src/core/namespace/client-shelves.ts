import { getOrInsert } from '../../base/get-or-insert.ts';
import type { ClientList, ClientRights, Shelves } from '../../gen/ringfs/v1/namespace.ts';
import { CLIENTS_KEY, CLUSTER_KEY, TABLE } from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { CLIENTS, CLUSTER } from './rows.ts';
import type { RowSource, Rows } from './types.ts';

/**
 * The rows of the clients (FORMAT.md). Below level 7, one row has all clients. The first change at
 * level 7 spreads them over **shelves** by their names, and that row keeps the version of each
 * shelf. So a change writes one shelf, and a copy of the list fetches only what has changed.
 */

/** A shelf of the largest cluster has some 200 clients. The format depends on this number. */
export const SHELVES = 256;

const NO_CLIENTS: ClientList = { clients: [], version: 0 };
const ALL_SHELVES: readonly number[] = Array.from({ length: SHELVES }, (_, shelf) => shelf);

/** The highest byte of FNV-1a, after one more multiplication that spreads the last character. */
export function shelfOf(name: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return Math.imul(hash, 0x9e3779b1) >>> 24;
}

const shelfKey = (shelf: number): Uint8Array => Uint8Array.of(TABLE.clients, shelf);

export const byName = (a: ClientRights, b: ClientRights): number => (a.name < b.name ? -1 : 1);

/** The shelves that a copy with the versions `known` must fetch. */
export const changedShelves = (shelves: Shelves, known: Shelves | undefined): number[] =>
  ALL_SHELVES.filter((shelf) => shelves.versions[shelf] !== (known?.versions[shelf] ?? 0));

const headOf = (rows: Rows): ClientList => rows.read(CLIENTS_KEY, CLIENTS) ?? NO_CLIENTS;

const clientsOn = (rows: Rows, shelf: number): readonly ClientRights[] =>
  rows.read(shelfKey(shelf), CLIENTS)?.clients ?? [];

export function countClients(head: ClientList): number {
  return head.shelves?.count ?? head.clients.length;
}

/** The list has at least the clients with these names. */
export function clientsAmong(rows: Rows, names: readonly string[]): ClientList {
  const head = headOf(rows);
  if (head.shelves === undefined) return head;
  const shelves = [...new Set(names.map(shelfOf))];
  rows.require(shelves.map(shelfKey));
  return { ...head, clients: shelves.flatMap((shelf) => clientsOn(rows, shelf)) };
}

export const clientNamed = (rows: Rows, name: string): ClientRights | undefined =>
  clientsAmong(rows, [name]).clients.find((client) => client.name === name);

/** Replaces the client with this name, adds it, or removes it. */
export function storeClient(rows: Rows, index: number, name: string, client: ClientRights | undefined): void {
  const changed = (before: readonly ClientRights[]): ClientRights[] =>
    [...before.filter((other) => other.name !== name), ...(client ? [client] : [])].sort(byName);
  const head = headOf(rows);
  if (levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.shelves) {
    rows.write(CLIENTS_KEY, CLIENTS, { clients: changed(head.clients), version: index });
    return;
  }
  const own = shelfOf(name);
  const shelves = new Map<number, ClientRights[]>();
  for (const each of head.clients) getOrInsert(shelves, shelfOf(each.name), () => []).push(each);
  rows.require([own, ...shelves.keys()].map(shelfKey));
  const before = shelves.get(own) ?? clientsOn(rows, own);
  const after = changed(before);
  shelves.set(own, after);
  const versions = ALL_SHELVES.map((shelf) =>
    shelves.has(shelf) ? index : (head.shelves?.versions[shelf] ?? 0),
  );
  for (const [shelf, clients] of shelves) rows.write(shelfKey(shelf), CLIENTS, { clients, version: index });
  const count = countClients(head) + after.length - before.length;
  rows.write(CLIENTS_KEY, CLIENTS, { clients: [], version: index, shelves: { versions, count } });
}

/** A row of the clients after a recovery at `index`. The lost history may have revoked any. */
export function suspendedList({ clients, shelves }: Omit<ClientList, 'version'>, index: number): ClientList {
  const list = { clients: clients.map((client) => ({ ...client, suspended: true })), version: index };
  return shelves
    ? { ...list, shelves: { ...shelves, versions: shelves.versions.map((old) => old && index) } }
    : list;
}

export function suspendClients(rows: Rows, index: number): void {
  const { shelves } = headOf(rows);
  const keys = [CLIENTS_KEY, ...(shelves ? changedShelves(shelves, undefined) : []).map(shelfKey)];
  rows.require(keys);
  for (const key of keys) {
    const list = rows.read(key, CLIENTS);
    if (list !== undefined) rows.write(key, CLIENTS, suspendedList(list, index));
  }
}

/**
 * The clients, in no order. With `known`, shelves that have these versions are left out. A shelf
 * may be newer than its version says. Then the next call reads it again.
 */
export const readClients = (source: RowSource, known?: Shelves): Promise<ClientList> =>
  readShelves(source, (shelves) => changedShelves(shelves, known));

/** `clientsAmong` outside the state machine. */
export const readClientsAmong = (source: RowSource, names: readonly string[]): Promise<ClientList> =>
  readShelves(source, () => [...new Set(names.map(shelfOf))]);

export async function readClient(source: RowSource, name: string): Promise<ClientRights | undefined> {
  return (await readClientsAmong(source, [name])).clients.find((client) => client.name === name);
}

async function readShelves(source: RowSource, choose: (shelves: Shelves) => number[]): Promise<ClientList> {
  const bytes = await source.get(CLIENTS_KEY);
  const head = bytes === undefined ? NO_CLIENTS : CLIENTS.decode(bytes);
  const clients = [...head.clients];
  // One at a time, because all of them would fill a long turn of the event loop.
  for (const shelf of head.shelves ? choose(head.shelves) : []) {
    const row = await source.get(shelfKey(shelf));
    for (const client of row === undefined ? [] : CLIENTS.decode(row).clients) clients.push(client);
  }
  return { ...head, clients };
}
