import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { PortProbe } from '../../../../src/io/grpc/port-probe.ts';
import { formatClusterKey } from '../../../../src/io/tls/cluster-key.ts';
import { until } from '../../../support/processes/test-cluster.ts';

const IO = new URL('../../../../src/io', import.meta.url).href;

/** Prints its port, and blocks its event loop until a byte arrives. Logs to standard error. */
const SERVER = `
import { readSync, writeSync } from 'node:fs';
import { GrpcServer } from '${IO}/grpc/server.js';
import { SystemTimers } from '${IO}/os/system-timers.js';
import { KeyRing } from '${IO}/tls/key-ring.js';
const [kind, file] = process.argv.slice(1);
const who = { role: 'server', name: 's1', keyId: '' };
const keys = kind === 'no keys' ? undefined : new KeyRing(new SystemTimers(), file, who);
const note = (...line) => writeSync(2, JSON.stringify(line));
const logger = { debug() {}, info: note, warn: note, error: note };
const server = new GrpcServer({ logger, keys, audit: { note } }, { acceptsPlain: kind === 'optional keys' });
writeSync(1, String(await server.listen('127.0.0.1:0')));
readSync(0, Buffer.alloc(1));
process.stdin.resume().on('end', () => process.exit());`;

describe('the probe of a port', () => {
  for (const [kind, end] of [
    ['keys', 'runs'],
    ['no keys', 'runs'],
    ['optional keys', 'runs'],
    ['keys', 'dies'],
  ] as const) {
    it(`shows the stall of a server with ${kind}, until it ${end}`, async (t) => {
      const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-probe-'));
      const key = path.join(folder, 'key');
      writeFileSync(key, formatClusterKey(new Uint8Array(32).fill(1)), { mode: 0o600 });
      const server = spawn(process.execPath, ['--input-type=module', '-e', SERVER, kind, key]);
      t.after(() => {
        server.kill('SIGKILL');
        rmSync(folder, { recursive: true });
      });
      const logged = server.stderr.toArray();
      const [port] = await once(server.stdout, 'data');
      // A name can also have addresses at which the server does not listen.
      const probe = new PortProbe([`127.0.0.2:${port}`, `127.0.0.1:${port}`]);
      assert(!probe.isStalled, 'the machine has not answered yet');
      await until('the probe shows the stall', () => probe.isStalled);
      if (end === 'dies') server.kill('SIGKILL');
      else server.stdin.write('x');
      await until('the probe has ended', () => !probe.isStalled);
      server.stdin.end();
      assert.equal((await logged).join(''), '');
    });
  }
});
