import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import * as base from '../../../src/base/limits.ts';
import { SYMLINKS_FOLLOWED_MAX } from '../../../src/client/files/limits.ts';
import { GROUPS_MAX } from '../../../src/core/access/grant.ts';
import { CREDENTIALS_MAX } from '../../../src/core/namespace/credentials.ts';
import { INVITATIONS_MAX, USES_MAX } from '../../../src/core/namespace/invitations.ts';
import * as tree from '../../../src/core/namespace/limits.ts';
import { QUOTAS_MAX } from '../../../src/core/namespace/usage/quotas.ts';
import { TIERS_MAX } from '../../../src/core/tiers/limits.ts';
import { SESSIONS_MAX } from '../../../src/server/meta/limits.ts';
import { parseSize } from '../../../src/text/values.ts';

const PIB = 2 ** 50;

/** The first numbers of each row of the table. */
const ROWS: Readonly<Record<string, readonly number[]>> = {
  'name, symlink target': [base.NAME_BYTES_MAX, base.SYMLINK_TARGET_BYTES_MAX],
  'hard links of a file': [tree.LINK_COUNT_MAX, tree.LINK_COUNT_MAX - 2],
  'entries of an access list': [tree.ACL_ENTRIES_MAX],
  'locked ranges of a file': [tree.LOCKS_PER_INODE_MAX, tree.LOCK_WAITERS_PER_INODE_MAX],
  'mounts of a cluster': [SESSIONS_MAX],
  'block nodes': [base.BLOCK_NODES_MAX],
  'symbolic links in a path': [SYMLINKS_FOLLOWED_MAX],
  'depth of a directory': [base.DIRECTORY_WALK_MAX],
  'clients with keys': [base.CLIENTS_MAX, base.CLIENTS_IN_ONE_ROW_MAX],
  'keys and tokens of a client': [CREDENTIALS_MAX],
  'groups of a person': [GROUPS_MAX],
  'open invitations': [INVITATIONS_MAX, USES_MAX],
  quotas: [QUOTAS_MAX],
  'snapshots, schedules': [tree.SNAPSHOTS_MAX, tree.SCHEDULES_MAX],
  'directories with a retention': [tree.RETENTIONS_MAX],
  tiers: [TIERS_MAX],
};

const numbersIn = (text: string): number[] =>
  (text.match(/\d+(,\d{3})*/g) ?? []).map((each) => Number(each.replaceAll(',', '')));

describe('the limits', () => {
  it('are in the manual', () => {
    const lines = readFileSync(new URL('../../../../SEMANTICS.md', import.meta.url), 'utf8')
      .split('## Limits')[1]!
      .split('\n');
    for (const [what, wanted] of Object.entries(ROWS)) {
      const cell = lines.find((line) => line.startsWith(`| ${what}`))?.split('|')[2] ?? '';
      assert.deepEqual(numbersIn(cell).slice(0, wanted.length), wanted, what);
    }
  });

  it('are in the refusals that have them as text', () => {
    assert.deepEqual(numbersIn(new FsError('EFBIG').reason), [base.FILE_SIZE_BYTES_MAX / PIB]);
    assert.deepEqual(numbersIn(new FsError('EMLINK').reason), ROWS['hard links of a file']);
    assert.equal(parseSize('7.5Pi'), 7.5 * PIB);
    for (const size of ['8Pi', '10Pi']) assert.throws(() => parseSize(size), /less than 8P/);
  });
});
