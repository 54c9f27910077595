/** Two paths to one file are known as one file, or the second mount is refused. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { removeFolder } from '../support/processes/remove-folder.ts';
import { RINGFS_SCRIPT, ringfs, sh, TestCluster } from '../support/processes/test-cluster.ts';

describe('mounts of different directories on one machine', () => {
  let cluster: TestCluster;
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-overlap-'));
  const at = (name: string): string => path.join(root, name);
  before(async () => {
    cluster = await TestCluster.startSingle();
    for (const name of ['a', 'b', 'c']) mkdirSync(at(name));
    sh(
      `cd ${cluster.mount} && mkdir -p team/red home && echo thesis >team/red/f && ln team/red/f home/link && sync .`,
    );
  });
  after(async () => {
    await cluster.remove();
    removeFolder(root);
  });

  /** Runs a script in a namespace without the mount of `up`. `m SOURCE DIR OPTIONS` mounts. */
  const alone = (script: string): string => {
    const functions = `r() { ${RINGFS_SCRIPT} "$@"; }; S=${cluster.addresses.join()}; umount ${cluster.mount}
      m() { r mount "$S:$1" $2 -o log=$PWD/log,\${3:-rw} >/dev/null; }
      refused() { if m "$@" 2>said; then exit 1; fi; sed -nE "s|$PWD/||g; s/.* mounted on (.*), or read .*/\\1/p" said; }
      same() { test $(stat -c %d $1) = $(stat -c %d $2); }
      trap 'for each in a b c; do umount -i -c -l $PWD/$each 2>/dev/null || true; done' EXIT`;
    const { status, stdout, stderr } = spawnSync(
      'unshare',
      ['-m', 'sh', '-euxc', `${functions}\n${script}`],
      {
        cwd: root,
        encoding: 'utf8',
      },
    );
    assert.equal(status, 0, stderr);
    return stdout;
  };

  it('are one file system in any order of their directories, which ends with the last of them', () => {
    const script = `m /team/red a; m /home b ro; same a b; ls a b; findmnt -no FSROOT $PWD/a
      r mount --replace a >/dev/null; r mount localhost:\${S##*:} c -o log=$PWD/log >/dev/null; same a c
      m / c; if mv a/f c/team/red/ || cp b/link a/f; then exit 1; fi
      umount a c; m /team a; same a b; cat a/red/f
      umount a; r umount b >/dev/null; grep -cE " $PWD/|ringfs-stage" /proc/self/mountinfo || true`;
    assert.equal(alone(script), 'a:\nf\n\nb:\nlink\n/team/red\nthesis\n0\n');
  });

  it('are refused if they cannot share and would show the same files', () => {
    const key = ringfs(
      'client',
      'add',
      'red',
      '--root',
      '--path',
      '/team/red',
      '--data',
      cluster.data,
    ).stdout;
    writeFileSync(at('red.key'), key, { mode: 0o600 });
    const script = `m /team a; m /home b soft; ! same a b || exit 1
      refused / c; refused /team/red c root_squash; refused / c key=red.key; refused /team c driver=fuse-native
      umount a; m / a key=red.key; m / c key=red.key; same a c; umount c; refused /team c
      umount a; m /team a driver=fuse-native; refused /team/red c`;
    assert.deepEqual(alone(script).split('\n'), [
      'b with soft; use the same options',
      'a with no_root_squash; use the same options',
      'a with another key; use the same key',
      'a already, and the driver fuse-native cannot share them; use that mount',
      'a with another key; use the same key',
      'a with the driver fuse-native; use that mount',
      '',
    ]);
  });

  it('of a squashed root share too, except below a closed directory', () => {
    const script = `m /team/red a root_squash; m /team b root_squash; same a b; umount a b
      r chmod 700 /team --servers $S; m /team/red a root_squash; cat a/f; refused / b root_squash`;
    assert.match(alone(script), /^thesis\na already, .*; mount the upper directory first\n$/);
  });
});
