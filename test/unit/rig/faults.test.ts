import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { damageFile, filesByKind, WAYS } from '../../rig/faults/file-damage.ts';
import { trialsOf } from '../../rig/scenarios/damaged-files.ts';

const folder = (): string => fs.mkdtempSync(path.join(tmpdir(), 'faults-'));

describe('damage to the files of a server', () => {
  it('finds every kind of file', () => {
    const root = folder();
    fs.mkdirSync(path.join(root, 'rows-12'));
    for (const file of ['rows-12/07.sst', 'rows-12/08.sst', 'unheard-of']) {
      fs.writeFileSync(path.join(root, file), '');
    }
    assert.deepEqual(Object.fromEntries(filesByKind(root)), {
      'rows-N/N.sst': ['rows-12/07.sst', 'rows-12/08.sst'],
      'unheard-of': ['unheard-of'],
    });
  });

  it('changes the content of a preallocated file, and never only its zeros', () => {
    const file = path.join(folder(), 'log');
    const used = Buffer.concat([Buffer.from('head'), Buffer.alloc(9_000), Buffer.from('tail')]);
    for (let seed = 0; seed < 80; seed++) {
      fs.writeFileSync(file, Buffer.concat([used, Buffer.alloc(20_000)]));
      const done = damageFile(file, WAYS[seed % WAYS.length]!, seededRandom(seed));
      assert.ok(!fs.existsSync(file) || !fs.readFileSync(file).subarray(0, used.length).equals(used), done);
    }
    fs.writeFileSync(file, Buffer.alloc(100));
    assert.equal(damageFile(file, 'flipped', seededRandom(1)), undefined);
  });

  it('tries each kind in each way and state once, and all kinds first', () => {
    const trials = trialsOf(['a', 'b', 'c'], 7);
    assert.equal(new Set(trials.map(({ kind, way, state }) => kind + way + state)).size, 24);
    assert.equal(trials.length, 24);
    assert.equal(new Set(trials.slice(0, 3).map(({ kind }) => kind)).size, 3);
    assert.deepEqual(trialsOf(['a', 'b', 'c'], 7), trials);
    assert.notDeepEqual(trialsOf(['a', 'b', 'c'], 8), trials);
  });
});
