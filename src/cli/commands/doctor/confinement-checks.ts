/** Settings of a machine that end a mount, or keep programs out of it. Most machines have none. */
import { APPARMOR_ADVICE } from '../../../../mount/devfuse/user-mount.ts';
import { type Finding, note, warning } from '../../../admin/health/finding.ts';
import { groupKillSetting, hidesMemoryLimits } from '../../../io/os/cgroups.ts';

/** Returns the text of a file. Empty if it is missing, or not readable. */
export type Read = (file: string) => string;

/** Both are seconds, and 0 means none. The kernel takes the lower one when a mount begins. */
const REQUEST_TIMEOUTS = ['default_request_timeout', 'max_request_timeout'];

function requestTimeoutFindings(read: Read): Finding[] {
  const set = REQUEST_TIMEOUTS.map((name) => ({
    name,
    seconds: Number(read(`/proc/sys/fs/fuse/${name}`)),
  })).filter(({ seconds }) => seconds > 0);
  if (set.length === 0) return [];
  const seconds = Math.min(...set.map((each) => each.seconds));
  const settings = set.map(({ name }) => `fs.fuse.${name}=0`).join(' ');
  return [
    warning(
      `the kernel ends a whole mount when one call has waited ${seconds} s, as for a lock or in an outage`,
      `run: sysctl ${settings}, keep that in /etc/sysctl.d, and mount again`,
    ),
  ];
}

/** The default profiles of Docker, Podman, containerd and CRI-O deny mount(2). */
const CONTAINER_PROFILE =
  /^(docker-default|containers-default\S*|cri-containerd\S*|crio-default) \(enforce\)/;

function appArmorFindings(read: Read): Finding[] {
  if (!read('/sys/module/apparmor/parameters/enabled').startsWith('Y')) return [];
  const own = CONTAINER_PROFILE.exec(read('/proc/self/attr/apparmor/current'))?.[1];
  if (own !== undefined) {
    const advice = 'to mount in this container, start it with --security-opt apparmor=unconfined';
    return [warning(`the AppArmor profile ${own} forbids mounts`, advice)];
  }
  // Only root can list the loaded profiles. For other users, the installed file must tell.
  const loaded = read('/sys/kernel/security/apparmor/profiles');
  const isConfined =
    loaded === ''
      ? read('/etc/apparmor.d/fusermount3') !== '' && read('/etc/apparmor.d/disable/fusermount3') === ''
      : /^fusermount3 \(enforce\)$/m.test(loaded);
  return isConfined ? [note('AppArmor limits where ordinary users can mount', APPARMOR_ADVICE)] : [];
}

/** The booleans that open the type fusefs_t to confined services. A policy may lack some. */
const FUSE_BOOLEANS = {
  use_fusefs_home_dirs: 'homes',
  samba_share_fusefs: 'Samba',
  httpd_use_fusefs: 'web servers',
  virt_use_fusefs: 'virtual machines',
};

function seLinuxFindings(read: Read): Finding[] {
  if (!read('/sys/fs/selinux/enforce').startsWith('1')) return [];
  // The file of a boolean has its present value, and then the pending one.
  const off = Object.entries(FUSE_BOOLEANS)
    .filter(([name]) => read(`/sys/fs/selinux/booleans/${name}`).startsWith('0'))
    .map(([name, users]) => `${name} for ${users}`);
  if (off.length === 0) return [];
  return [
    note(
      'SELinux keeps confined services out of mounts, whose files have the type fusefs_t',
      `to let one in, run: setsebool -P NAME on, with ${off.join(', ')}`,
    ),
  ];
}

function cgroupFindings(read: Read): Finding[] {
  const findings: Finding[] = [];
  const setting = groupKillSetting(read);
  if (setting !== undefined) {
    findings.push(
      warning(
        `${setting} is set, so a kill for memory takes the keeper of a mount too, and the mount ends`,
        'leave room below the limit with -o memory=; in Kubernetes, use the volumes of the chart',
      ),
    );
  }
  if (hidesMemoryLimits(read)) {
    findings.push(
      note(
        'this container has no memory limit of its own, and cannot see one that holds above it',
        'if there is one, give the container a limit, or set --memory or -o memory=',
      ),
    );
  }
  return findings;
}

export const confinementFindings = (read: Read): Finding[] =>
  [requestTimeoutFindings, appArmorFindings, seLinuxFindings, cgroupFindings].flatMap((check) => check(read));
