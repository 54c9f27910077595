import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { rightsOfTree } from '../../client/files/person/tree-rights.ts';
import { R_OK, W_OK, X_OK } from '../../core/access/permission.ts';
import { hasLimits } from '../../core/namespace/usage/quotas.ts';
import { QuotaKind, type QuotaStatus } from '../../gen/ringfs/v1/usage.ts';
import type { GatewayContext } from './context.ts';

/**
 * What a login may learn of the quotas over a directory. The quota of a directory that she may not
 * list and search is hidden. Its room tells its usage too, so she learns that only where she may
 * write.
 */
export interface QuotaSight {
  /** The directories with limits that she may see, the nearest first. */
  readonly seen: readonly QuotaStatus[];
  /** The directory whose free room she is told. */
  readonly roomAt: Ino;
  /** Set if df(1) could tell the usage of a hidden quota. She is told this in its place. */
  readonly usedBytes: number | undefined;
}

const idOf = ({ quota }: QuotaStatus): Ino => quota!.id as Ino;
const isLimited = ({ quota }: QuotaStatus): boolean => hasLimits(quota!);

/** `directory` must be within her reach. Throws FsError. */
export async function sightOfQuotas(
  { tree, overview }: GatewayContext,
  directory: Ino,
  signal: AbortSignal,
): Promise<QuotaSight> {
  // A cluster has no quotas before it has counted its files. A squashed key is refused a closed
  // directory.
  const over = async (id: Ino | undefined): Promise<readonly QuotaStatus[]> =>
    (id &&
      (await overview
        ?.quotasOver({ kind: QuotaKind.DIRECTORY, id }, signal)
        .catch(unless('EOPNOTSUPP', 'EBUSY', 'EACCES')))) ||
    [];
  const rights = rightsOfTree(tree, signal);
  const may = async (ino: Ino, wanted: number): Promise<boolean> =>
    rights === undefined || (await rights.permits(await tree.meta.getattr(ino, signal), wanted));
  const [all, [ofRoot, ...aboveRoot]] = await Promise.all([over(directory), over(tree.root)]);
  const outside = new Set(aboveRoot.map(idOf));
  const seen: QuotaStatus[] = [];
  let highestHidden: Ino | undefined;
  for (const status of all.filter((each) => isLimited(each) && !outside.has(idOf(each)))) {
    if (await may(idOf(status), R_OK | X_OK)) seen.push(status);
    else highestHidden = idOf(status);
  }
  if (highestHidden === undefined && outside.size === 0) {
    return { seen, roomAt: directory, usedBytes: undefined };
  }
  const ofOwn = ofRoot !== undefined && (await may(idOf(ofRoot), R_OK | X_OK)) ? ofRoot : undefined;
  const { usedBytes = 0 } = seen.find(({ quota }) => quota?.bytes !== undefined) ?? ofOwn ?? {};
  if (highestHidden === undefined || (await may(directory, W_OK | X_OK))) {
    return { seen, roomAt: directory, usedBytes };
  }
  const { ino, parent } = await tree.meta.getattr(highestHidden, signal);
  return { seen, roomAt: (parent || ino) as Ino, usedBytes };
}
