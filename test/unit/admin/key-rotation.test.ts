import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { checkServers, replacementOf } from '../../../src/admin/keys/plan.ts';
import { newKey, newKeyFile } from '../../../src/admin/new-keys.ts';
import { manageKeys } from '../../../src/daemon/keys/manage-keys.ts';
import type { KeysRequest } from '../../../src/gen/ringfs/v1/keys.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { ClusterKey } from '../../../src/io/tls/cluster-key.ts';
import { replaceClientKey, writeProblemOf } from '../../../src/io/tls/key-file.ts';
import { KeyRing } from '../../../src/io/tls/key-ring.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const folder = fs.mkdtempSync(path.join(tmpdir(), 'ringfs-keys-'));
after(() => fs.rmSync(folder, { recursive: true }));

/** Each letter is a key, the newest first. */
const serversWith = (...keys: string[]) =>
  keys.map((each, at) => ({ id: `s${at + 1}`, accepted: [...each], oldPeers: [] }));
const plan = (own: string, servers: string[], draft?: string) =>
  replacementOf({ file: 'FILE', own: [...own], draft, servers: serversWith(...servers) });

describe('the plan of a replacement', () => {
  it('begins with a fresh key, also beside a draft that no server has taken', () => {
    assert.deepEqual(plan('a', ['a', 'a']), { old: 'a', next: undefined });
    assert.deepEqual(plan('a', ['a', 'a'], 'b'), { old: 'a', next: undefined });
  });

  it('goes on after each interruption', () => {
    for (const [own, servers, draft] of [
      ['a', ['ba', 'a'], 'b'],
      ['ba', ['ba', 'a']],
      ['ba', ['ba', 'ba']],
      ['ba', ['b', 'ba']],
      ['b', ['b', 'ba']],
      ['ba', ['b', 'b']],
    ] as const) {
      assert.deepEqual(plan(own, [...servers], draft), { old: 'a', next: 'b' });
    }
  });

  it('names the server whose key the command lacks', () => {
    assert.throws(() => plan('a', ['a', 'ba']), /s2 has the keys b and a, but FILE has a/);
    assert.throws(() => plan('a', ['ca', 'a'], 'b'), /s1 has the keys c and a/);
    assert.throws(() => plan('ba', ['ba', 'ca']), /s2 has the keys c and a/);
  });

  it('refuses a read-only key file, unless that needs no change', () => {
    const servers = serversWith('b').map((server) => ({ ...server, writeProblem: 'cannot write FILE' }));
    assert.throws(() => checkServers(servers, undefined), {
      message: 's1 cannot write FILE',
      hint: /Kubernetes/,
    });
    checkServers(servers, 'b');
  });
});

describe('the key file of a server', () => {
  it('takes one new key, and keeps its inode, its comments and its content key', () => {
    const [old, content] = newKeyFile(true).split('\n');
    const [file, next] = [path.join(folder, 'cluster.key'), newKey().trim()];
    fs.writeFileSync(file, `# ours\r\n${old} # first\r\n${content}`, { mode: 0o640 });
    const { ino, mode } = fs.statSync(file);
    const keys = new KeyRing(new SystemTimers(), file, { role: 'server', name: 's1', keyId: '' });
    const [replaces, kept] = [keys.fingerprint, ClusterKey.parse(next).fingerprint];
    const components = { id: 's1', keys, logger: new RecordingLogger(), connections: () => [] };
    const ask = (change: KeysRequest['change']) => manageKeys(components, { change }).result?.$case;
    const handOver = (key: string) => ask({ $case: 'handOver', value: { key, replaces } });
    assert.deepEqual(
      [ask({ $case: 'keepOnly', value: kept }), handOver('rfs1.short')],
      ['refused', 'refused'],
    );
    assert.deepEqual([handOver(next), handOver(next), handOver(newKey())], ['state', 'state', 'refused']);
    assert.equal(fs.readFileSync(file, 'utf8'), `# ours\n${next}\n${old} # first\n${content}\n`);
    assert.equal(ask({ $case: 'keepOnly', value: replaces }), 'refused');
    assert.equal(ask({ $case: 'keepOnly', value: kept }), 'state');
    assert.equal(fs.readFileSync(file, 'utf8'), `# ours\n${next}\n${content}\n`);
    assert.deepEqual([fs.statSync(file).ino, fs.statSync(file).mode], [ino, mode]);
    assert.equal(writeProblemOf(file), undefined);
    assert.match(writeProblemOf(folder) ?? '', /^cannot write .*EISDIR/);
  });
});

describe('the key file of a client', () => {
  it('is replaced behind its link, with its mode and its comments', () => {
    const [file, link] = [path.join(folder, 'client.key'), path.join(folder, 'link')];
    fs.writeFileSync(file, '# laptop\nold\n', { mode: 0o440 });
    fs.symlinkSync(file, link);
    replaceClientKey(link, 'new\n');
    assert.deepEqual(
      [fs.readFileSync(file, 'utf8'), fs.statSync(file).mode & 0o777],
      ['# laptop\nnew\n', 0o440],
    );
  });
});
