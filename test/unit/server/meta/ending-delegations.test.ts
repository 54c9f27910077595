/** A read ends although a delegation ends during each of its tries. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ERRNO } from '../../../../src/base/errno.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { proposeCommand } from '../../../../src/server/meta/replica/propose.ts';
import { leaderFixture } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf } from '../../../support/meta/stub-meta-client.ts';
import { bytes, mkdir, mkfile } from '../../../support/namespace/namespace-ops.ts';

const ENDS_MAX = 50;
const TRIES_MAX = 4;

/** A mount holds a directory all the time. In each try of a read, it gets `busy` and loses it. */
async function setUp(make: typeof mkfile) {
  const fixture = await leaderFixture();
  const { replica } = fixture;
  const [plain, reader, { session }] = [await fixture.client(), await fixture.mount(), await fixture.mount()];
  const quiet = inoOf(await plain.commit([mkfile(ROOT_INO, 'a')]));
  const busy = inoOf(await plain.commit([make(ROOT_INO, 'b')]));
  const held = inoOf(await plain.commit([mkdir(ROOT_INO, 'c')]));
  const grant = (inos: number[]) => proposeCommand(replica, { $case: 'delegate', value: { session, inos } });
  await grant([held]);
  let tries = 0;
  replica.barrier = async () => {
    if (++tries > ENDS_MAX) return;
    await grant([busy]);
    await proposeCommand(replica, { $case: 'revokeDelegations', value: { session } });
    await grant([held]);
  };
  return { reader, quiet, busy, assertEnded: () => assert.ok(tries <= TRIES_MAX, `${tries} tries`) };
}

for (const [what, make] of Object.entries({ file: mkfile, subdirectory: mkdir })) {
  it(`a listing leaves out the attributes of a ${what} whose delegations keep ending`, async () => {
    const { reader, quiet, assertEnded } = await setUp(make);
    const value = { ino: ROOT_INO, after: bytes(''), limit: 2, withAttrs: true };
    const { entries } = await reader.ask({ $case: 'readDir', value }, 'readDir');
    assertEnded();
    assert.deepEqual(
      entries.map(({ attr }) => attr?.ino),
      [quiet, undefined],
    );
  });

  it(`a getattr leaves out a next ${what} whose delegations keep ending`, async () => {
    const { reader, quiet, busy, assertEnded } = await setUp(make);
    const value = { ino: quiet, next: { inos: [busy] } };
    const { next } = await reader.ask({ $case: 'getAttr', value }, 'getAttr');
    assertEnded();
    assert.deepEqual(next?.attrs, []);
  });
}

it('the read of an inode that does not exist fails at once', async () => {
  const { reader, assertEnded } = await setUp(mkfile);
  const { errno } = await reader.ask({ $case: 'getAttr', value: { ino: 2 ** 50 } }, 'error');
  assertEnded();
  assert.equal(errno, ERRNO.ESTALE);
});
