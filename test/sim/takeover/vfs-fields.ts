/** What a takeover means for each field of the VFS. See `survival.ts`. */

import type { HandleTable } from '../../../src/client/vfs/handle-table.ts';
import type { InodeState } from '../../../src/client/vfs/inode-state.ts';
import type { LockOwner } from '../../../src/client/vfs/locks/lock-owner.ts';
import { isLost, type Tenure } from '../../../src/client/vfs/locks/tenure.ts';
import type { Tenures } from '../../../src/client/vfs/locks/tenures.ts';
import type { OpenHandle } from '../../../src/client/vfs/open-handle.ts';
import { fieldsOf } from '../../support/private-fields.ts';
import { CALLS, COUNTS, only, PORT, type Rules, SPEED, TASKS } from './survival.ts';

const UNIQUE = 'A successor begins above all numbers of earlier workers.';

/** A commit takes the records of its slices, a moment before these leave the overlay. */
const layersOf = (state: InodeState) =>
  state.layers().filter((layer) => !('records' in layer) || layer.records.length > 0);
const isDirty = (state: InodeState): boolean => layersOf(state).length > 0;

/** The unflushed bytes at their offsets, as a reader finds them above an empty file. */
function unflushed(state: InodeState): unknown {
  const [written, appended] = [new Map<number, number>(), [] as number[]];
  const layers = layersOf(state);
  for (const { kind, buffer } of layers) {
    for (const { offset, data } of buffer.pieces(0, buffer.end)) {
      for (const [at, byte] of data.entries()) {
        if (kind === 'append') appended.push(byte);
        else written.set(offset + at, byte);
      }
    }
  }
  // `writtenAt` only raises the ctime, and so has a commit that has taken the newest bytes.
  const { buffer, bytes, sequence, storage, records, writtenAt, ...newest } = { ...layers.at(-1) } as Record<
    string,
    unknown
  >;
  return { written, appended, ...newest };
}

const holder = ({ file, directory, pid, ...rest }: Tenure): unknown => ({
  ...rest,
  ino: file.ino,
  directory,
  pid,
  owner: undefined,
});

const isRecorded = ({ saved }: LockOwner): boolean => saved.recorded !== undefined && saved.key !== '';

/** A call may have taken the error, and have no reply yet. Its cause is only logged. */
const HANDLE = {
  '#error': ({ saved }: OpenHandle, error?: { errno: number }) => error?.errno ?? saved.errno,
};

