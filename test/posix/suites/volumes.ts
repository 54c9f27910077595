import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { ownKeyFile } from '../../../src/io/os/own-clusters.ts';
import { modeOption } from '../../support/processes/mount-mode.ts';
import { TestCluster } from '../../support/processes/test-cluster.ts';
import { CannotRun, type CleanUp, temporaryDirectory } from './clean-up.ts';
import type { Volume } from './suite.ts';

const EXT4_IMAGE_BYTES = 8 * 2 ** 30;

/**
 * Starts a cluster and removes it at the end. Setuid programs and devices work, as on a local disk.
 */
export async function clusterVolume(cleanUp: CleanUp): Promise<Volume> {
  const options = `allow_suid,allow_dev,fuseblk=off,${modeOption()}`;
  const starting = TestCluster.start('-o', options);
  cleanUp.add(() =>
    starting.then(
      (cluster) => cluster.remove(),
      () => undefined, // A cluster that does not start removes itself. The await below throws.
    ),
  );
  const cluster = await starting;
  // Tests change to other users, which must reach the volume.
  chmodSync(path.dirname(cluster.mount), 0o755);
  console.log(cluster.readyLine);
  return {
    type: 'fuse.ringfs',
    source: cluster.addresses.join(','),
    // The environment names only the key of the cluster that started last.
    options: `${options},key=${ownKeyFile(cluster.data)}`,
    directory: cluster.mount,
  };
}

/** Creates an ext4 file system in a file below `parent`, for comparison. */
export function ext4Volume(parent: string, cleanUp: CleanUp): Volume {
  const made = temporaryDirectory(parent, cleanUp);
  const image = path.join(made, 'image');
  const directory = path.join(made, 'mnt');
  writeFileSync(image, '');
  truncateSync(image, EXT4_IMAGE_BYTES);
  mkdirSync(directory);
  try {
    execFileSync('mkfs.ext4', ['-q', image]);
    const source = execFileSync('losetup', ['--find', '--show', image], { encoding: 'utf8' }).trim();
    cleanUp.add(() => void execFileSync('losetup', ['--detach', source]));
    execFileSync('mount', [source, directory]);
    cleanUp.add(() => void execFileSync('umount', [directory]));
    return { type: 'ext4', source, options: '', directory };
  } catch (error) {
    throw new CannotRun(`cannot create an ext4 file system: ${(error as Error).message}`);
  }
}

/** Creates `count` volumes, at least one. */
export async function makeVolumes(
  count: number,
  ext4: boolean,
  cleanUp: CleanUp,
): Promise<[Volume, ...Volume[]]> {
  const make = async (): Promise<Volume> =>
    ext4 ? ext4Volume(tmpdir(), cleanUp) : await clusterVolume(cleanUp);
  const volumes: [Volume, ...Volume[]] = [await make()];
  while (volumes.length < count) volumes.push(await make());
  return volumes;
}
