/** The files of the Debian package, as far as they can be checked without a running systemd. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { freePorts } from '../support/processes/free-ports.ts';
import { removeFolder } from '../support/processes/remove-folder.ts';
import { environment, RINGFS_MAIN, ringfs, sh, until } from '../support/processes/test-cluster.ts';

const REPO = path.resolve(import.meta.dirname, '../../..');
const read = (file: string): string => readFileSync(path.join(REPO, 'packaging', file), 'utf8');

/** The words of a setting of a unit. */
function setting(unit: string, name: string): string[] {
  const line = new RegExp(`^${name}=(.*)$`, 'm').exec(read(`systemd/${unit}.service`));
  return line?.[1]?.split(' ') ?? assert.fail(`${unit} has no ${name}`);
}

describe('the Debian package', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-packaging-'));
  const children: ChildProcess[] = [];
  after(() => {
    for (const child of children) child.kill('SIGKILL');
    spawnSync('umount', ['-f', '-l', `${root}/mnt/ringfs`]);
    removeFolder(root);
  });

  it('has examples with which the commands of its units start a server, a gateway and a mount', async () => {
    const port = await freePorts(2);
    // What the reader of the examples fills in: the machines. The paths are moved below `root`.
    const local = (text: string): string =>
      text
        .replaceAll(/,(s\d=)?host[23]:7400/g, '')
        .replaceAll(/(host1|0\.0\.0\.0):7400/g, `127.0.0.1:${port}`)
        .replaceAll(':8080', `:${port + 1}`)
        .replaceAll(/\/(etc|var\/lib|mnt)\/ringfs/g, (found) => root + found);
    for (const folder of ['etc/ringfs', 'mnt/ringfs']) {
      mkdirSync(path.join(root, folder), { recursive: true });
    }
    writeFileSync(`${root}/etc/ringfs/cluster.key`, ringfs('key', 'new').stdout, { mode: 0o640 });
    for (const name of ['server', 'gateway']) {
      const example = read(`etc/${name}.yaml.example`);
      assert.match(example, /^key: /m, 'other machines are served only with a key');
      writeFileSync(`${root}/etc/ringfs/${name}.yaml`, local(example));
      const args = setting(`ringfs-${name}`, 'ExecStart').slice(1).map(local);
      const child = spawn(process.execPath, [RINGFS_MAIN, ...args], { env: environment() });
      children.push(child);
      let output = '';
      for (const stream of [child.stdout, child.stderr]) {
        stream.on('data', (text: Buffer) => {
          output += text.toString();
        });
      }
      await until(`the ${name} is ready`, () => {
        assert.equal(child.exitCode, null, output);
        return /^ready/m.test(output);
      });
    }
    const run = (name: string): string =>
      `${process.execPath} ${RINGFS_MAIN} ${setting('ringfs-mount@', name).slice(1).join(' ')}`;
    sh(`${local(read('etc/mount.conf.example'))}
      ${run('ExecStart')} -o log=${root}/log
      echo stored > $DIRECTORY/f
      ${run('ExecStop')}`);
    const key = `${root}/etc/ringfs/cluster.key`;
    assert.equal(ringfs('cat', '/f', '--servers', `127.0.0.1:${port}`, '--key', key).stdout, 'stored\n');
    for (const child of children.reverse()) {
      child.kill('SIGTERM');
      assert.deepEqual(await once(child, 'exit'), [0, null]);
    }
  });

  it('has units that end no process for a system call, and none that keeps unstored data', () => {
    for (const unit of ['ringfs-server', 'ringfs-gateway']) {
      assert.ok(setting(unit, 'SystemCallFilter').includes('@pkey'));
      assert.deepEqual(setting(unit, 'SystemCallErrorNumber'), ['EPERM']);
    }
    assert.deepEqual(setting('ringfs-mount@', 'SendSIGKILL'), ['no']);
  });

  it('disables every unit at its removal, without a pattern, and nothing at an upgrade', () => {
    const calls = path.join(root, 'calls');
    mkdirSync(`${root}/bin`);
    writeFileSync(`${root}/bin/systemctl`, `#!/bin/sh\necho "$*" >>${calls}\n`);
    chmodSync(`${root}/bin/systemctl`, 0o755);
    const prerm = (action: string): string => sh(`PATH=${root}/bin ${REPO}/packaging/debian/prerm ${action}`);
    prerm('upgrade');
    assert.equal(existsSync(calls), false);
    prerm('remove');
    const disabled = /^disable (.*)$/m.exec(readFileSync(calls, 'utf8'))?.[1]?.split(' ');
    const files = readdirSync(path.join(REPO, 'packaging/systemd'));
    assert.deepEqual(disabled?.sort(), files.filter((name) => name.endsWith('.service')).sort());
  });

  it('has scripts that the shell accepts, and an exact version of the RocksDB binding', () => {
    sh('for f in packaging/debian/* scripts/build-deb.sh *mount.ringfs; do sh -n $f; done', REPO);
    assert.match(read('../package.json'), /"npm:@harperfast\/rocksdb-js@\d+\.\d+\.\d+"/);
  });
});
