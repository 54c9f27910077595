/** The control socket of a keeper. It lies in the mount's folder, and also takes KeeperRequests. */
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { ControlClient, type Place } from '../control-socket.ts';
import { ownUid } from '../user-folder.ts';
import type { KeptMount } from './kept-mount.ts';
import type { KeeperAnswer, KeeperRequest } from './messages.ts';

/** For the control sockets of a mount of this user. */
export const placeOf = ({ state }: KeptMount): Place => ({
  device: state.attachment?.deviceNumber ?? '',
  ownerUid: ownUid(),
});

/** Undefined if no keeper listens. */
export const connectToKeeper = (kept: KeptMount): Promise<ControlClient | undefined> =>
  ControlClient.connect(placeOf(kept), new SystemTimers(), kept.folder);

/** Returns the problem, or undefined after a success. */
export async function askKeeper(keeper: ControlClient, request: KeeperRequest): Promise<string | undefined> {
  const answer = await keeper.exchange<KeeperAnswer>(JSON.stringify(request));
  if (typeof answer === 'object') return answer.problem;
  return `its keeper ${answer === 'silent' ? 'does not answer' : 'has ended'}`;
}
