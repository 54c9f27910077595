import { getOrInsert } from '../../../base/get-or-insert.ts';
import type { ServerId } from '../../../base/ids.ts';
import { isSameLineage, type Lineage } from '../../../core/namespace/cluster-copies.ts';
import type { ServerStatus } from '../../../gen/ringfs/v1/admin.ts';
import { Chore, type ChoreComponents } from '../../../ports/chore.ts';
import type { Members } from './members.ts';
import { isUsable } from './peer-route.ts';

/** The pause doubles after each search, because a member may be dead for weeks. */
const PAUSE_MS_MIN = 2_000;
const PAUSE_MS_MAX = 16_000;
/** Addresses in one search. A limit, because servers name further servers. */
const ADDRESSES_MAX = 64;

export type Sighting = Pick<ServerStatus, 'id' | 'address' | 'clusterId' | 'metaMembers'> & {
  readonly cluster?: Lineage | undefined;
};

export interface SearchComponents {
  /** Rejects if no server with the key of the cluster answers there in time. */
  readonly ask: (address: string) => Promise<Sighting>;
  /** Undefined while the replica has no rows. */
  readonly lineage: () => Promise<Lineage | undefined>;
}

export interface SearchOptions {
  readonly id: string;
  readonly advertise: string;
  readonly clusterId: string;
  /** The addresses in the settings of this server. */
  readonly contacts: readonly string[];
}

const isOfCluster = (seen: Sighting, clusterId: string, own: Lineage | undefined): boolean =>
  seen.clusterId === clusterId &&
  own !== undefined &&
  seen.cluster !== undefined &&
  isSameLineage(own, seen.cluster);

/** Whether the original of this server still runs at the address that the configuration has. */
export async function hasOriginalAt(
  former: string,
  { ask, lineage }: SearchComponents,
  { id, advertise, clusterId }: SearchOptions,
): Promise<boolean> {
  const seen = await ask(former).catch(() => undefined);
  // The former address may lead to this very process.
  return seen?.id === id && seen.address !== advertise && isOfCluster(seen, clusterId, await lineage());
}

/**
 * Finds members that have moved while this server could not hear from them. It asks the addresses
 * of its settings, and those that their servers know. An address gets Raft's messages only after
 * that member of this very cluster has answered there. See docs/internals/raft.md.
 */
export class MemberSearch extends Chore {
  readonly #c: SearchComponents & ChoreComponents;
  readonly #options: SearchOptions;
  /** Undefined: the last look found nothing to search for. */
  #pauseMs: number | undefined;
  #twin: string | undefined;

  constructor(
    components: SearchComponents & ChoreComponents & { readonly members: () => Members | undefined },
    options: SearchOptions,
  ) {
    super(components, {
      intervalMs: PAUSE_MS_MIN,
      run: () => this.#look(components.members()),
      failure: 'the search for moved members failed',
    });
    this.#c = components;
    this.#options = options;
  }

  async #look(members: Members | undefined): Promise<number | undefined> {
    if (members?.needsSearch() !== true) {
      this.#pauseMs = undefined;
      return undefined;
    }
    await this.#search(members);
    this.#pauseMs = Math.min(2 * (this.#pauseMs ?? PAUSE_MS_MIN / 2), PAUSE_MS_MAX);
    return this.#pauseMs;
  }

  async #search(members: Members): Promise<void> {
    const seen = await this.#askAround([...this.#options.contacts, ...members.candidates()]);
    if (this.signal.aborted || this.#hasTwins([...seen.values()])) return;
    for (const [id, sightings] of groupById(seen)) {
      if (sightings.some(([at]) => at === members.inUse(id))) continue;
      // The leader records an address only if the member names it as its own.
      const [address] = sightings.find(([at, { address }]) => at === address) ?? sightings[0]!;
      if (members.found(id, address)) this.#c.logger.info({ member: id, address }, 'found a member');
    }
  }

  /** The metadata servers of this cluster, by the address at which each has answered. */
  async #askAround(first: readonly string[]): Promise<Map<string, Sighting>> {
    const { advertise, clusterId } = this.#options;
    const own = await this.#c.lineage();
    const asked = new Set([advertise]);
    const seen = new Map<string, Sighting>();
    const visit = async (address: string): Promise<void> => {
      if (asked.has(address) || asked.size > ADDRESSES_MAX || !isUsable(address) || this.signal.aborted) {
        return;
      }
      asked.add(address);
      const server = await this.#c.ask(address).catch(() => undefined);
      if (server === undefined || !isOfCluster(server, clusterId, own)) return;
      seen.set(address, server);
      await Promise.all([server, ...server.metaMembers].map((each) => visit(each.address)));
    };
    await Promise.all(first.map(visit));
    return seen;
  }

  /** Two servers of one name show that a clone runs. Any of the answers may then be a clone's. */
  #hasTwins(servers: readonly Sighting[]): boolean {
    const addresses = new Map([[this.#options.id, this.#options.advertise]]);
    for (const { id, address } of servers) {
      const other = addresses.get(id) ?? address;
      addresses.set(id, other);
      if (other === address) continue;
      if (this.#twin !== id) {
        const fields = { member: id, addresses: [other, address] };
        this.#c.logger.error(fields, 'two servers have the name and the data of one member: stop the clone');
      }
      this.#twin = id;
      return true;
    }
    this.#twin = undefined;
    return false;
  }
}

function groupById(seen: ReadonlyMap<string, Sighting>): Map<ServerId, [string, Sighting][]> {
  const groups = new Map<ServerId, [string, Sighting][]>();
  for (const entry of seen) getOrInsert(groups, entry[1].id as ServerId, () => []).push(entry);
  return groups;
}
