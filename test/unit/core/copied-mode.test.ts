import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { modeWithoutList } from '../../../src/core/access/copied-mode.ts';
import { permits } from '../../../src/core/access/permission.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import { ACL_TAG, ACL_UNDEFINED_ID, formatAcl, modeOf } from '../../../src/core/namespace/posix-acl.ts';
import { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';

describe('the mode of a copy without the access list', () => {
  it('gives no user more than the list', () => {
    const perms = fc.array(fc.integer({ min: 0, max: 7 }), { minLength: 6, maxLength: 6 });
    const user = fc.record({ uid: fc.integer({ min: 1, max: 3 }), groups: fc.subarray([1, 2]) });
    const { USER_OBJ, USER, GROUP_OBJ, GROUP, MASK, OTHER } = ACL_TAG;
    fc.assert(
      fc.property(perms, user, fc.integer({ min: 1, max: 7 }), (bits, { uid, groups }, wanted) => {
        const list = [USER_OBJ, USER, GROUP_OBJ, GROUP, MASK, OTHER].map((tag, at) => ({
          tag,
          perm: bits[at]!,
          id: tag === USER || tag === GROUP ? 2 : ACL_UNDEFINED_ID,
        }));
        const source = { ...Attr.decode(new Uint8Array()), uid: 1, gid: 1, mode: modeOf(list) };
        const copy = { ...source, mode: modeWithoutList(source.mode, formatAcl(list)) };
        const person = identityOf(uid, 9, groups);
        assert.ok(!permits(person, copy, undefined, wanted) || permits(person, source, list, wanted));
      }),
      { seed: 1, numRuns: 5_000 },
    );
  });
});
