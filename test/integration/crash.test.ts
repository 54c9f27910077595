import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { orLong } from '../support/long.ts';
import { sh, sha256, TestCluster, until } from '../support/processes/test-cluster.ts';

const FILES = orLong(20, 60);

/**
 * Writes files. Prints "NAME SHA256" after fsync has returned, and after close if the second
 * argument is `always`.
 */
const WRITER = `
  const fs = require('node:fs'), crypto = require('node:crypto');
  const [, dir, durable] = process.argv;
  for (let i = 0; ; i++) {
    const data = crypto.randomBytes(i % 7 === 0 ? 3_000_000 + i : 1 + (i * 977) % 60_000);
    const fd = fs.openSync(dir + '/f' + i, 'w');
    fs.writeSync(fd, data);
    const line = 'f' + i + ' ' + crypto.createHash('sha256').update(data).digest('hex') + '\\n';
    if (i % 2 === 0) { fs.fsyncSync(fd); process.stdout.write(line); fs.writeSync(fd, Buffer.alloc(0)); fs.closeSync(fd); }
    else { fs.closeSync(fd); if (durable === 'always') process.stdout.write(line); }
  }`;

describe('kill -9 of all processes at once during writes', () => {
  for (const durable of ['fsync', 'always'] as const) {
    const what = durable === 'always' ? 'fsynced or closed' : 'fsynced';
    it(`keeps all data that was ${what}, with durable=${durable}`, async () => {
      const cluster = await TestCluster.start('-o', `durable=${durable}`);
      try {
        const rounds = durable === 'fsync' ? 2 : 1;
        for (let round = 1; round <= rounds; round++) await killDuringWrites(cluster, durable, round);
      } finally {
        await cluster.remove();
      }
    });
  }
});

async function killDuringWrites(cluster: TestCluster, durable: string, round: number): Promise<void> {
  const dir = cluster.path(`round${round}`);
  mkdirSync(dir);
  const acknowledged = new Map<string, string>();
  let rest = '';
  const writer = spawn(process.execPath, ['-e', WRITER, dir, durable], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  writer.stdout?.setEncoding('utf8').on('data', (text: string) => {
    rest += text;
    const lines = rest.split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const [name, hash] = line.split(' ');
      acknowledged.set(name ?? '', hash ?? '');
    }
  });
  await until('enough files are written', () => acknowledged.size >= FILES);
  await cluster.killEverything();
  writer.kill('SIGKILL');
  await cluster.up();
  assert.ok(acknowledged.size >= FILES);
  for (const [name, hash] of acknowledged) assert.equal(sha256(path.join(dir, name)), hash, name);
  // The tree is consistent: every listed file can be read, and older files still exist.
  sh(`find ${cluster.mount} -type f -exec cat {} + >/dev/null`);
  sh(`rm -r ${dir}`);
  writeFileSync(cluster.path('after'), `round ${round}`);
  assert.equal(readFileSync(cluster.path('after'), 'utf8'), `round ${round}`);
}
