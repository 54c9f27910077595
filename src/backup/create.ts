import { assert } from '../base/assert.ts';
import { EMPTY_BYTES, fromHex } from '../base/bytes.ts';
import type { Ino } from '../base/ids.ts';
import { instantOfMs, msOfInstant } from '../base/instant.ts';
import { S_IFDIR } from '../base/posix.ts';
import { BackupManifest, type BackupSums } from '../gen/ringfs/v1/backup.ts';
import type { Milestone } from '../gen/ringfs/v1/descent.ts';
import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { SavedSettings } from '../gen/ringfs/v1/saved_settings.ts';
import type { SnapshotService } from '../ports/snapshots.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import type { VersionService } from '../ports/versions.ts';
import { baseOf, type NoBase, unchangedSince } from './base.ts';
import { BlockSender } from './block-sender.ts';
import { Catalog } from './catalog.ts';
import { INDEXES_NAMED_MAX } from './limits.ts';
import { Lock, type LockComponents } from './lock.ts';
import {
  type Backup,
  knows,
  MANIFESTS,
  type Origin,
  objectNames,
  orderAfter,
  readManifests,
  type Source,
} from './manifests.ts';
import { checkOwner, claim, type Marker } from './marker.ts';
import { putNamed } from './named-objects.ts';
import { addReceipts } from './receipts.ts';
import { Repository } from './repository.ts';
import type { Scratch } from './scratch/scratch.ts';
import { digestOfSettings, storeSettings } from './settings.ts';
import { TreeSaver, type TreeSaverComponents } from './tree-saver.ts';
import { digestOfBundles, indexesIfUnchanged } from './unchanged-place.ts';
import { isStillWhole } from './whole-base.ts';

export interface CreateComponents
  extends LockComponents,
    Pick<TreeSaverComponents, 'fetch' | 'blocks' | 'trims' | 'signal'> {
  readonly scratch: Scratch;
  readonly snapshots: SnapshotService;
  readonly versions: Pick<VersionService, 'holding' | 'unchanged' | 'setMilestone'>;
  readonly cluster: Marker & { readonly epoch: string };
  /** Of the metadata servers. */
  readonly addresses: string[];
  readonly key: ContentKey | undefined;
  /** For a standby: the Unix time of the moment of its source that it has. */
  readonly sourceTimeMs?: number | undefined;
  /** As in `checkOwner`. */
  readonly succeeds?: readonly string[] | undefined;
  /** Reads the settings of the cluster, if the backup is to have them. */
  readonly readSettings?: (() => Promise<SavedSettings | undefined>) | undefined;
  readonly onProgress: (done: BackupSums, sentBytes: number) => void;
}

export interface Created {
  readonly backup: Backup;
  /** Undefined: it has read only the directories with changes. */
  readonly noBase: NoBase | undefined;
  readonly sent: BlockSender['sent'];
  /** The first of `backup.omittedFiles`. */
  readonly omittedPaths: string[];
  /** Their pending changes may be missing. */
  readonly silentClients: readonly string[];
}

interface Directory {
  /** As snapshots number it. */
  readonly ino: Ino;
  readonly path: string;
  /** As in BackupManifest. */
  readonly subtree: string;
}

/** Sets a milestone, so it must follow the reading of the manifests. Throws FsError. */
export async function originOf(
  { cluster, addresses, versions, signal }: CreateComponents,
  { ino: root, ...paths }: Directory,
): Promise<Origin & Source> {
  return { ...cluster, ...paths, root, addresses, milestones: await versions.setMilestone(signal) };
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
  const { store, versions, signal } = c;
  const { epoch, ...marker } = c.cluster;
  await claim(store, marker, adopts);
  return await Lock.holding(c, 'create', async (lock) => {
    const { backups } = await readManifests(store);
    const origin = await originOf(c, directory);
    if (!adopts) checkOwner(backups, origin, c.succeeds);
    const last = backups.findLast((each) => knows(origin, each) && each.root === directory.ino);
    // Entries that are taken over would bring the packs of an untrimmed backup along.
    const usable = c.trims && last?.trimmed !== true ? undefined : last;
    const save = async (snapshot: Snapshot): Promise<Created> => {
      const settings = await c.readSettings?.();
      const settingsDigest = settings && digestOfSettings(settings);
      const run = { ...c, lock, settings, suspects: new Set<string>() };
      const same = usable?.settingsDigest === settingsDigest ? usable : undefined;
      const { content, indexes, ...outcome } =
        (same && (await sameContent(run, same, snapshot))) ??
        (await storeContent(run, directory, snapshot, { last, usable }));
      const time = c.sourceTimeMs === undefined ? snapshot.time! : instantOfMs(c.sourceTimeMs);
      const manifest: BackupManifest = {
        ...content,
        time,
        orderMs: orderAfter(backups, directory.path, msOfInstant(time)),
        path: directory.path,
        root: directory.ino,
        subtree: directory.subtree,
        trimmed: c.trims || undefined,
        settingsDigest,
        identity: marker.identity,
        epoch,
        addresses: c.addresses,
        // An image from before the snapshot must lack the milestone of this backup.
        milestones: relevant(await versions.setMilestone(signal), backups),
        // A backup that lacks files is no base, so the next one tries them again.
        baseMoment: content.omittedFiles === 0 ? snapshot.moment : 0,
        indexes: indexes.length > INDEXES_NAMED_MAX ? [] : [...indexes],
      };
      await new Catalog(store).update(objectNames(backups, indexes));
      await lock.confirm();
      const id = await putNamed(store, MANIFESTS, BackupManifest.encode(manifest).finish());
      await addReceipts(store, [...backups, { id }]);
      // A prune that begins after this sees the manifest.
      await lock.confirm();
      return { ...outcome, backup: { ...manifest, id }, silentClients: snapshot.silentClients };
    };
    return await versions.holding(directory, save, signal);
  });
}

