import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { PROBE_FILE, ProbeFile } from '../../../../src/io/disk-probe/probe-file.ts';
import { deviceWrites, ThreadProbe } from '../../../../src/io/disk-probe/thread-probe.ts';
import type { ProbeResult } from '../../../../src/ports/disk-probe.ts';

function folders(t: TestContext): { readonly disk: string; readonly other: string; readonly away: string } {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-probe-'));
  t.after(() => rmSync(root, { recursive: true }));
  const [disk, other] = [path.join(root, 'disk'), path.join(root, 'other')];
  for (const folder of [disk, other]) mkdirSync(folder);
  return { disk, other, away: path.join(root, 'away') };
}

const kindOf = (result: ProbeResult): string => (result.outcome === 'fails' ? result.kind : result.outcome);

describe('the probe of a disk', () => {
  it('tells a folder that is gone from that of another server, and writes to neither', (t) => {
    const { disk, other, away } = folders(t);
    const file = new ProbeFile(disk);
    for (const each of [file, new ProbeFile(other)]) assert.equal(kindOf(each.probe()), 'works');
    renameSync(disk, away);
    assert.equal(kindOf(file.probe()), 'reads');
    renameSync(other, disk);
    assert.deepEqual([file.probe(), file.probe()].map(kindOf), ['replaced', 'replaced']);
  });

  it('knows its disk again in another place', (t) => {
    const { disk, away } = folders(t);
    const file = new ProbeFile(disk);
    const before = file.probe();
    renameSync(disk, away);
    cpSync(away, disk, { recursive: true });
    const after = file.probe();
    assert.ok(before.outcome === 'works' && after.outcome === 'works' && before.mountId !== after.mountId);
  });

  it('is not misled by damage to its file, or by a second process', (t) => {
    const { disk } = folders(t);
    const [file, name] = [new ProbeFile(disk), path.join(disk, PROBE_FILE)];
    const mishaps = [
      () => new ProbeFile(disk).probe(),
      () => rmSync(name),
      () => writeFileSync(name, '0123456789abcdef 0123456789abcdee\nand more'),
    ];
    file.probe();
    for (const mishap of mishaps) {
      mishap();
      assert.equal(kindOf(file.probe()), 'works');
    }
  });

  it('runs on a thread, which starts again after its end', async (t) => {
    const { disk } = folders(t);
    const probe = await ThreadProbe.open(disk);
    // The thread does not keep a process alive.
    const alive = setInterval(() => {}, 1_000);
    t.after(() => clearInterval(alive));
    let begun = 0;
    const once = async (): Promise<string> => kindOf(await probe.probe(() => begun++));
    assert.deepEqual([await once(), begun, readdirSync(disk)], ['works', 1, [PROBE_FILE]]);
    probe.close();
    while ((await once()) !== 'unknown');
    assert.equal(await once(), 'works');
    probe.close();
  });

  it('reads the writes of its own device', () => {
    const stats = '   7       0 loop0 1 0 8 0 30 0 9 9 0\n 259     300 nvme0n1p9 1 0 8 0 12 0 9 9 0\n';
    const writesOf = (device: bigint | 'any'): number | undefined => deviceWrites(device, stats);
    assert.deepEqual([0x700n, 0x11_03_2cn, 0x2an, 'any' as const].map(writesOf), [30, 12, undefined, 42]);
  });
});
