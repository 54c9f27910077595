import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { readCluster } from '../../src/admin/discovery/run-state.ts';
import { storedIdentity } from '../../src/daemon/server/identity.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { environment, RINGFS_MAIN, ringfs } from '../support/processes/test-cluster.ts';

const S3_KEYS = `keys:\n  - accessKey: RINGFSTEST\n    secretKey: ${'s'.repeat(40)}\n`;

/** Resolves with the ready line, or with the error of the command. */
async function up(...flags: string[]): Promise<string> {
  const args = ['up', '--detach', '--nodes', '1', '--base-port', String(await freePorts(1)), ...flags];
  const child = spawn(process.execPath, [RINGFS_MAIN, ...args], { env: environment() });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  await once(child, 'close');
  return output;
}

describe('two ringfs up at the same time', () => {
  let root = '';
  const at = (name: string): string => path.join(root, name);
  beforeEach(() => {
    root = mkdtempSync(path.join(tmpdir(), 'ringfs-twice-'));
  });
  afterEach(() => {
    for (const data of ['a', 'b']) ringfs('down', '--data', at(data));
    rmSync(root, { recursive: true });
  });

  /** Holds an `up` after its checks: its S3 keys are a pipe. The result lets it go on. */
  async function heldUp(...flags: string[]): Promise<() => Promise<string>> {
    const keys = at('s3-keys');
    execFileSync('mkfifo', ['-m', '600', keys]);
    const output = up(...flags, '--s3-port', String(await freePorts(1)), '--s3-keys', keys);
    const pipe = await open(keys, 'w');
    rmSync(keys);
    writeFileSync(keys, S3_KEYS, { mode: 0o600 });
    return async () => {
      await pipe.writeFile(S3_KEYS);
      await pipe.close();
      return await output;
    };
  }

  it('make one cluster in one data directory', async () => {
    const goOn = await heldUp('--data', at('a'));
    const second = await up('--data', at('a'));
    const first = await goOn();
    assert.equal(readCluster(at('a'))?.clusterId, storedIdentity(at('a/s1'))?.clusterId);
    assert.match(first, /^ready/);
    assert.match(second, /another ringfs up is starting/);
  });

  it('with one mount point leave the mount of the faster one', async () => {
    mkdirSync(at('mnt'));
    const goOn = await heldUp('--data', at('a'), '--mount', at('mnt'));
    const faster = await up('--data', at('b'), '--mount', at('mnt'));
    assert.match(await goOn(), /already/);
    assert.match(faster, /^ready/);
    writeFileSync(at('mnt/file'), 'text', { flush: true });
    assert.equal(ringfs('cat', '--data', at('b'), '/file').stdout, 'text');
  });
});
