import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { LoopDisk } from '../rig/faults/loop-disk.ts';

const MODULE = new URL('../rig/faults/loop-disk.js', import.meta.url).href;

async function mounted(t: TestContext): Promise<{ disk: LoopDisk; image: string; file: string }> {
  const root = fs.mkdtempSync(path.join(tmpdir(), 'disk-'));
  const [image, directory] = [path.join(root, 'image'), path.join(root, 'mnt')];
  fs.mkdirSync(directory);
  const disk = new LoopDisk(image, directory);
  t.after(() => disk.close());
  await disk.format(1);
  await disk.mount();
  return { disk, image, file: path.join(directory, 'file') };
}

describe('a disk of the rig', { skip: process.getuid?.() !== 0 && 'needs root' }, () => {
  it('loses only unsynced data in a shutdown, even while a file stays open', async (t) => {
    const { disk, file } = await mounted(t);
    const fd = fs.openSync(file, 'w');
    t.after(() => fs.closeSync(fd));
    fs.writeSync(fd, 'synced');
    fs.fsyncSync(fd);
    fs.writeSync(fd, ', and not');
    disk.shutDown();
    assert.throws(() => fs.writeSync(fd, 'more'), { code: 'EIO' });
    await disk.unplug();
    await disk.mount();
    assert.equal(fs.readFileSync(file, 'utf8'), 'synced');
    disk.turnReadOnly();
    assert.throws(() => fs.writeFileSync(file, ''), { code: 'EROFS' });
  });

  it('refuses every fault on the device of another image', async (t) => {
    const [own, other] = [await mounted(t), await mounted(t)];
    const confused = new LoopDisk(own.image, other.disk.directory);
    for (const fault of ['shutDown', 'turnReadOnly', 'freeze', 'unplug'] as const) {
      await assert.rejects(async () => await confused[fault](), /not on a loop device of this run/, fault);
    }
    await writeFile(other.file, 'still works');
  });

  it('thaws when the process that froze it is killed', async (t) => {
    const { disk, image, file } = await mounted(t);
    const script = `import { LoopDisk } from '${MODULE}';
      await new LoopDisk(...process.argv.slice(1)).freeze();
      console.log('frozen');`;
    const rig = spawn(process.execPath, ['--input-type=module', '-e', script, image, disk.directory]);
    await once(rig.stdout, 'data');
    await assert.rejects(disk.freeze(), /fsfreeze has failed/, 'it is already frozen');
    const written = writeFile(file, 'after the thaw');
    rig.kill('SIGKILL');
    await written;
  });
});