interface Run extends CreateComponents {
  readonly lock: Lock;
  readonly settings: SavedSettings | undefined;
  /** Bundles that have failed a probe before the index was loaded. */
  readonly suspects: Set<string>;
}

interface Stored extends Pick<Created, 'noBase' | 'sent' | 'omittedPaths'> {
  readonly content: Omit<Saved, 'omittedPaths'> & Pick<BackupManifest, 'bundlesDigest'>;
  /** They have a good location for each block. */
  readonly indexes: readonly string[];
}

/** The content of the last backup. Undefined if the directory or the place may have changed. */
async function sameContent(c: Run, last: Backup, snapshot: Snapshot): Promise<Stored | undefined> {
  const { root, page, sums, bundlesDigest } = last;
  if (bundlesDigest === undefined || !(await unchangedSince(c, last, snapshot, [root]))?.has(root)) {
    return undefined;
  }
  const indexes = await indexesIfUnchanged(c, last);
  const content = { page, sums, bundlesDigest, omittedFiles: 0, unreadableFiles: 0 };
  return indexes && { content, indexes, noBase: undefined, sent: { blocks: 0, bytes: 0 }, omittedPaths: [] };
}

/** Stores the blocks that the place lacks, and their indexes. */
async function storeContent(
  c: Run,
  directory: Directory,
  snapshot: Snapshot,
  { last, usable }: Readonly<Record<'last' | 'usable', Backup | undefined>>,
): Promise<Stored> {
  const repository = await Repository.open(c, c.cluster, c.key);
  const { index } = repository;
  const whole = (await isStillWhole(repository, usable, c)) ? usable : undefined;
  const { base, noBase } = whole
    ? await baseOf({ ...c, repository }, whole, snapshot)
    : { base: undefined, noBase: whyNotWhole(last, usable) };
  const sender = new BlockSender({ ...c, repository });
  const onProgress = (done: BackupSums): void => c.onProgress(done, sender.sent.bytes);
  const { omittedPaths, ...saved } = await saveTree(
    { ...c, repository, sender, tree: c.snapshots.open(snapshot), base, onProgress },
    directory,
  ).catch(async (error: unknown) => {
    await sender.writeIndex().catch(() => undefined);
    throw error;
  });
  await index.noteDamage();
  const content = { ...saved, bundlesDigest: await digestOfBundles(index.listings, sender.stored) };
  return { content, indexes: [...index.names], noBase, sent: sender.sent, omittedPaths };
}

function whyNotWhole(last: Backup | undefined, usable: Backup | undefined): NoBase {
  if (last === undefined) return 'first';
  return usable === undefined ? 'untrimmed' : 'damaged';
}

/** The last milestone, and those that prove the descent from these backups. */
function relevant(descent: readonly Milestone[], backups: readonly Backup[]): Milestone[] {
  const timelines = new Set(backups.map(({ milestones }) => milestones.at(-1)?.timeline));
  return descent.filter((each) => each === descent.at(-1) || timelines.has(each.timeline));
}

type Saved = Pick<BackupManifest, 'page' | 'sums' | 'omittedFiles' | 'unreadableFiles'> &
  Pick<Created, 'omittedPaths'>;

/**
 * A page is written before the blocks of its files are fetched. So after a walk that finds lost
 * blocks, a second one writes the pages without these files. It fetches no block again.
 */
async function saveTree(
  c: TreeSaverComponents & Pick<Run, 'settings'>,
  directory: Directory,
): Promise<Saved> {
  const { tree, base, sender, signal } = c;
  const before = base && {
    entry: base.root,
    isUnchanged: (await base.unchanged([directory.ino])).has(directory.ino),
  };
  const lostBefore = sender.lost.size;
  const saver = new TreeSaver(c);
  const root = await saver.save(
    { name: EMPTY_BYTES, ino: directory.ino, type: S_IFDIR, attr: await tree.getattr(directory.ino, signal) },
    Buffer.from(directory.path.replace(/\/$/, '')),
    before,
  );
  assert(root !== undefined, 'the top is never omitted');
  const { omitted, unreadable } = saver;
  const top = { ...root, omitted: omitted.count === 0 ? undefined : omitted };
  const entries = c.settings === undefined ? [top] : [top, await storeSettings(sender, top, c.settings)];
  const page = fromHex(await sender.page({ entries, extents: [], xattrs: [] }));
  await sender.finish();
  if (sender.lost.size > lostBefore) return await saveTree(c, directory);
  return {
    page,
    sums: root.sums,
    omittedFiles: omitted.count,
    omittedPaths: omitted.paths,
    unreadableFiles: unreadable,
  };
}
