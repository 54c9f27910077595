import { NO_MIRROR } from '../../core/namespace/mirror/row.ts';
import type { MirrorRequest } from '../../gen/ringfs/v1/mirror.ts';
import type { MirrorChange, MirrorService, MirrorState } from '../../ports/mirror.ts';
import type { ClientState } from './client-state.ts';

export class MirrorClient implements MirrorService {
  readonly #state: ClientState;

  constructor(state: ClientState) {
    this.#state = state;
  }

  read(signal?: AbortSignal): Promise<MirrorState> {
    return this.#ask({ change: undefined, momentBefore: 0 }, signal);
  }

  change(change: MirrorChange, signal?: AbortSignal): Promise<MirrorState> {
    return this.#ask({ change: { change, session: 0, timeMs: 0, nextIno: 0 }, momentBefore: 0 }, signal);
  }

  async momentBefore(index: number, signal?: AbortSignal): Promise<number> {
    return (await this.#ask({ change: undefined, momentBefore: index }, signal)).moment;
  }

  async knownBlocks(blockIds: readonly Uint8Array[], signal?: AbortSignal): Promise<readonly boolean[]> {
    return (await this.#state.ask('knownBlocks', { blockIds: [...blockIds] }, 'mirror', signal)).known;
  }

  async #ask(request: MirrorRequest, signal: AbortSignal | undefined): Promise<MirrorState> {
    const value = await this.#state.ask('mirror', request, 'mirror', signal);
    return { ...value, row: value.row ?? NO_MIRROR };
  }
}
