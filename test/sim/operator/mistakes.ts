import type { MockTracker } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { O_APPEND, O_RDWR } from '../../../src/base/posix.ts';
import { Replay } from '../../../src/client/meta/replay/replay.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { TABLE } from '../../../src/core/namespace/keys.ts';
import { LEVEL_MAX } from '../../../src/core/namespace/level.ts';
import { BeginEpoch } from '../../../src/gen/ringfs/v1/namespace.ts';
import { RaftMessageType } from '../../../src/gen/ringfs/v1/raft.ts';
import { ClusterPin } from '../../../src/server/block/cluster-pin.ts';
import { BlockNodeGate } from '../../../src/server/meta/leader/block-nodes/block-node-gate.ts';
import { SpaceAdmission } from '../../../src/server/meta/leader/block-nodes/space-admission.ts';
import { GarbageBrake } from '../../../src/server/meta/leader/garbage/garbage-brake.ts';
import { MetaServer } from '../../../src/server/meta/meta-server.ts';
import { PeerGate } from '../../../src/server/meta/raft/peer-gate.ts';
import { RaftReplica } from '../../../src/server/meta/raft/raft-replica.ts';
import { StateInstall } from '../../../src/server/meta/raft/state-store.ts';
import { StorageFaults } from '../../../src/server/meta/raft/storage-faults.ts';
import { WrongClusterError } from '../../../src/server/meta/replica/replica.ts';
import { Bootstrap } from '../../../src/server/meta/voters/bootstrap.ts';
import type { StepKind } from './options.ts';

/** A bug that is planted in the product, and the check that has to find it in one kind of step. */
export interface Mistake {
  readonly name: string;
  readonly step: StepKind | 'upgrades';
  readonly check: string;
  /** The number of metadata servers. One is enough for most, and costs less. */
  readonly servers?: 3;
  plant(mock: MockTracker): void;
}

type Method = (...args: never[]) => unknown;

/** Puts `change` between the callers and a method. */
function around<K extends string, T extends Record<K, Method>>(
  mock: MockTracker,
  target: T,
  name: K,
  change: (real: T[K], ...args: Parameters<T[K]>) => unknown,
): void {
  const real = target[name];
  mock.method(target as Record<string, Method>, name, function (this: T, ...args: Parameters<T[K]>) {
    return change(real.bind(this) as T[K], ...args);
  });
}

const withoutBrake = (mock: MockTracker): void =>
  void mock.method(GarbageBrake.prototype, 'allows', async () => true);

