import assert from 'node:assert/strict';
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { KernelDevice } from '../../../../mount/devfuse/device.ts';

describe('a closed KernelDevice', () => {
  const folder = mkdtempSync(join(tmpdir(), 'ringfs-device-'));
  after(() => rmSync(folder, { recursive: true }));
  const open = (name: string) => openSync(join(folder, name), 'w');
  const contentOf = (name: string) => readFileSync(join(folder, name), 'utf8');

  it('writes nothing into the file that has got its descriptor', async () => {
    const device = new KernelDevice(open('device'));
    device.close();
    const next = open('next');
    assert.equal(next, device.fd);
    for (const pieces of [['reply'], ['re', 'ply']]) {
      assert.throws(() => device.writeReply(pieces.map((piece) => Buffer.from(piece))), { code: 'ENODEV' });
    }
    await assert.rejects(device.writeNotice(Buffer.from('notice')), { code: 'ENODEV' });
    closeSync(next);
    assert.equal(contentOf('next'), '');
  });

  it('keeps its descriptor until the notices under way are written', async () => {
    const device = new KernelDevice(open('device'));
    const notices = [device.writeNotice(Buffer.from('n')), device.writeNotice(Buffer.from('n'))];
    device.close();
    const next = open('next');
    await Promise.all(notices);
    closeSync(next);
    assert.notEqual(next, device.fd);
    assert.equal(contentOf('device'), 'nn');
    assert.throws(() => fstatSync(device.fd), { code: 'EBADF' });
  });
});
