import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type CommandOutput, execute } from '../../posix/posix-case.ts';
import { removeFolder } from './remove-folder.ts';

const REPO = path.resolve(import.meta.dirname, '../../../..');
const PATH = '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Runs as process 1 of the new namespaces, where no change reaches this machine. The archive in
 * /root has links in place of Node.js and the packages, so that it is copied quickly.
 */
const SET_UP = `
findmnt -rn -o FSTYPE,TARGET | awk '/^fuse/ { print $2 }' | xargs -r umount -i -c -l 2>/dev/null || true
echo "$3" >/proc/sys/kernel/hostname
mkdir memory var var/lib var/log var/tmp srv; mount -t tmpfs -o mode=755 none memory; cd memory
mkdir opt mnt run root opt/test opt/test/clone; chmod 700 root; : >opt/test/node
mount --bind "$1" opt/test/node; mount --bind "$2" opt/test/clone
for top in etc usr; do
  mkdir $top $top.work; mount -t overlay -o lowerdir=/$top,upperdir=$top,workdir=$top.work none /$top
done
for top in opt mnt run root ../srv ../var; do mount -n -c --rbind $top /\${top#../}; done
rm -rf /etc/ringfs /etc/systemd/system*/ringfs* /usr/local/bin/ringfs /usr/bin/ringfs /sbin/*mount.*ringfs
sed -i /^ringfs:/d /etc/passwd /etc/group /etc/shadow /etc/gshadow; : >/etc/fstab
cd /opt/test/clone
for name in systemctl systemd-notify journalctl; do
  rm -f /usr/bin/$name; install test/support/processes/small-systemd.sh /usr/bin/$name
done
mkdir -p /run/systemd/system /root/archive/node/bin
cp --parents ringfs *mount.ringfs package.json packaging/systemd/* dist/cli/*js /root/archive
ln -s /opt/test/node /root/archive/node/bin; ln -s $PWD/node_modules /root/archive
echo "ready $$"; cat; exit
`;

/**
 * A machine for `ringfs init` and `join`: namespaces with their own /etc, /usr, /opt, /var, host
 * name and processes, and small-systemd.sh. The network is this machine's. Scripts run as root, in
 * /root, where `archive/ringfs` is an unpacked archive. Needs root.
 */
export class SetupMachine {
  readonly #folder: string;
  readonly #holder: ChildProcess;

  private constructor(folder: string, holder: ChildProcess) {
    this.#folder = folder;
    this.#holder = holder;
  }

  static async start(hostName: string): Promise<SetupMachine> {
    const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-setup-'));
    const namespaces = ['--mount', '--uts', '--pid', '--kill-child', '--mount-proc', '--propagation=private'];
    const args = [...namespaces, 'sh', '-euc', `umask 022${SET_UP}`, 'sh', process.execPath, REPO, hostName];
    const holder = spawn('unshare', args, { cwd: folder, stdio: ['pipe', 'pipe', 'inherit'], env: { PATH } });
    const [first] = (await Promise.race([once(holder.stdout, 'data'), once(holder, 'close')])) as unknown[];
    assert.equal(String(first), 'ready 1\n', 'the namespaces could not be set up');
    return new SetupMachine(folder, holder);
  }

  /** Runs a shell script. Does not throw if it fails. */
  attempt(script: string): Promise<CommandOutput> {
    const spaces = `/proc/${this.#holder.pid}/ns`;
    const enter = [`--mount=${spaces}/mnt`, `--uts=${spaces}/uts`, `--pid=${spaces}/pid_for_children`];
    const clean = ['env', '-i', `PATH=${PATH}`, 'HOME=/root'];
    return execute('nsenter', [...enter, ...clean, 'sh', '-euc', `cd\n${script}`]);
  }

  /** Runs a shell script and returns its output. Throws if it fails. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(script);
    if (code === 0) return stdout;
    const logs = (await this.attempt('tail -n 20 /run/systemd/system/*.log')).stdout;
    return assert.fail(`${script}\n--- status ${code}\n${stdout}${stderr}--- logs\n${logs}`);
  }

  /** The names, owners, modes and contents of all that a setup could change. */
  state(): Promise<string> {
    const places = '/etc/ringfs /etc/systemd/system /etc/passwd /usr/local/bin /sbin/*ringfs /opt/ringfs';
    return this.run(
      `{ find ${places} -printf '%p %u %g %m %s %T@ %l\\n'; ls /var/lib /mnt /srv; } 2>&1 || true`,
    );
  }

  /** Ends all its processes. */
  async remove(): Promise<void> {
    this.#holder.stdin?.end();
    await once(this.#holder, 'close');
    removeFolder(this.#folder);
  }
}
