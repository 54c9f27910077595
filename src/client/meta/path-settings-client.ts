import type {
  HandedSetting,
  HandOver,
  PathSettingsReply,
  PathSettingsRequest,
  QuotaRoom,
} from '../../gen/ringfs/v1/paths.ts';
import type { KeptDirectories, PathSettings } from '../../ports/path-settings.ts';
import type { ClientState } from './client-state.ts';

export class PathSettingsClient implements PathSettings {
  readonly #state: ClientState;
  /** By their top directories. A new leader needs them again. */
  readonly #deferred = new Map<number, HandOver>();
  #mounted: number[] | undefined;

  constructor(state: ClientState) {
    this.#state = state;
    state.listeners.onConnected = () => {
      // The request fails with its connection, and the next connection repeats it.
      if (this.#mounted !== undefined) this.setMounted(this.#mounted).catch(() => undefined);
      for (const each of this.#deferred.values()) this.handOver(each).catch(() => undefined);
    };
  }

  /** Tells this leader and all later ones the subdirectories that mount points show. */
  async setMounted(inos: number[]): Promise<void> {
    this.#mounted = inos;
    await this.#ask({ $case: 'mounted', value: { inos } });
  }

  async has(directory: number, signal?: AbortSignal): Promise<boolean> {
    return (await this.#ask({ $case: 'find', value: { ino: directory } }, signal)).inos.length > 0;
  }

  async roomsOver(directory: number, signal?: AbortSignal): Promise<readonly QuotaRoom[]> {
    return (await this.#ask({ $case: 'room', value: { ino: directory } }, signal)).rooms;
  }

  async plan(present: number, copy: number, signal?: AbortSignal): Promise<KeptDirectories> {
    const reply = await this.#ask({ $case: 'plan', value: { present, copy } }, signal);
    return new Set(reply.inos);
  }

  async handOver(value: HandOver): Promise<readonly HandedSetting[]> {
    if (value.deferred === true) this.#deferred.set(value.top, value);
    else this.#deferred.delete(value.top);
    return (await this.#ask({ $case: 'handOver', value })).settings;
  }

  #ask(question: PathSettingsRequest['question'], signal?: AbortSignal): Promise<PathSettingsReply> {
    return this.#state.ask('pathSettings', { question }, 'settings', signal);
  }
}
