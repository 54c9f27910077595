import { existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { CannotRun } from './clean-up.ts';
import type { Suite, TestReport, Volume } from './suite.ts';

/**
 * The group `generic` of xfstests, for all file systems. It needs two volumes: one keeps its files,
 * the other is created again for each test.
 */

/** mount(8) uses this helper for the type fuse.ringfs. */
const HELPER = '/sbin/mount.fuse.ringfs';
const HELPER_SCRIPT = path.resolve(import.meta.dirname, '../../../../mount.ringfs');

/** xfstests compares the type that df(1) prints with the one that it has mounted. */
const KNOW_THE_TYPE = `sed -i "s|fuse.glusterfs/glusterfs/'|& -e 's/fuse.ringfs/fuse/'|" common/rc`;

const RESULT = /^(generic\/\d+)\s+(.*)$/;

const optionsOf = ({ options }: Volume): string => (options === '' ? '' : `-o${options}`);

function settings([test, scratch]: readonly [Volume, ...Volume[]]): string {
  return [
    `FSTYP=${test.type.split('.')[0]}`,
    `FUSE_SUBTYP=${test.type.slice('fuse'.length)}`,
    ...[`TEST_DEV=${test.source}`, `TEST_DIR=${test.directory}`],
    ...(scratch === undefined ? [] : [`SCRATCH_DEV=${scratch.source}`, `SCRATCH_MNT=${scratch.directory}`]),
    ...[`TEST_FS_MOUNT_OPTS="${optionsOf(test)}"`, `MOUNT_OPTIONS="${optionsOf(scratch ?? test)}"`],
    '',
  ].join('\n');
}

/**
 * xfstests mounts and unmounts its volumes itself, at directories of its own. The cluster has a
 * mount already, under the addresses of all servers. So this one is named by the first server.
 */
function separate(volume: Volume): Volume {
  if (volume.type === 'ext4') return volume;
  const directory = `${volume.directory}-xfstests`;
  mkdirSync(directory);
  const [source = ''] = volume.source.split(',');
  return { ...volume, source, directory, options: `${volume.options},nosharecache` };
}

/** Parses the result line that `check` prints for a test. */
export function reportOf(line: string): TestReport | undefined {
  const [, name, ending] = RESULT.exec(line) ?? [];
  if (name === undefined || ending === undefined) return undefined;
  const notRun = /\[(not run|expunged)\]/.test(ending) ? 1 : 0;
  const failed = /\[failed|output mismatch|inconsistent/.test(ending);
  return { name, notRun, passed: notRun || failed ? 0 : 1, failures: failed ? [ending] : [] };
}

export const xfstests: Suite = {
  repository: 'https://git.kernel.org/pub/scm/fs/xfs/xfstests-dev.git',
  packages:
    'gcc make autoconf automake libtool pkgconf xfslibs-dev uuid-dev libacl1-dev libattr1-dev libaio-dev libgdbm-dev libcap-dev xfsprogs acl attr bc gawk psmisc quota fio; and users fsgqa, fsgqa2 and 123456-fsgqa',
  build: `${KNOW_THE_TYPE} && make -j"$(nproc)"`,
  built: 'src/lstat64',
  volumes: 2,

  async run({ checkout, volumes, commands }, names, onReport) {
    const config = path.join(checkout, 'ringfs.config');
    const [test, ...others] = volumes;
    writeFileSync(config, settings([separate(test), ...others.map(separate)]));
    mkdirSync(path.join(checkout, 'results'), { recursive: true });
    const linked = volumes[0].type !== 'ext4' && !existsSync(HELPER);
    if (linked) symlinkSync(HELPER_SCRIPT, HELPER);
    const chosen = names.length === 0 ? '-g generic/quick' : names.join(' ');
    try {
      const { lines } = await commands.run(`./check ${chosen}`, {
        cwd: checkout,
        env: { HOST_OPTIONS: config },
        onLine: (line) => {
          const report = reportOf(line);
          if (report !== undefined) onReport(report);
        },
      });
      if (lines.every((line) => reportOf(line) === undefined)) {
        throw new CannotRun(`check ran no test:\n${lines.slice(-20).join('\n')}`);
      }
    } finally {
      if (linked) rmSync(HELPER);
    }
  },
};
