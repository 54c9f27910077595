import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DECLARED_KINDS, declaredInterface } from '../../support/releases/declared-interface.ts';
import { RELEASES, REPOSITORY, recordedInterface, WITHDRAWN } from '../../support/releases/fixtures.ts';

describe('commands, flags, settings, mount options and exports', () => {
  for (const release of RELEASES) {
    it(`of commit ${release} are all still there`, async () => {
      const recorded = recordedInterface(release, DECLARED_KINDS);
      assert.ok(recorded.includes('flag ringfs up --data VALUE'));
      const mountOptions = recordedInterface(release, ['mount-option']).map((line) => line.split(' ')[1]!);
      const today = new Set(await declaredInterface(REPOSITORY, mountOptions));
      assert.deepEqual(
        recorded.filter((line) => !today.has(line) && !WITHDRAWN.test(line)),
        [],
      );
    });
  }
});
