/** The options that the kernel, the session or other mount points rely on until the unmount. */
import path from 'node:path';
import { splitSource } from '../../../mount/source.ts';
import { MECHANISMS } from '../../client/meta/mechanisms.ts';
import { type MountSettings, optionsOf } from './mount-settings.ts';

/** These are the same for all mount points of a file system. */
function ofFileSystem(settings: MountSettings): Record<string, unknown> {
  const options = optionsOf(settings);
  const { squash } = options;
  return {
    driver: options.driver === 'fuse-native',
    allow_other: options.allowOther,
    locks: options.locks,
    durable: options.durable,
    sharecache: options.shareCache,
    at: options.at,
    root_squash: squash?.users === 'root',
    all_squash: squash?.users === 'all',
    anonuid: options.anonUid,
    anongid: options.anonGid,
    ...Object.fromEntries(MECHANISMS.map((name) => [name, options[name] === 'off'])),
  };
}

function ofFirstMount(settings: MountSettings): Record<string, unknown> {
  const options = optionsOf(settings);
  return {
    ...ofFileSystem(settings),
    fuseblk: options.fuseblk,
    snapdir: options.snapshotDirectory,
    intentlog: options.intentLog,
    ro: options.readOnly,
    suid: options.noSuid,
    dev: options.noDev,
    exec: options.noExec,
    'the directory of the source': path.resolve(splitSource(settings.source).directory),
  };
}

/** The names of those that differ. `isShared`: `wanted` is of a further mount point. */
export function changedFixedOptions(old: MountSettings, wanted: MountSettings, isShared = false): string[] {
  const fixedOf = isShared ? ofFileSystem : ofFirstMount;
  const [before, after] = [fixedOf(old), fixedOf(wanted)];
  return Object.keys(before).filter((name) => before[name] !== after[name]);
}
