import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FALLOC_KEEP_SIZE, FALLOC_PUNCH_HOLE } from '../../../../src/client/vfs/ops/fallocate.ts';
import type { OpContext } from '../../../../src/ports/file-system.ts';
import type { OpenedFile } from '../../../support/mount/path-user.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  gate,
  type Mount,
  ROOT,
  readPath,
  settle,
  text,
} from '../../../support/mount/vfs-fixture.ts';

const CALLS: Record<string, (mount: Mount, ctx: OpContext, file: OpenedFile) => Promise<unknown>> = {
  truncate: ({ vfs }, ctx, { ino, handle }) => vfs.setattr(ctx, ino, { size: 0 }, handle),
  fallocate: ({ vfs }, ctx, { ino, handle }) =>
    vfs.fallocate(ctx, ino, handle, FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE, 0, 4),
};

describe('a call that has failed with EINTR is not sent later', () => {
  for (const [name, call] of Object.entries(CALLS)) {
    for (const waitsFor of ['the servers', 'an earlier flush'] as const) {
      it(`${name} that waits for ${waitsFor}`, async () => {
        const cluster = new Cluster();
        const mount = cluster.mount();
        const { vfs } = mount;
        const file = await createFile(vfs, 'f');
        const servers = gate();
        await vfs.write(ROOT, file.ino, file.handle, 0, bytes('data'));
        const synced = vfs.fsync(ROOT, file.ino, file.handle, false);
        if (waitsFor === 'the servers') await synced;
        cluster.meta.hooks.beforeCommit = servers.wait;
        const abort = new AbortController();
        const outcome = errnoOf(call(mount, { ...ROOT, signal: abort.signal }, file));
        await settle();
        abort.abort();
        assert.equal(await outcome, 'EINTR');
        servers.open();
        await synced;
        await settle();
        await vfs.fsync(ROOT, file.ino, file.handle, false);
        assert.equal(text(await readPath(cluster.mount().vfs, 'f')), 'data');
      });
    }
  }
});
