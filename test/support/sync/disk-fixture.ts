import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { DiskFolder } from '../../../src/io/folder/disk-folder.ts';
import { Trash } from '../../../src/io/folder/trash.ts';
import { type LocalEntry, STATE_DIRECTORY } from '../../../src/ports/local-folder.ts';
import { parentOf } from '../../../src/sync/entries.ts';

/** A real folder with a state directory, and a clock that the test sets. It ends with the test. */
export class DiskFixture {
  readonly root: string;
  nowSec = 1_800_000_000;
  readonly clock = { wallTime: () => ({ sec: this.nowSec, nsec: 0 }) };
  /** Of the last `open`. */
  trash = new Trash(this.clock, 0);

  constructor(t: TestContext) {
    const top = realpathSync(mkdtempSync(path.join(tmpdir(), 'ringfs-folder-')));
    t.after(() => rmSync(top, { recursive: true, force: true }));
    this.root = path.join(top, 'folder');
    mkdirSync(this.at(STATE_DIRECTORY), { recursive: true });
  }

  readonly at = (name: string): string => path.join(this.root, name);

  readonly open = ({ days = 30, mountPoints = [] as string[] } = {}): DiskFolder => {
    this.trash = new Trash(this.clock, days);
    return new DiskFolder(this.root, { clock: this.clock, trash: this.trash, mountPoints });
  };

  readonly entry = async (name: string): Promise<LocalEntry> => {
    const folder = new DiskFolder(this.root, { clock: this.clock, trash: this.trash, mountPoints: [] });
    const found = (await folder.list(parentOf(name))).get(path.basename(name));
    assert.ok(found !== undefined && found.type !== 'unsyncable', name);
    return found;
  };
}
