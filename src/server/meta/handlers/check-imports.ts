import { FsError } from '../../../base/errno.ts';
import { IMPORT_INDEX_MAX } from '../../../core/namespace/mirror/import-inode.ts';
import type { Replica } from '../replica/replica.ts';

/** Throws FsError EOPNOTSUPP if an imported inode would get a version that cannot be read. */
export function checkImports(replica: Pick<Replica, 'appliedIndex'>): void {
  if (replica.appliedIndex() <= IMPORT_INDEX_MAX) return;
  throw new FsError(
    'EOPNOTSUPP',
    'this cluster was loaded from a dump too often to follow a source; start a new standby',
  );
}
