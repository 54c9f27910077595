import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { parseSwitches, SWITCHES } from '../../../../src/io/unstable/switches.ts';

describe('RINGFS_DISABLE', () => {
  it('takes names as people type them', () => {
    assert.deepEqual(parseSwitches(''), []);
    assert.deepEqual(parseSwitches(' direct-io, grpc-window,direct-io,'), ['grpc-window', 'direct-io']);
    assert.deepEqual(parseSwitches('all'), SWITCHES);
  });

  it('refuses an unknown name, also beside "all"', () => {
    assert.throws(() => parseSwitches('all,grpc'), /unknown name "grpc"; the names are all, grpc-framing/);
  });

  it('has the names of the manual', () => {
    const page = readFileSync(`${import.meta.dirname}/../../../../../docs/internals/performance.md`, 'utf8');
    assert.deepEqual(
      [...page.matchAll(/^\| `([\w-]+)`/gm)].map(([, name]) => name),
      SWITCHES,
    );
  });
});
