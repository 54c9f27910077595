import assert from 'node:assert/strict';
import { it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { Sessions, type SessionsComponents } from '../../../../src/daemon/login/sessions.ts';
import { DirectoryPerson, LoginPolicy } from '../../../../src/gen/ringfs/v1/login.ts';
import { ClientRights } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { SystemTimers } from '../../../../src/io/os/system-timers.ts';

const EMPTY = new Uint8Array();

it('a login that fails in any step is in the audit log, and gives no token', async () => {
  for (const failing of ['admit', 'makeHome', 'person']) {
    const noted: unknown[] = [];
    const step = async <T>(name: string | undefined, result: T): Promise<T> => {
      if (name === failing) throw new FsError('EAGAIN', 'no leader');
      return await Promise.resolve(result);
    };
    const sessions = new Sessions({
      timers: new SystemTimers(),
      audit: {
        note: ({ action, outcome, target, from }) => void noted.push([action, outcome, target, from]),
      },
      tokens: {} as SessionsComponents['tokens'],
      change: (change) => step(change?.$case, { ...ClientRights.decode(EMPTY), name: 'alice' }),
      makeHome: () => step('makeHome', '/home/alice'),
    });
    const policy = { ...LoginPolicy.decode(EMPTY), makesHomes: true };
    const person = { ...DirectoryPerson.decode(EMPTY), name: 'alice' };
    await assert.rejects(sessions.begin('ldap', policy, { person }, EMPTY, 'host'), { code: 'EAGAIN' });
    assert.deepEqual(noted, [['login', 'failed', 'alice', 'host']], failing);
  }
});
