import { readClients } from '../../../core/namespace/client-shelves.ts';
import type { Principal } from '../../../core/rules/access.ts';
import { ClientTable, NO_CLIENTS } from '../../../core/rules/client-table.ts';
import type { ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { CLIENTS_AGE_MS_MAX } from '../limits.ts';
import type { Replica } from '../replica/replica.ts';

interface ClientRegistryComponents {
  readonly replica: Pick<Replica, 'state'>;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Called after each change of the clients. */
  readonly onChange: () => void;
}

/**
 * The clients with keys of their own, as this replica knows them. A look-up never waits: it uses
 * the last known table, and reads a new one in the background if that is old. Every connected
 * client sends pings, so a change is noticed within CLIENTS_AGE_MS_MAX and a ping.
 */
export class ClientRegistry {
  readonly #c: ClientRegistryComponents;
  #table: ClientTable = NO_CLIENTS;
  #readMs = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> | undefined;

  constructor(components: ClientRegistryComponents) {
    this.#c = components;
  }

  get table(): ClientTable {
    return this.#table;
  }

  /** Undefined: the client was revoked, or never added. */
  rightsOf(principal: Principal): ClientRights | undefined {
    if (this.#c.timers.nowMs() - this.#readMs > CLIENTS_AGE_MS_MAX) {
      this.#sharedRead().catch((error: unknown) =>
        this.#c.logger.debug({ err: error }, 'the list of clients could not be read'),
      );
    }
    return this.#table.rightsOf(principal);
  }

  /** Reads the table as of the call, or later. Rejects with the errors of the store. */
  async refresh(): Promise<void> {
    // A read in progress may have begun before the last change.
    await this.#reading;
    await this.#sharedRead();
  }

  /** All clients as of the call, or later, in no order. Rejects with the errors of the store. */
  async all(): Promise<ClientRights[]> {
    await this.refresh();
    return this.#table.all();
  }

  #sharedRead(): Promise<void> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  async #read(): Promise<void> {
    const startedMs = this.#c.timers.nowMs();
    const list = await readClients(this.#c.replica.state, this.#table.shelves);
    this.#readMs = startedMs;
    if (list.version === this.#table.version) return;
    this.#table = new ClientTable(list, this.#table);
    this.#c.onChange();
  }
}
