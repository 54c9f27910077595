import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { modeOf } from '../../../../src/daemon/local-cluster/up-mode.ts';
import { saveCluster, type UpOptions, upOptions } from '../../../../src/daemon/local-cluster/up-options.ts';
import { cliError } from '../../../support/cli/cli-errors.ts';
import { upFlags } from '../../../support/cli/command-line.ts';

describe('ringfs up --mode', () => {
  let dir: string;
  beforeEach(() => {
    dir = mkdtempSync(path.join(tmpdir(), 'ringfs-mode-'));
  });
  afterEach(() => rmSync(dir, { recursive: true }));
  const options = (...args: string[]): UpOptions => upOptions(upFlags('--data', dir, ...args), () => 'id');
  /** Starts with these flags, as far as the data directory shows it. */
  const start = (...args: string[]): string => {
    const chosen = options(...args);
    saveCluster(chosen);
    const shown = chosen.cluster.servers.map(
      ({ id, blocksOnly, joins }) =>
        `${id}${blocksOnly === true ? ' blocks' : ''}${joins === true ? ' joins' : ''}`,
    );
    return `${modeOf(chosen.cluster)}: ${shown.join(', ')}`;
  };

  it('grows step by step, and remembers the mode', () => {
    assert.equal(start('--mode', 'basic', '--base-port', '9000'), 'basic: s1');
    assert.equal(start(), 'basic: s1');
    assert.equal(start('--mode', 'replicated'), 'replicated: s1, s2 blocks joins, s3 blocks joins');
    assert.equal(start('--mode', 'raft'), 'raft: s1, s2 joins, s3 joins');
    assert.equal(start('--base-port', '9000'), 'raft: s1, s2 joins, s3 joins');
    assert.equal(options().cluster.servers[2]?.address, '127.0.0.1:9002');
    assert.equal(options().cluster.replicas, 3);
    assert.throws(() => options('--mode', 'basic'), cliError(/raft, which cannot become basic/));
    assert.throws(() => options('--base-port', '9100'), cliError(/servers keep their ports/));
  });

  it('grows from a new replicated cluster, and from basic to raft', () => {
    assert.equal(
      start('--mode', 'replicated', '--nodes', '4'),
      'replicated: s1, s2 blocks, s3 blocks, s4 blocks',
    );
    assert.equal(start('--mode', 'raft'), 'raft: s1, s2 joins, s3 joins, s4 joins');
  });

  it('refuses what cannot work', () => {
    assert.throws(() => options('--mode', 'basic', '--nodes', '2'), cliError(/has one server, not 2/, 2));
    assert.throws(() => options('--mode', 'raft', '--nodes', '1'), cliError(/needs more than one/, 2));
    assert.equal(start('--nodes', '1'), 'basic: s1');
    assert.throws(() => options('--mode', 'raft'), cliError(/1 copy of each block.*copy the files/s));
  });
});
