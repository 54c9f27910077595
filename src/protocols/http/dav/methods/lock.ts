import { FsError } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../../base/posix.ts';
import { requireAccess } from '../../../../client/files/person/tree-rights.ts';
import { W_OK } from '../../../../core/access/permission.ts';
import type { HttpReply } from '../../../../ports/http.ts';
import { GatewayError } from '../../errors.ts';
import { empty } from '../../replies.ts';
import { repeatingStale } from '../../send-file.ts';
import type { XmlElement } from '../../xml.ts';
import type { Call } from '../call.ts';
import { DAV_LOCK_OWNER_LENGTH_MAX, DAV_LOCK_SECONDS_MAX } from '../limits.ts';
import { controls } from '../locks/controls.ts';
import { activeLocks, mayUnlock } from '../locks/discovery.ts';
import { parseIf, tokensIn } from '../locks/if-header.ts';
import type { Covering, WantedLock } from '../locks/lock-table.ts';
import { permit } from '../locks/permit.ts';
import { ConditionError, XML_HEADERS, xmlReply } from '../replies.ts';
import { depthOf, type Existing, hrefOf, locateTarget, type Resource } from '../resource.ts';
import { save } from '../save.ts';
import { childOf, dav, readXml, xmlText } from '../xml.ts';

const NO_SUCH_LOCK = dav('lock-token-matches-request-uri');

/** LOCK: takes a lock, or without a body refreshes one. */
export async function lock(call: Call): Promise<HttpReply> {
  const body = await readXml(call.request, 'lockinfo');
  if (body === undefined) return await refresh(call);
  const wanted = wantedIn(call, body);
  return await repeatingStale(() => take(call, wanted));
}

/** Throws BAD_REQUEST. */
function wantedIn(call: Call, body: XmlElement): WantedLock {
  const scope = childOf(body, 'lockscope');
  const exclusive = childOf(scope, 'exclusive') !== undefined;
  if (!childOf(childOf(body, 'locktype'), 'write') || !(exclusive || childOf(scope, 'shared'))) {
    throw new GatewayError('BAD_REQUEST', 'ask for a write lock that is exclusive or shared');
  }
  const owner = childOf(body, 'owner');
  if (owner !== undefined && xmlText(owner).length > DAV_LOCK_OWNER_LENGTH_MAX) {
    throw new GatewayError('BAD_REQUEST', `the owner has more than ${DAV_LOCK_OWNER_LENGTH_MAX} characters`);
  }
  return {
    login: call.login,
    user: call.tree.person?.user,
    isRevoked: call.isRevoked,
    exclusive,
    deep: depthOf(call, '0', 'infinity') === 'infinity',
    owner,
  };
}

/** The first wish of the header `Timeout`, within the limit. */
function secondsOf({ request }: Call): number {
  const wished = /^Second-(\d+)/i.exec(request.headers['timeout'] ?? '')?.[1];
  return Math.max(1, Math.min(Number(wished ?? DAV_LOCK_SECONDS_MAX), DAV_LOCK_SECONDS_MAX));
}

/** Throws ESTALE if the name leads to another file by the time that the lock is granted. */
async function take(call: Call, wanted: WantedLock): Promise<HttpReply> {
  const { locks } = call;
  const found = await locateTarget(call);
  const resource = found.attr === undefined ? await makeEmpty(call, found) : { ...found, attr: found.attr };
  const { attr, asked } = resource;
  if (!isRegular(attr) && !isDirectory(attr)) {
    throw new FsError('EOPNOTSUPP', 'only files and folders have locks');
  }
  if (found.attr !== undefined) await requireAccess(call.tree, attr.ino, W_OK, call.ctx.signal);
  if (isDirectory(attr) && !(await controls(call, wanted.user, [attr.ino as Ino]))) {
    throw new FsError('EACCES', 'a lock on a folder needs the right to remove all names in it');
  }
  await locks.dropLost(attr.ino);
  if (found.attr !== undefined) await permit(call, resource, []);
  const granted = await locks.grant(call, resource, wanted, secondsOf(call));
  if (granted === undefined) {
    const href = dav('href', hrefOf(asked, isDirectory(attr)));
    throw new ConditionError('LOCKED', 'it is locked', dav('no-conflicting-lock', href));
  }
  try {
    // A client that is gone would never learn the token.
    if (call.ctx.signal?.aborted === true) throw new FsError('EINTR');
    if ((await locateTarget(call)).attr?.ino !== attr.ino) throw new FsError('ESTALE');
  } catch (thrown) {
    await locks.end([granted]);
    throw thrown;
  }
  const status = found.attr === undefined ? 201 : 200;
  return lockReply(call, status, resource, { lock: granted, levels: 0 });
}

/** A lock on a name that does not exist makes an empty file (RFC 4918, 7.3). */
async function makeEmpty(call: Call, resource: Resource): Promise<Existing> {
  call.locks.checkRoom(call.login, undefined);
  const check = async (current: Resource): Promise<void> => {
    if (current.attr !== undefined) throw new FsError('ESTALE', 'another client has made the file');
    await permit(call, current, [{ resource: current, kind: 'write' }]);
  };
  return { ...resource, attr: (await save(call, resource, { content: [], check })).attr };
}

async function refresh(call: Call): Promise<HttpReply> {
  const tokens = tokensIn(parseIf(call.request.headers['if']));
  if (tokens.size === 0) throw new GatewayError('BAD_REQUEST', 'LOCK needs a body, or a token in If');
  const resource = await locateTarget(call);
  await call.locks.dropLost(resource.attr?.ino);
  const covering = await call.locks.covering(call, resource);
  const own = covering.find(({ lock }) => tokens.has(lock.token) && lock.login === call.login);
  if (own === undefined) {
    throw new ConditionError('PRECONDITION_FAILED', 'the lock has ended', NO_SUCH_LOCK);
  }
  call.locks.refresh(own.lock, secondsOf(call));
  return lockReply(call, 200, resource, own);
}

/** Only this lock is in the answer, because the Finder takes the first token that it finds. */
function lockReply(call: Call, status: number, { asked }: Resource, covering: Covering): HttpReply {
  const discovery = dav('lockdiscovery', ...activeLocks(call, asked, [covering]));
  const headers = { ...XML_HEADERS, 'lock-token': `<${covering.lock.token}>` };
  return { ...xmlReply(status, 'prop', discovery), headers };
}

/** UNLOCK. The path does not count, because a mount may have moved the file. */
export async function unlock(call: Call): Promise<HttpReply> {
  const token = /^<?([^<>]+)>?$/.exec(call.request.headers['lock-token'] ?? '')?.[1];
  if (token === undefined) throw new GatewayError('BAD_REQUEST', 'the header Lock-Token is missing');
  const found = call.locks.find(token);
  if (found === undefined) {
    throw new ConditionError('CONFLICT', 'there is no such lock', NO_SUCH_LOCK);
  }
  if (!mayUnlock(call, found)) throw new GatewayError('FORBIDDEN', 'this is the lock of another person');
  await call.locks.end([found]);
  return empty(204);
}