export const VFS_FIELDS: Rules = {
  Vfs: {
    volatile: {
      '#closing syncWaits': 'The successor of a worker that was told to end is told so again.',
      '#takeover': TASKS,
      load: COUNTS,
      bodies: CALLS,
    },
  },
  VfsCore: {
    volatile: {
      opening: CALLS,
      isTakingOver: TASKS,
      load: COUNTS,
      '#freeSpace changeCount': SPEED,
    },
  },
  InodeTable: {
    sameAs: { '#states': only((state: InodeState) => state.files.size > 0 || isDirty(state)) },
  },
  InodeState: {
    same: 'ino stale exclusiveLocks #blockSizeBytes',
    sameAs: {
      files: (_, files: Set<OpenHandle>) => new Map([...files].map((file) => [file.saved.handle, file])),
      slices: unflushed,
      writer: (state: InodeState) => isDirty(state) && state.writer,
      hasPages: (state: InodeState) => isDirty(state) && state.hasPages,
    },
    volatile: {
      tenures:
        'Each write records them. A truncation may have set others, and does so again if it is repeated.',
      isCopy: 'A successor makes a spare conflict copy, and loses nothing.',
      attr: 'A successor reads the attributes before the first call on the file.',
      'open #records #sequence':
        'A successor cuts the writes into other slices. `slices` compares their bytes.',
      doubt: 'Each commit in flight is in doubt for a successor. The metadata client compares them.',
      'handles lockLosses commitLock putSlots appending': CALLS,
      'flushing lastError failedAttempts ioErrorAttempts closedAttempts fullChunkAttempts retryAtMs':
        'A successor makes its own attempts to flush. The handles keep the errors that they must report.',
      '#written #writtenBefore #spared #writeEnd #sequentialBytes': SPEED,
    },
  },
  HandleTable: {
    same: '#files #directories',
    volatile: {
      directoriesByIno: 'It indexes `#directories`.',
      '#openedBy': 'A successor builds it from `call` of each handle.',
      '#next': UNIQUE,
    },
  },
  OpenFile: {
    same: 'append writable mappable',
    sameAs: HANDLE,
    volatile: { overQuota: 'It only prevents a second line in the log.', 'opener madeIn': COUNTS },
  },
  OpenDirectory: {
    same: 'ino',
    sameAs: HANDLE,
    volatile: { usedAttr: 'The next open of the directory moves its access time.' },
  },
  ReadNotes: 'The next read of an inode moves its access time, if an unsent one has not.',
  DirectoryStream: {
    same: '#ino',
    volatile: {
      '#source': PORT,
      '#lastNames #inheritedNames #startVersion #hasBegun':
        'ListingRecords has the positions of the last replies.',
      '#page #usesAttrs #parent #hasEnded': SPEED,
    },
  },
  ListingRecords: { same: '#replies', volatile: { firstCookie: UNIQUE } },
  PositionTable:
    'Cookies beyond the last replies of a handle end with the worker. takeover.md lists that limit.',
  DirectoryPositions: 'See PositionTable.',
  Losses: {
    sameAs: {
      '#byIno': (losses: object, byIno: Map<number, unknown>) =>
        [...new Set([...byIno.keys(), ...(fieldsOf(losses)['#saved'] as { inos: number[] }).inos])].sort(),
    },
    volatile: { '#reported': 'It is ahead of its record only while a syncfs(2) has no reply.' },
  },
  DurableMap: { same: '#kind #keyField #objects' },
  MappedFiles: {
    sameAs: {
      '#lingering': (_, files: Set<OpenHandle>) => [...files].map(({ saved }) => saved.handle).sort(),
    },
    volatile: { '#written': 'A successor builds it from `hasPages` of each inode.' },
  },
  WriteBack: { volatile: { '#tasks #prompted #timer #freeing #closed': TASKS, '#nextWrite': CALLS } },
  Flusher: { volatile: { counters: COUNTS } },
  BlockUploads: { volatile: { '#counters': COUNTS } },
  DirtyBudget: { same: '#limitBytes', volatile: { '#used #released #waiting': CALLS } },
  WriteMemory: 'It counts the memory of the slices, which a successor cuts differently.',
  Locks: {
    volatile: {
      '#locked': 'A successor knows the files that have an owner. It treats the others as never locked.',
      '#epoch': CALLS,
      '#closed': TASKS,
    },
  },
  ClosedLocks: {},
  LockOwners: {
    sameAs: {
      '#inodes': (_, inodes: Map<number, Map<string, LockOwner>>) =>
        new Map(
          [...inodes.values()]
            .flatMap((owners) => [...owners.values()].filter(isRecorded))
            .map((owner) => [`${owner.ino} ${owner.key}`, owner]),
        ),
    },
    volatile: { '#ids #buckets #count': 'They count the owners, and a successor adds each as a new one.' },
  },
  LockOwner: {
    same: 'id flock key #held',
    sameAs: { tenure: ({ tenure }: LockOwner) => tenure && holder(tenure) },
    volatile: {
      '#held.ticket callsInProgress': CALLS,
      flushedMs: 'A successor takes each owner for one that was just flushed.',
      'releasing uncertain': 'A successor releases all that the cluster has beyond `#held`.',
      '#state': 'InodeTable compares it. An owner can outlive the last handle.',
    },
  },
  OwnerNumbers: UNIQUE,
  LockWaiters: CALLS,
  LockLine: CALLS,
  LockLosses: { volatile: { '#freeing': 'Owners without a key record these releases.', '#flushing': TASKS } },
  Tenures: {
    sameAs: {
      // One without open descriptors and without unflushed data goes with this close or the next.
      '#lost': (tenures: Tenures, lost: Tenure[]) => {
        const { handles } = fieldsOf(tenures)['#c'] as { handles: HandleTable };
        const isInUse = (each: Tenure): boolean =>
          each.owner.handles.some((handle) => handles.openFile(handle)) ||
          tenures.writtenUnder((other) => other === each).length > 0;
        return lost.filter((each) => isLost(each) && isInUse(each)).map(holder);
      },
    },
    volatile: {
      '#saved.tenures': 'It is the record of `#lost`.',
      '#byDirectory #written #dirtyFiles': 'They index the tenures of the owners and inodes, and `#lost`.',
    },
  },
  KernelCache: 'A successor assumes that the kernel has every inode, with old pages. See takeover.md.',
  Compactor: 'A compaction changes no content. The next writes to the file start it again.',
  BlocksAhead: 'It holds blocks until the ring has them. A successor builds them from the recorded writes.',
  WholeContents: SPEED,
  Gatherer: CALLS,
  FileReadAhead: SPEED,
  ReadAhead: SPEED,
  WindowShare: SPEED,
  OperationStats: COUNTS,
  IntentLog: 'It is the way to the records. The objects that they restore are compared.',
  MemoryBlockService: PORT,
};
