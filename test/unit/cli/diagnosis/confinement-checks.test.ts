import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { adviceOnRefusal } from '../../../../mount/devfuse/user-mount.ts';
import { lineOf } from '../../../../src/admin/health/finding.ts';
import { confinementFindings } from '../../../../src/cli/commands/doctor/confinement-checks.ts';

const told = (files: Record<string, string>): string =>
  confinementFindings((file) => files[file] ?? '')
    .map((finding) => `${finding.state} ${lineOf(finding)}`)
    .join('\n');

describe('doctor', () => {
  it("names the lower of FUSE's request timeouts, and each setting that must change", () => {
    const withTimeouts = (usual: number, max: number): string =>
      told({
        '/proc/sys/fs/fuse/default_request_timeout': `${usual}\n`,
        '/proc/sys/fs/fuse/max_request_timeout': `${max}\n`,
      });
    assert.equal(withTimeouts(0, 0), '');
    assert.match(withTimeouts(0, 600), /^warning .* 600 s.*sysctl fs.fuse.max_request_timeout=0,/);
    assert.match(withTimeouts(60, 600), / 60 s.*default_request_timeout=0 fs.fuse.max_request_timeout=0/);
  });

  it("knows AppArmor's profile of fusermount3, by the loaded ones if it may list them", () => {
    const installed = { '/etc/apparmor.d/fusermount3': 'profile' };
    const on = { ...installed, '/sys/module/apparmor/parameters/enabled': 'Y\n' };
    const loaded = (text: string): string => told({ ...on, '/sys/kernel/security/apparmor/profiles': text });
    assert.equal(told(installed), '');
    assert.match(told(on), /^note AppArmor.*local\/fusermount3/);
    assert.equal(told({ ...on, '/etc/apparmor.d/disable/fusermount3': 'profile' }), '');
    assert.equal(loaded('man (enforce)\nfusermount3 (enforce)\n'), told(on));
    assert.equal(loaded('fusermount3 (complain)\n'), '');
    const own = { '/proc/self/attr/apparmor/current': 'docker-default (enforce)\n' };
    assert.match(told({ ...on, ...own }), /^warning .*docker-default forbids mounts/);
  });

  it('names the booleans that are off while SELinux enforces', () => {
    const booleans = {
      '/sys/fs/selinux/booleans/samba_share_fusefs': '0 0',
      '/sys/fs/selinux/booleans/httpd_use_fusefs': '1 1',
    };
    assert.equal(told({ ...booleans, '/sys/fs/selinux/enforce': '0' }), '');
    assert.match(told({ ...booleans, '/sys/fs/selinux/enforce': '1' }), /with samba_share_fusefs for Samba$/);
  });

  it('warns of a cgroup whose processes are killed together, also above its own', () => {
    const group = { '/proc/self/cgroup': '0::/pod/app\n', '/sys/fs/cgroup/pod/app/memory.oom.group': '0\n' };
    assert.equal(told(group), '');
    assert.match(told({ ...group, '/sys/fs/cgroup/pod/memory.oom.group': '1\n' }), /^warning \S+pod\/memory/);
  });

  it('notes a cgroup namespace that shows no memory limit', () => {
    const host = { '/proc/self/cgroup': '0::/\n' };
    assert.equal(told(host), '');
    assert.match(told({ ...host, '/sys/fs/cgroup/memory.max': 'max\n' }), /^note this container/);
    assert.equal(told({ ...host, '/sys/fs/cgroup/memory.max': '268435456\n' }), '');
  });
});

describe('a refusal of fusermount3', () => {
  it('names AppArmor for a denied mount(2), and not for a closed directory', () => {
    assert.match(
      adviceOnRefusal('fusermount3 refused /data: mount failed: Permission denied') ?? '',
      /AppArmor/,
    );
    assert.equal(adviceOnRefusal('failed to access mountpoint /data: Permission denied'), undefined);
  });
});
