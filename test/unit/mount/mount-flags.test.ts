import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { kernelMountOptions } from '../../../mount/devfuse/kernel-mount.ts';
import { userMountOptions } from '../../../mount/devfuse/user-mount.ts';
import { nativeMountOptions } from '../../../mount/fuse-native/front-end.ts';

const GENERIC = ['ro', 'nosuid', 'nodev', 'noexec', 'suid', 'dev'];
const ALL = { readOnly: true, noSuid: true, noDev: true, noExec: true };

function genericOf(text: string): string[] {
  return text.split(',').filter((option) => GENERIC.includes(option));
}

describe('mount flags', () => {
  it('of devfuse default to those of a local file system', () => {
    const options = { fsName: 'ringfs', allowOther: true, maxReadBytes: 4096 };
    assert.deepEqual(genericOf(kernelMountOptions(options)), []);
    // `ro` is missing, because it would apply to other mount points, too.
    assert.deepEqual(genericOf(kernelMountOptions({ ...options, ...ALL })), ['nosuid', 'nodev', 'noexec']);
  });

  it('of an ordinary user include ro, and the source cannot add any', () => {
    const options = { fsName: 'a:1,suid\\', allowOther: false, maxReadBytes: 4096 };
    assert.equal(
      userMountOptions({ ...options, ...ALL }),
      'fsname=a:1\\,suid\\\\,subtype=ringfs,default_permissions,max_read=4096,ro,noexec',
    );
  });

  it('of fuse-native allow setuid programs and devices only for root', () => {
    const options = { directory: '/mnt' };
    assert.deepEqual(genericOf(nativeMountOptions(options, { isRoot: true })), ['suid', 'dev']);
    assert.deepEqual(genericOf(nativeMountOptions(options, { isRoot: false })), []);
    assert.deepEqual(genericOf(nativeMountOptions({ ...options, ...ALL }, { isRoot: true })), [
      'ro',
      'noexec',
    ]);
  });
});
