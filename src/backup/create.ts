import { EMPTY_BYTES, fromHex } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import { momentName } from '../core/namespace/history/moments.ts';
import { BackupManifest, type BackupSums } from '../gen/ringfs/v1/backup.ts';
import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { SnapshotService } from '../ports/snapshots.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import type { VersionService } from '../ports/versions.ts';
import { BlockSender } from './block-sender.ts';
import { Lock, type LockComponents } from './lock.ts';
import { type Backup, MANIFESTS, readManifests } from './manifests.ts';
import { claim, type Marker } from './marker.ts';
import { putNamed } from './named-objects.ts';
import { Repository } from './repository.ts';
import { type Base, TreeSaver, type TreeSaverComponents } from './tree-saver.ts';

export interface CreateComponents extends LockComponents, Pick<TreeSaverComponents, 'fetch' | 'signal'> {
  readonly snapshots: SnapshotService;
  readonly versions: VersionService;
  readonly cluster: Marker & { readonly epoch: string };
  readonly key: ContentKey | undefined;
  readonly onProgress: (done: BackupSums, sentBytes: number) => void;
}

export interface Created {
  readonly backup: Backup;
  readonly sent: BlockSender['sent'];
  /** Their pending changes may be missing. */
  readonly silentClients: readonly string[];
}

interface Directory {
  /** As snapshots number it. */
  readonly ino: Ino;
  readonly path: string;
}

/** Undefined if history does not have the moment. */
function unlessGone<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: unknown) => {
    if (error instanceof FsError && ['ENOENT', 'ESTALE', 'EOPNOTSUPP', 'EACCES'].includes(error.code)) {
      return undefined;
    }
    throw error;
  });
}

/**
 * Saves one moment of a directory. The manifest is written last, so a failed run leaves no backup.
 * Throws BackupError, ObjectStoreError and FsError.
 */
export async function createBackup(
  c: CreateComponents,
  directory: Directory,
  adopts: boolean,
): Promise<Created> {
  const { store, snapshots, versions, signal } = c;
  const { epoch, ...marker } = c.cluster;
  await claim(store, marker, adopts);
  return await Lock.holding(c, 'create', async (lock) => {
    const { backups } = await readManifests(store);
    const repository = await Repository.open(store, marker, c.key);
    const last = backups.findLast(
      (each) => each.identity === marker.identity && each.epoch === epoch && each.root === directory.ino,
    );
    const sender = new BlockSender({ ...c, repository, lock });
    const baseMoment = (await unlessGone(snapshots.find('-0s', signal)))?.moment ?? 0;
    const save = async (snapshot: Snapshot): Promise<Created> => {
      const tree = snapshots.open(snapshot);
      const base =
        last !== undefined && repository.index.isAsGoodAs(last.indexes)
          ? await unlessGone(baseOf(c, last, snapshot))
          : undefined;
      const onProgress = (done: BackupSums): void => c.onProgress(done, sender.sent.bytes);
      const root = await new TreeSaver({ ...c, repository, sender, tree, base, onProgress }).save(
        { name: EMPTY_BYTES, attr: await tree.getattr(directory.ino, signal) },
        Buffer.from(directory.path.replace(/\/$/, '')),
        base && (await repository.rootOf(last!)),
      );
      const page = fromHex(await sender.page({ entries: [root], extents: [], xattrs: [] }));
      await sender.finish();
      const manifest: BackupManifest = {
        time: snapshot.time,
        path: directory.path,
        root: directory.ino,
        identity: marker.identity,
        epoch,
        baseMoment,
        page,
        sums: root.sums,
        indexes: [...repository.index.names],
      };
      lock.check();
      const id = await putNamed(store, MANIFESTS, BackupManifest.encode(manifest).finish());
      lock.check();
      return { backup: { ...manifest, id }, sent: sender.sent, silentClients: snapshot.silentClients };
    };
    return await versions.holding(directory, save, signal).catch(async (error: unknown) => {
      await sender.writeIndex().catch(() => undefined);
      throw error;
    });
  });
}

async function baseOf(
  { snapshots, versions, signal }: CreateComponents,
  { baseMoment, root }: Backup,
  now: Snapshot,
): Promise<Base | undefined> {
  const moment = baseMoment === 0 ? undefined : await snapshots.find(momentName(baseMoment), signal);
  if (moment === undefined || moment.moment > baseMoment) return undefined;
  const tree = snapshots.open(moment);
  // The journal tells only of directories that the moment has.
  await tree.getattr(root as Ino, signal);
  const changed = await versions.changed(moment.moment, now.moment, signal);
  return changed && { tree, changed };
}
