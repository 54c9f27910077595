import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type CommandOutput, execute, NOBODY } from '../../posix/posix-case.ts';
import { removeFolder } from './remove-folder.ts';

const REPO = path.resolve(import.meta.dirname, '../../../..');

/**
 * Runs in the new namespace, where no change of a mount reaches the machine. The copies of FUSE
 * mounts go, because they would keep the file systems of other tests alive. The clone and Node.js
 * may lie in a folder that only root can enter.
 */
const SET_UP = `
findmnt -rn -o FSTYPE,TARGET | awk '/^fuse/ { print $2 }' | xargs -r umount -i -c -l 2>/dev/null || true
mkdir .system; mount -t tmpfs -o mode=755 none .system; cd .system
mknod -m 666 fuse c 10 229; mount --bind fuse /dev/fuse
mount -t fusectl none /sys/fs/fuse/connections
: >fuse.conf; mount --bind fuse.conf /etc/fuse.conf
mkdir bin clone; : >bin/node; mount --bind "$1" bin/node; mount --bind "$2" clone
ln -s ../clone/ringfs bin/ringfs
echo ready; exec cat
`;

/**
 * A mount namespace in which the user nobody can mount, as on a desktop: all users may open its own
 * /dev/fuse. Its /etc/fuse.conf is empty. Scripts start in `home`, and find `ringfs` and `node`.
 * $CLONE is this clone. Needs root.
 */
export class UserMachine {
  readonly home: string;
  readonly #holder: ChildProcess;

  private constructor(home: string, holder: ChildProcess) {
    this.home = home;
    this.#holder = holder;
  }

  static async start(): Promise<UserMachine> {
    const home = mkdtempSync(path.join(tmpdir(), 'ringfs-user-'));
    chownSync(home, NOBODY.uid, NOBODY.gid);
    const args = ['--mount', '--propagation=private', 'sh', '-euc', SET_UP, 'sh', process.execPath, REPO];
    const holder = spawn('unshare', args, { cwd: home, stdio: ['pipe', 'pipe', 'inherit'] });
    const [first] = (await Promise.race([once(holder.stdout, 'data'), once(holder, 'close')])) as unknown[];
    assert.equal(String(first), 'ready\n', 'the namespace could not be set up');
    return new UserMachine(home, holder);
  }

  /** Runs a shell script. Does not throw if it fails. */
  attempt(who: 'user' | 'root', script: string): Promise<CommandOutput> {
    const { home } = this;
    const ids = who === 'user' ? [`--setuid=${NOBODY.uid}`, `--setgid=${NOBODY.gid}`] : [];
    const env = {
      HOME: who === 'user' ? home : `${home}/.system`,
      TMPDIR: tmpdir(),
      RINGFS_CONFIG_DIR: `${home}/.system/etc`,
      RINGFS_RUN_DIR: tmpdir(),
      ...(who === 'root' && { RINGFS_UNSENT_DIR: `${home}/.system/unsent` }),
      CLONE: `${home}/.system/clone`,
      PATH: `${home}/.system/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
    };
    const enter = [`--target=${this.#holder.pid}`, '--mount', ...ids];
    return execute('nsenter', [...enter, 'sh', '-euc', `cd ${home}\n${script}`], { env });
  }

  /** Runs a shell script and returns its output. Throws if it fails. */
  async run(who: 'user' | 'root', script: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(who, script);
    assert.equal(code, 0, `${script}\n--- stdout\n${stdout}\n--- stderr\n${stderr}`);
    return stdout;
  }

  /** Call after the processes in the namespace have ended. */
  async remove(): Promise<void> {
    this.#holder.stdin?.end();
    await once(this.#holder, 'close');
    removeFolder(this.home);
  }
}
