import type {
  HandedSetting,
  HandOver,
  PathSettingsReply,
  PathSettingsRequest,
  QuotaRoom,
} from '../../gen/ringfs/v1/paths.ts';
import type { PathSettings } from '../../ports/path-settings.ts';
import type { ClientState } from './client-state.ts';
import { LeaderTooOld } from './connection/request-errors.ts';

export class PathSettingsClient implements PathSettings {
  readonly #state: ClientState;

  constructor(state: ClientState) {
    this.#state = state;
  }

  async has(directory: number, signal?: AbortSignal): Promise<boolean> {
    return (await this.#ask({ $case: 'find', value: { ino: directory } }, signal)).inos.length > 0;
  }

  async roomsOver(directory: number, signal?: AbortSignal): Promise<readonly QuotaRoom[]> {
    return (await this.#ask({ $case: 'room', value: { ino: directory } }, signal)).rooms;
  }

  async plan(present: number, copy: number, signal?: AbortSignal): Promise<ReadonlySet<number>> {
    return new Set((await this.#ask({ $case: 'plan', value: { present, copy } }, signal)).inos);
  }

  async handOver(value: HandOver): Promise<readonly HandedSetting[]> {
    return (await this.#ask({ $case: 'handOver', value })).settings;
  }

  async #ask(question: PathSettingsRequest['question'], signal?: AbortSignal): Promise<PathSettingsReply> {
    try {
      return (
        await this.#state.requests.ask('pathSettings', { question }, this.#state.deadline('settings', signal))
      ).value;
    } catch (error) {
      if (error instanceof LeaderTooOld) return { inos: [], settings: [], rooms: [] };
      throw error;
    }
  }
}
