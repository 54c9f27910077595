import { FsError } from '../../src/base/errno.ts';
import { instantOfMs } from '../../src/base/instant.ts';
import type { PastService } from '../../src/ports/snapshots.ts';

export const needsKey = (): never => {
  throw new FsError('EOPNOTSUPP', 'this needs a key');
};

type Offered = 'lookup' | 'getattr' | 'readdir' | 'listxattr' | 'getxattr';

/** The rest of the port, for a tree that is read through a mount. OwnRights replaces it. */
export class NamesOnly implements Omit<PastService, Offered> {
  readonly cachedChunks = needsKey;
  readonly getChunks = needsKey;
  readonly firstChunks = needsKey;
  readonly nextChunk = needsKey;
  readonly references = needsKey;
  readonly getxattrs = needsKey;
  readonly statfs = needsKey;
  readonly stale = needsKey;
  readonly commit = needsKey;
  readonly durable = needsKey;
  readonly answersAhead = needsKey;
  readonly packInto = needsKey;
  readonly packs = needsKey;
  readonly mayKeepNames = needsKey;
  readonly onLoss = needsKey;
  readonly onRecovery = needsKey;
  readonly getLock = needsKey;
  readonly lockWaits = needsKey;
  readonly onLocks = needsKey;
  readonly seenIndex = needsKey;
  readonly onChange = needsKey;
  readonly watches = needsKey;
  readonly setOpenInodesProbe = needsKey;
  readonly guardOf = needsKey;
  readonly dropCache = needsKey;
  readonly close = needsKey;
  readonly now = () => instantOfMs(Date.now());
}
