import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { FuseblkMachine } from '../../../../mount/devfuse/fuseblk.ts';
import { parseMountOptions } from '../../../../src/daemon/mount/options/parse.ts';
import { decideWriteMode, type KernelSide } from '../../../../src/daemon/mount/write-mode.ts';

type Setting = FuseblkMachine & KernelSide & { readonly source: string };

const ROOTS_MOUNT: Setting = {
  kernel: '6.18.0',
  isRoot: true,
  inInitialNamespaces: true,
  inInitialUserNamespace: true,
  hasLoopDevices: true,
  fsType: 'fuse.ringfs',
  hasSyncfs: false,
  source: 'host:1',
};
const FUSEBLK = { fsType: 'fuseblk.ringfs' };
const CONTAINER = { inInitialNamespaces: false };

describe('the mode of a mount', () => {
  for (const [options, differences, expected] of [
    ['', FUSEBLK, /^write-behind: the kernel passes sync on/],
    ['fuseblk=on', { ...FUSEBLK, ...CONTAINER }, /^write-behind/],
    ['fuseblk=off', { ...CONTAINER, hasSyncfs: true }, /^write-behind/],
    ['', { hasSyncfs: true, isRoot: false }, /^synchronous.*ordinary user/],
    ['', { ...CONTAINER, hasSyncfs: true, inInitialUserNamespace: false }, /^synchronous.*container/],
    ['', { kernel: '6.1.0-40-amd64' }, /^synchronous.*older than 6\.18/],
    ['fuseblk=on', { ...FUSEBLK, kernel: '6.12.0' }, /^synchronous.*older than 6\.18/],
    ['fuseblk=off', {}, /^synchronous.*fuseblk=off/],
    ['', { source: 'host:1:/home' }, /^synchronous.*slash/],
    ['', { hasLoopDevices: false }, /^synchronous.*loop device/],
    ['', {}, /^synchronous.*could not get the type/],
    ['', { fsType: undefined }, /^synchronous/],
    ['driver=fuse-native', {}, /^synchronous.*fuse-native/],
    ['durable=always', FUSEBLK, /^synchronous.*durable=always/],
    ['async,durable=always', FUSEBLK, /^synchronous/],
    ['async,durable=auto', CONTAINER, /^synchronous/],
    ['async', CONTAINER, /^write-behind.*async.*sync does not wait$/],
    ['durable=fsync', FUSEBLK, /^write-behind.*durable=fsync$/],
    ['async,at=-1h', FUSEBLK, /^synchronous.*read-only/],
  ] as const) {
    it(`with '${options}' and ${JSON.stringify(differences)} is ${expected.source}`, () => {
      const setting = { ...ROOTS_MOUNT, ...differences };
      const { name, reason } = decideWriteMode(
        { ...parseMountOptions(options), ...setting },
        setting,
        setting,
      );
      assert.match(`${name}: ${reason}`, expected);
    });
  }
});
