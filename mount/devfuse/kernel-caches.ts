import { DurableMap } from '../../src/client/state/durable.ts';
import type { IntentLog } from '../../src/client/state/intent-log.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { FileSystem } from '../../src/ports/file-system.ts';
import { type ThreadProgress, threadProgress } from '../thread-progress.ts';
import { AppendedPages } from './appended-pages.ts';
import { GrownFiles } from './attributes/grown-files.ts';
import { KernelAttributes } from './attributes/kernel-attributes.ts';
import { ToldSizes } from './attributes/told-sizes.ts';
import { ReplyUpdates } from './attributes/updates.ts';
import type { Channel } from './channel.ts';
import { FailedLookups } from './failed-lookups.ts';
import { InvalidationQueue } from './invalidation-queue.ts';
import { KernelInodes } from './kernel-inodes.ts';
import { KernelNames } from './kernel-names.ts';
import { MovedDirectories } from './moved-directories.ts';
import { ProvisionalAttributes } from './provisional-attributes.ts';
import { RefusedOpens } from './renames/refused-opens.ts';
import { RenameRaces } from './renames/rename-races.ts';
import type { InheritedInodes } from './takeover/inherited-inodes.ts';

/** What the mount knows about the caches of the kernel, and the notices that keep them right. */
export interface KernelCaches {
  readonly attributes: KernelAttributes;
  readonly updates: ReplyUpdates;
  readonly sizes: ToldSizes;
  readonly provisional: ProvisionalAttributes;
  readonly grown: GrownFiles;
  readonly names: KernelNames;
  readonly moved: MovedDirectories;
  readonly races: RenameRaces;
  readonly refusedOpens: RefusedOpens;
  readonly lookups: FailedLookups;
  readonly pages: AppendedPages;
  readonly inodes: KernelInodes;
  readonly notices: InvalidationQueue;
  /** Open files that bypass the page cache. */
  readonly directHandles: DurableMap<'DIRECT_HANDLE'>;
  readonly inherited: InheritedInodes | undefined;
}

interface KernelCachesComponents {
  readonly channel: Pick<Channel, 'notify' | 'reply' | 'ended'>;
  readonly fileSystem: FileSystem;
  readonly timers: Timers;
  readonly progress?: ThreadProgress;
  readonly intents?: IntentLog | undefined;
  readonly inherited?: InheritedInodes | undefined;
}

/** Makes the caches, and lets them follow the changes of other mounts. */
export function kernelCaches(components: KernelCachesComponents): KernelCaches {
  const { channel, fileSystem, timers, intents, inherited, progress = threadProgress } = components;
  const notices = new InvalidationQueue({
    channel,
    timers,
    onDropping: (ino) => attributes.shortPages.dropping(ino),
  });
  const attributes: KernelAttributes = new KernelAttributes({ timers, notices }, inherited);
  const sizes = new ToldSizes({ timers, progress });
  const names = new KernelNames(timers, progress);
  const onForgotten = (ino: number): void => attributes.forgotten(ino);
  const inodes = new KernelInodes({ channel, timers, notices, inherited, onForgotten });
  const recalled = (ino: number, dropsPages: boolean): void => {
    attributes.recalled(ino, dropsPages);
    names.recalled(ino);
  };
  fileSystem.useKernel?.(inodes);
  fileSystem.onInvalidate(
    (list, reset) => {
      if (reset !== undefined) attributes.reset();
      for (const { ino, data } of list) recalled(ino, data);
      if (reset === undefined) return;
      names.recalledAll(reset.isUnchanged);
      notices.sweep(inherited?.before(reset.inos) ?? reset.inos, (ino) => attributes.sweep(ino));
    },
    () => attributes.beforeLock().then(() => notices.idle()),
  );
  return {
    attributes,
    updates: new ReplyUpdates({ timers, progress }),
    sizes,
    provisional: new ProvisionalAttributes((ino) => attributes.expire(ino)),
    grown: new GrownFiles({ attributes, channel, fileSystem, names, notices, sizes }),
    names,
    moved: new MovedDirectories((ino) => recalled(ino, false), intents),
    races: new RenameRaces(timers),
    refusedOpens: new RefusedOpens(timers, intents),
    lookups: new FailedLookups(),
    pages: new AppendedPages({ channel, timers }),
    inodes,
    notices,
    directHandles: new DurableMap(intents, 'DIRECT_HANDLE', 'handle'),
    inherited,
  };
}

/** `kernelMinor` is the version of FUSE that the kernel has offered. */
export function startKernelCaches(caches: KernelCaches, kernelMinor: number): void {
  const { attributes, grown, inodes, lookups, names } = caches;
  inodes.start(kernelMinor);
  lookups.start(kernelMinor);
  // A write can overtake a GETATTR at any time.
  names.start((ino) => attributes.expire(ino) && !grown.hasWriter(ino));
}
