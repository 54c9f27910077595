import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { InvalidArgumentError } from 'commander';
import { parseAddress, parsePeers, parseRoles, parseSize } from '../../../src/text/values.ts';
import { cliError } from '../../support/cli/cli-errors.ts';
import { refusedLine, serverValues } from '../../support/cli/command-line.ts';
import { useDefaultRing } from '../../support/processes/test-cluster.ts';

useDefaultRing();

describe('server settings', () => {
  let dir = '';
  const config = (text: string): string => {
    const file = path.join(dir, 'server.yaml');
    writeFileSync(file, text);
    return file;
  };
  beforeEach(() => {
    dir = mkdtempSync(path.join(tmpdir(), 'ringfs-settings-'));
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  it('prefers flags to variables, these to the config file, and that to defaults', () => {
    const file = config('id: from-file\nreplicas: 2\nlisten: 10.0.0.1:1\nroles: [meta]\n');
    const env = { RINGFS_ID: 'from-env', RINGFS_LISTEN: '10.0.0.2:2', RINGFS_CONFIG: file };
    const values = serverValues(['--id', 'from-flag'], env);
    assert.equal(values.id, 'from-flag');
    assert.equal(values.listen, '10.0.0.2:2');
    assert.equal(values.replicas, 2);
    assert.deepEqual(values.roles, ['meta']);
    assert.equal(values.virtualNodes, 32);
    assert.equal(values.data, undefined);
  });

  it('prefers the key of a flag to that of the config file, and that to the variable', () => {
    const env = { RINGFS_KEY_FILE: 'of-shell' };
    const file = config('key: of-file\n');
    assert.equal(serverValues(['--config', file, '--key', 'of-flag'], env).key, 'of-flag');
    assert.equal(serverValues(['--config', file], env).key, 'of-file');
    assert.equal(serverValues([], { ...env, RINGFS_CONFIG: file }).key, 'of-file');
    assert.equal(serverValues(['--config', config('id: s1\n')], env).key, 'of-shell');
  });

  it('reads a failure domain from a flag, a variable or the config file; the default is none', () => {
    const domain = (args: readonly string[], env = {}): string | undefined => serverValues(args, env).domain;
    assert.equal(domain(['--domain', 'rack-1'], { RINGFS_DOMAIN: 'rack-2' }), 'rack-1');
    assert.equal(domain([], { RINGFS_DOMAIN: 'eu/rack:2' }), 'eu/rack:2');
    assert.equal(domain(['--config', config('domain: rack-3\n')]), 'rack-3');
    assert.equal(domain([]), undefined);
    for (const bad of ['', 'a b', '-x', 'x'.repeat(64)]) {
      assert.throws(() => domain([`--domain=${bad}`]), refusedLine(/up to 63 letters.*rack-2/));
    }
  });

  it('reads peers as a map from the config file', () => {
    const file = config('peers:\n  s1: h1:7400\n  s2: h2:7400\n');
    const { peers } = serverValues(['--config', file]);
    assert.deepEqual(peers, [
      { id: 's1', address: 'h1:7400' },
      { id: 's2', address: 'h2:7400' },
    ]);
  });

  it('refuses an unknown key and lists the known ones', () => {
    for (const key of ['colour', 'config', 'help']) {
      const file = config(`${key}: 3\n`);
      const refusal = cliError(new RegExp(`unknown key '${key}'\nknown keys: .*, replicas, `), 2);
      assert.throws(() => serverValues(['--config', file]), refusal);
    }
  });

  it('refuses a config file that is missing or is not a map', () => {
    assert.throws(() => serverValues(['--config', path.join(dir, 'none')]), cliError(/cannot read/));
    for (const text of ['- a\n- b\n', 'a']) {
      assert.throws(() => serverValues(['--config', config(text)]), cliError(/name: value/, 2));
    }
    assert.equal(serverValues(['--config', config('')]).logLevel, 'info');
  });

  it('names the setting, its source and the allowed values in the error for a bad value', () => {
    assert.throws(() => serverValues(['--replicas', 'many']), refusedLine(/--replicas.*'many'.*1 to 16/));
    assert.throws(
      () => serverValues([], { RINGFS_REPLICAS: 'many' }),
      refusedLine(/'many'.*RINGFS_REPLICAS.*1 to 16/),
    );
    assert.throws(
      () => serverValues(['--config', config('replicas: many\n')]),
      cliError(/server\.yaml: replicas: 'many' is invalid. Write a whole number from 1 to 16/, 2),
    );
  });
});

describe('values', () => {
  it('parses sizes', () => {
    assert.equal(parseSize('512M'), 512 * 2 ** 20);
    assert.equal(parseSize('1.5GiB'), 1.5 * 2 ** 30);
    assert.equal(parseSize('1Gi'), 2 ** 30);
    assert.equal(parseSize('100'), 100);
    for (const bad of ['', 'M', '-1', '5X', '1 2']) {
      assert.throws(() => parseSize(bad), InvalidArgumentError, bad);
    }
  });

  it('parses addresses', () => {
    assert.equal(parseAddress('[::1]:80'), '[::1]:80');
    for (const bad of ['host', 'host:', 'host:0', 'host:65536', ':80', 'a:b:1', 'a b:1']) {
      assert.throws(() => parseAddress(bad), InvalidArgumentError, bad);
    }
  });

  it('refuses duplicate peers and unknown roles', () => {
    assert.throws(() => parsePeers('a=h:1,a=h:2'), /same id/);
    assert.throws(() => parsePeers('a=h:1,b=h:1'), /same address/);
    assert.throws(() => parsePeers('h:1'), /id=host:port/);
    assert.throws(() => parseRoles('meta,disk'), /one of meta, block, gateway/);
  });
});
