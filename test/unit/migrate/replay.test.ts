import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../src/base/ids.ts';
import { chunkKey, inodeKey } from '../../../src/core/namespace/keys.ts';
import { formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import { ATTR, CHUNK } from '../../../src/core/namespace/rows.ts';
import { encodeConfChange, NO_MEMBERS } from '../../../src/core/raft/conf-change.ts';
import { Command, type Op, type Precondition } from '../../../src/gen/ringfs/v1/namespace.ts';
import { EntryType } from '../../../src/gen/ringfs/v1/raft.ts';
import { replay } from '../../../src/migrate/replay.ts';
import { acl } from '../../support/namespace/acls.ts';
import { MapKvStore } from '../../support/namespace/map-kv-store.ts';
import {
  inline,
  mkfile,
  mktemp,
  REG,
  setAttr,
  setXattr,
  text,
  write,
} from '../../support/namespace/namespace-ops.ts';
import { openSessionCommand } from '../../support/raft/replica-cluster.ts';

const [ROOT, FILE, SESSION] = [1, 2, 2];
const time = { sec: 1, nsec: 0 };
const encoded = (body: Command['body']): Uint8Array => Command.encode({ body }).finish();

function commit(sequence: number, op: Op, ...conditions: Precondition['body'][]): Uint8Array {
  const preconditions = conditions.map((body) => ({ body }));
  return encoded({
    $case: 'commit',
    value: { session: SESSION, sequence, ackedBelow: 1, time, preconditions, ops: [op] },
  });
}

describe('the log of commit bfeb8cb', () => {
  it('has the outcomes that its clients were told: versions are log indexes', async () => {
    const chunkAt = (version: number): Precondition['body'] => ({
      $case: 'chunk',
      value: { ino: FILE, index: 0, version },
    });
    const inodeAt = (version: number): Precondition['body'] => ({
      $case: 'inode',
      value: { ino: FILE, version },
    });
    const commands = [
      encoded({ $case: 'initCluster', value: { clusterId: 'c', time, replicas: 1, formatVersion: 1 } }),
      openSessionCommand(1),
      commit(1, mkfile(ROOT, 'file')),
      commit(2, write(FILE, [inline(0, 'aaaa')])),
      commit(3, write(FILE, [inline(0, 'b')]), chunkAt(4), inodeAt(4)),
      commit(4, write(FILE, [inline(1, 'refused')]), chunkAt(4)),
      commit(5, setAttr(FILE, { mode: 0o600 }), inodeAt(5)),
    ];
    const steps = [{ kind: 'add-voter', id: 'b' as ServerId, address: 'b:1' }] as const;
    const entries = [
      ...commands.map((data) => ({ type: EntryType.NORMAL, data })),
      { type: EntryType.CONF_CHANGE, data: encodeConfChange({ transition: 'auto', steps }) },
    ].map((entry, at) => ({ ...entry, index: at + 1, term: 1 }));
    const rows = new MapKvStore();
    const { voters } = await replay(entries, rows, { ...NO_MEMBERS, voters: ['a'] });

    assert.deepEqual(voters, ['a', 'b']);
    const { mode, version, dataVersion } = ATTR.decode((await rows.get(inodeKey(FILE)))!);
    assert.deepEqual([mode & 0o777, version, dataVersion], [0o600, 7, 5]);
    const { extents } = CHUNK.decode((await rows.get(chunkKey(FILE, 0)))!);
    assert.equal(extents.map((extent) => text(extent.inline)).join(''), 'baaa');
  });

  it('gives a default access list to new files with a name, and not to those without', async () => {
    const list = formatAcl(acl('u::rw-,u:5:rw-,g::---,m::rw-,o::---'));
    const unnamed = mktemp(ROOT, true, { mode: REG | 0o666, umask: 0o022 });
    const entries = [
      encoded({ $case: 'initCluster', value: { clusterId: 'c', time, replicas: 1, formatVersion: 1 } }),
      openSessionCommand(1),
      commit(1, unnamed),
      commit(2, setXattr(ROOT, 'system.posix_acl_default', list)),
      commit(3, unnamed),
      commit(4, mkfile(ROOT, 'named')),
    ].map((data, at) => ({ type: EntryType.NORMAL, data, index: at + 1, term: 1 }));
    const rows = new MapKvStore();
    await replay(entries, rows, NO_MEMBERS);

    const files = await rows.getMany([FILE, FILE + 1, FILE + 2].map((ino) => inodeKey(ino)));
    assert.deepEqual(
      files.map((row) => ATTR.decode(row!)).map(({ mode, hasAccessAcl }) => [mode & 0o777, hasAccessAcl]),
      [
        [0o644, false],
        [0o666, false],
        [0o640, true],
      ],
    );
  });
});