export const MISTAKES: readonly Mistake[] = [
  {
    name: 'a member with an empty disk votes without asking',
    step: 'memberDisks',
    check: 'health',
    servers: 3,
    plant: (mock) => mock.method(Bootstrap.prototype, 'decided', async () => ({})),
  },
  {
    name: 'the leader does not believe that a member has lost entries',
    step: 'memberDisks',
    check: 'recovery',
    servers: 3,
    plant: (mock) =>
      around(
        mock,
        PeerGate.prototype,
        'admits',
        (real, message) =>
          real(message) && !(message.reject && message.type === RaftMessageType.APPEND_RESPONSE),
      ),
  },
  {
    name: 'a new cluster takes over the block nodes of the old one',
    step: 'emptyDisks',
    check: 'wrong-delete',
    plant(mock) {
      mock.method(ClusterPin.prototype, 'claim', () => ({ holdsBlocks: false }));
      withoutBrake(mock);
    },
  },
  {
    name: 'refused block nodes raise no alarm',
    step: 'emptyDisks',
    check: 'health',
    plant(mock) {
      mock.method(MetaServer.prototype, 'doubt', () => undefined);
      mock.method(ClusterPin.prototype, 'refused', () => undefined);
    },
  },
  {
    name: 'wrong metadata serves new mounts',
    step: 'emptyDisks',
    check: 'fence',
    plant: (mock) => mock.method(BlockNodeGate.prototype, 'fence', () => undefined),
  },
  {
    name: 'an old image is known only by the length of its log',
    step: 'oldImages',
    check: 'health',
    plant: (mock) => mock.method(RaftReplica.prototype, 'logSum', () => undefined),
  },
  {
    name: 'a block node that has gone back is refused',
    step: 'nodeDisks',
    check: 'recovery',
    plant(mock) {
      const latest = new WeakMap<object, Map<string, number>>();
      const { admit } = BlockNodeGate.prototype;
      mock.method(
        BlockNodeGate.prototype,
        'admit',
        function (this: BlockNodeGate, ...args: Parameters<typeof admit>) {
          const [id, { known }] = args;
          const indexes = latest.get(this) ?? new Map<string, number>();
          if ((known?.index ?? 0) < (indexes.get(id) ?? 0)) throw new WrongClusterError('it has gone back');
          latest.set(this, indexes.set(id, known?.index ?? 0));
          return admit.apply(this, args);
        },
      );
    },
  },
  {
    name: 'two restores of one dump give the same inode numbers',
    step: 'restores',
    check: 'inode',
    plant: (mock) =>
      around(mock, BeginEpoch, 'encode', (real, epoch, writer) => real({ ...epoch, nextIno: 0 }, writer)),
  },
  {
    name: 'a restore leaves out the content of files',
    step: 'restores',
    check: 'synced-lost',
    plant: (mock) =>
      around(mock, StateInstall.prototype, 'write', (real, rows) =>
        real(rows.filter(([key]) => key[0] !== TABLE.chunk)),
      ),
  },
  {
    name: 'a write to a stale file goes to the latest file instead',
    step: 'recoveries',
    check: 'stray-write',
    plant(mock) {
      const { write } = Vfs.prototype;
      const latest = new WeakMap<Vfs, Ino>();
      mock.method(Vfs.prototype, 'write', async function (this: Vfs, ...args: Parameters<typeof write>) {
        const [ctx, ino, , offset, data] = args;
        const other = latest.get(this) ?? ino;
        latest.set(this, ino);
        return await write.apply(this, args).catch(async () => {
          const { handle } = await this.open(ctx, other, O_RDWR | O_APPEND);
          return await write.call(this, ctx, other, handle, offset, data);
        });
      });
    },
  },
  { name: 'the blocks of lost files are collected', step: 'recoveries', check: 'brake', plant: withoutBrake },
  {
    name: 'the lost majority is heard after a recovery',
    step: 'recoveries',
    check: 'health',
    servers: 3,
    plant: (mock) => mock.method(PeerGate.prototype, 'admits', () => true),
  },
  {
    name: 'a mount drops the changes of an ended delegation',
    step: 'pauses',
    check: 'closed-lost',
    plant: (mock) =>
      mock.method(Replay.prototype, 'run', async () => ({ replayed: 0, conflicts: [], losses: new Map() })),
  },
  {
    name: 'the leader does not look at the disks',
    step: 'fullDisks',
    check: 'no-space',
    plant: (mock) => mock.method(RaftReplica.prototype, 'roomBytes', () => Number.POSITIVE_INFINITY),
  },
  {
    name: 'full disks refuse deletions too',
    step: 'fullDisks',
    check: 'full-use',
    plant(mock) {
      const { admit } = SpaceAdmission.prototype;
      mock.method(
        SpaceAdmission.prototype,
        'admit',
        function (this: SpaceAdmission, ...args: Parameters<typeof admit>) {
          return this.roomBytes === 0 ? Promise.reject(new FsError('ENOSPC')) : admit.apply(this, args);
        },
      );
    },
  },
  {
    name: 'a replica does not try again after a write has found no space',
    step: 'fullDisks',
    check: 'recovery',
    plant: (mock) =>
      around(mock, StorageFaults.prototype, 'writeUntilSpace', (real, source, write) =>
        real(source, () => write().catch(() => new Promise(() => undefined))),
      ),
  },
  {
    name: 'the level is raised while a block node has the old release',
    step: 'upgrades',
    check: 'level',
    plant: (mock) => mock.method(BlockNodeGate.prototype, 'levelMaxOf', () => LEVEL_MAX),
  },
];
