import type { Ino } from '../../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../../base/posix.ts';
import { checkFile, etagOf } from '../../conditions.ts';
import { GatewayError } from '../../errors.ts';
import { askForLogin } from '../basic-login.ts';
import type { Call } from '../call.ts';
import { ConditionError } from '../replies.ts';
import { hrefOf, locate, namesOfUrl, type Resource } from '../resource.ts';
import { dav } from '../xml.ts';
import { ClusterLock } from './cluster-lock.ts';
import { type ConditionList, parseIf, tokensIn } from './if-header.ts';
import type { DavLock } from './lock-table.ts';

/** What a request does to a resource. */
export interface Change {
  readonly resource: Resource;
  /**
   * `write` changes content or properties, and makes a file that does not exist. `remove` takes
   * the name away from all that it leads to.
   */
  readonly kind: 'write' | 'remove';
}

/**
 * Checks the conditions of a request about `target`, and that it has the tokens of all locks in
 * the way of `changes`. Throws PRECONDITION_FAILED, LOCKED, BAD_REQUEST, UNAUTHENTICATED, ESTALE.
 */
export async function permit(call: Call, target: Resource, changes: readonly Change[]): Promise<void> {
  const { locks, request, login } = call;
  // An upload or a copy may take long.
  if (await call.isRevoked()) throw askForLogin('this token was revoked');
  const lists = parseIf(request.headers['if']);
  checkFile(request.headers, target.attr);
  for (const { resource } of changes) await locks.dropLost(resource.attr?.ino);
  const guards = await Promise.all(changes.map((change) => guardsOf(call, change)));
  if (lists.length > 0 && !(await someHolds(call, lists, target, guards.flat(2)))) {
    throw new GatewayError('PRECONDITION_FAILED', 'the header If does not hold; the lock may have ended');
  }
  const tokens = tokensIn(lists);
  const isSubmitted = (lock: DavLock): boolean => tokens.has(lock.token) && lock.login === login;
  for (const [index, { resource }] of changes.entries()) {
    const { attr, asked } = resource;
    const isLocked =
      guards[index]?.some((group) => group.length > 0 && !group.some(isSubmitted)) === true ||
      (attr !== undefined &&
        isRegular(attr) &&
        locks.on(attr.ino).length === 0 &&
        (await ClusterLock.isHeldElsewhere(call, attr.ino as Ino)));
    if (!isLocked) continue;
    const href = dav('href', hrefOf(asked, attr !== undefined && isDirectory(attr)));
    throw new ConditionError('LOCKED', 'it is locked', dav('lock-token-submitted', href));
  }
}

/** The locks in the way of a change, in groups. A request needs one lock of each group. */
async function guardsOf(call: Call, { resource, kind }: Change): Promise<(readonly DavLock[])[]> {
  const { locks } = call;
  const { attr, entry } = resource;
  const covering = await locks.covering(call, resource);
  const groups: (readonly DavLock[])[] = [covering.map(({ lock }) => lock)];
  // The lock of a folder protects its list of names.
  if (kind === 'remove' || attr === undefined) groups.push(locks.on(entry?.parent));
  if (kind === 'remove' && attr !== undefined) {
    for (const { inodes } of await locks.below(call, attr)) groups.push(locks.on([...inodes.keys()][0]));
  }
  return groups;
}

/**
 * A list without a URL is about `target`. It may also name a lock in `involved`: the Finder moves a
 * folder with the bare token of a file in it.
 */
async function someHolds(
  call: Call,
  lists: readonly ConditionList[],
  target: Resource,
  involved: readonly DavLock[],
): Promise<boolean> {
  for (const { url, conditions } of lists) {
    const names = url === undefined ? undefined : namesOfUrl(call, url);
    const resource = url === undefined ? target : names && (await locate(call, names, true));
    const covering = resource === undefined ? [] : await call.locks.covering(call, resource);
    const locks = [...covering.map(({ lock }) => lock), ...(url === undefined ? involved : [])];
    const etag = resource?.attr && etagOf(resource.attr);
    const holds = conditions.every(
      ({ not, kind, value }) =>
        not !== (kind === 'etag' ? value === etag : locks.some(({ token }) => token === value)),
    );
    if (holds) return true;
  }
  return false;
}
