/**
 * A mount that must end without its servers keeps its pending changes on the local disk. The next
 * mount of the cluster replays them. See docs/internals/replay.md.
 */
import { isDeepStrictEqual } from 'node:util';
import { keptBlocks } from '../../content/block-upload.ts';
import { relationOf } from '../../core/namespace/identity.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { Unsent } from '../../gen/ringfs/v1/unsent.ts';
import { LockHeld, lockFile } from '../../io/folder/lock-file.ts';
import {
  findUnsent,
  listUnsent,
  markUnsent,
  readUnsent,
  removeUnsent,
  type UnsentFile,
  unsentFolder,
  unsentLock,
  writeUnsent,
} from '../../io/os/unsent-folder.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { BlockService } from '../../ports/block-service.ts';
import type { Logger } from '../../ports/logger.ts';

type Client = Pick<TreeClient, 'meta' | 'clusterId' | 'rights'>;
type Courier = Client & { readonly blocks: BlockService; close(): Promise<void> };

/**
 * Writes the pending changes to `folder`, and ends the connection. Returns the file. Undefined:
 * none are pending, or a replay is under way. If it throws, the client goes on as before.
 */
export function keepUnsent(
  { meta, clusterId, rights }: Client,
  client: string,
  folder: string,
): string | undefined {
  const changes = meta.unsent();
  if (changes === undefined) return undefined;
  const file = writeUnsent(
    folder,
    { ...changes, clusterId, cluster: meta.stamp, rights, client },
    new Date(),
  );
  meta.abandon();
  return file;
}

/** The local disk, as the last place for closed files. */
export interface LocalKeeping {
  isPossible(): boolean;
  /** Returns the file that has them from now on. Undefined: nothing was kept. */
  keep(): string | undefined;
}

export function localKeeping(client: Client, name: string, logger: Logger): LocalKeeping {
  return {
    isPossible: () => client.meta.hasUnsent,
    keep: () => {
      try {
        const file = keepUnsent(client, name, unsentFolder());
        if (file !== undefined) {
          logger.warn({ file }, 'closed files are kept on the local disk, for the next mount');
        }
        return file;
      } catch (error) {
        logger.error({ err: error }, 'closed files cannot be kept on the local disk');
        return undefined;
      }
    },
  };
}

export interface DeliveryComponents {
  /** The mount that starts. */
  readonly mount: Client;
  /** Makes a client that works ahead. The mount's own would keep the old inode numbers. */
  readonly connect: () => Promise<Courier>;
  readonly logger: Logger;
  readonly signal?: AbortSignal | undefined;
}

/** Replays the files of `folder` that are for this mount. Never rejects: the files then stay. */
export async function deliverUnsent(components: DeliveryComponents, folder: string): Promise<void> {
  try {
    for (const listed of listUnsent(folder)) {
      const unsent = readIfFor(components, findUnsent(listed));
      if (unsent === undefined) continue;
      const unlock = lockFile(unsentLock(listed));
      try {
        const file = findUnsent(listed);
        if (file !== undefined) await deliver(components, file, unsent);
      } finally {
        unlock();
      }
    }
  } catch (error) {
    const message =
      error instanceof LockHeld
        ? 'another mount is storing the changes that an earlier mount has left'
        : 'changes that an earlier mount has left are not stored; the next mount tries again';
    components.logger.warn({ err: error, folder }, message);
  }
}

function readIfFor({ mount, logger }: DeliveryComponents, file: UnsentFile | undefined): Unsent | undefined {
  if (file === undefined) return undefined;
  try {
    const unsent = readUnsent(file);
    if (isFor(mount, unsent)) return unsent;
    logger.warn(
      { file: file.path, client: unsent.client },
      'changes that an earlier mount has left wait for a mount of their cluster with the same rights',
    );
  } catch (error) {
    logger.error({ err: error }, 'changes that an earlier mount has left cannot be read');
  }
  return undefined;
}

/** Whether the mount has the same cluster, and may do what the earlier one has done. */
function isFor(mount: Client, unsent: Unsent): boolean {
  const scopeOf = (rights: ClientRights | undefined): unknown => [
    rights?.readOnly ?? false,
    rights?.subtree?.ino,
    rights?.squash?.uid,
    rights?.squash?.gid,
    rights?.rootSquash ?? false,
  ];
  if (!isDeepStrictEqual(scopeOf(unsent.rights), scopeOf(mount.rights))) return false;
  return unsent.clusterId === mount.clusterId && ['same', 'recovered'].includes(relation(unsent, mount));
}

/** Without a stamp, nothing proves that inode numbers still mean the same files. */
function relation({ cluster }: Unsent, { meta }: Client): ReturnType<typeof relationOf> {
  return cluster === undefined ? 'recovered' : relationOf(cluster, meta.stamp);
}

async function deliver(
  { connect, logger, signal }: DeliveryComponents,
  found: UnsentFile,
  unsent: Unsent,
): Promise<void> {
  logger.warn(
    { file: found.path, client: unsent.client },
    'storing the changes that an earlier mount has left',
  );
  const courier = await connect();
  try {
    const file = markUnsent(found, 'begun');
    const { losses } = await courier.meta.adopt(
      unsent,
      {
        isOldEpoch: relation(unsent, courier) !== 'same',
        wasBegun: found.state === 'begun',
        keep: (contents) => keptBlocks(courier, 0, () => contents),
      },
      signal,
    );
    if (losses.size === 0) return removeUnsent(file);
    const [err] = losses.values();
    logger.error(
      { err, changes: losses.size, file: markUnsent(file, 'failed').path },
      'some changes that an earlier mount has left could not be stored',
    );
  } finally {
    await courier.close();
  }
}
