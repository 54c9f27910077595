/** The control socket of a keeper. It lies in the mount's folder, and also takes KeeperRequests. */
import { type Deferred, deferred } from '../../src/base/async.ts';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { ControlClient, type Conversation, type Place } from '../control-socket.ts';
import { ownUid } from '../user-folder.ts';
import type { KeptMount, KeptSettings, Program } from './kept-mount.ts';
import type { KeeperAnswer, KeeperRequest } from './messages.ts';

/** Each returns its problem, or undefined. */
export interface KeeperCommands {
  replace(program: Program, settings: KeptSettings): Promise<string | undefined>;
  pause(isDismissed: Promise<boolean>): string | undefined;
}

/** For the control sockets of a mount of this user. */
export const placeOf = ({ state }: KeptMount): Place => ({
  device: state.attachment?.deviceNumber ?? '',
  ownerUid: ownUid(),
});

/** The side of the keeper, for one connection. */
export function keeperConversation(keeper: KeeperCommands): Conversation {
  const dismissal: Deferred<boolean> = deferred();
  return {
    answer(line): KeeperAnswer | Promise<KeeperAnswer> | undefined {
      const request = ifReadable(() => JSON.parse(line) as KeeperRequest | null);
      if (request?.type === 'replace') {
        return keeper.replace(request.program, request.settings).then(
          (problem) => ({ problem }),
          (error: unknown) => ({ problem: String(error) }),
        );
      }
      if (request?.type === 'pause') return { problem: keeper.pause(dismissal.promise) };
      if (request?.type !== 'dismiss') return undefined;
      dismissal.resolve(true);
      return {};
    },
    close: () => dismissal.resolve(false),
  };
}

export interface KeeperClient {
  /** Returns the problem, or undefined after a success. */
  request(request: KeeperRequest): Promise<string | undefined>;
  close(): void;
}

/** Undefined if no keeper listens. */
export async function connectToKeeper(kept: KeptMount): Promise<KeeperClient | undefined> {
  const line = await ControlClient.connect(placeOf(kept), new SystemTimers(), kept.folder);
  if (line === undefined) return undefined;
  return {
    async request(request) {
      const answer = await line.exchange<KeeperAnswer>(JSON.stringify(request));
      if (typeof answer === 'object') return answer.problem;
      return `its keeper ${answer === 'silent' ? 'does not answer' : 'has ended'}`;
    },
    close: () => line.close(),
  };
}
