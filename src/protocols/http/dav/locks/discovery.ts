import type { Names } from '../../../../client/files/history/past.ts';
import { isAdministrator } from '../../login.ts';
import type { XmlElement } from '../../xml.ts';
import type { Call } from '../call.ts';
import { hrefOf } from '../resource.ts';
import { dav } from '../xml.ts';
import type { Covering, DavLock } from './lock-table.ts';

/** A lock can be ended by the person who took it, and by an administrator. */
export const mayUnlock = ({ login, context }: Call, lock: DavLock): boolean =>
  lock.login === login || isAdministrator(context.login);

/** The value of the property `lockdiscovery`, for the resource with this path. */
export function activeLocks(call: Call, names: Names, coverings: readonly Covering[]): XmlElement[] {
  return coverings.map(({ lock, levels }) =>
    dav(
      'activelock',
      dav('locktype', dav('write')),
      dav('lockscope', dav(lock.exclusive ? 'exclusive' : 'shared')),
      dav('depth', lock.deep ? 'infinity' : '0'),
      ...(lock.owner === undefined ? [] : [lock.owner]),
      dav('timeout', `Second-${call.locks.secondsLeft(lock)}`),
      ...(mayUnlock(call, lock) ? [dav('locktoken', dav('href', lock.token))] : []),
      // A folder above the top of the client appears as that top.
      dav('lockroot', dav('href', hrefOf(names.slice(0, Math.max(0, names.length - levels)), lock.isFolder))),
    ),
  );
}
