/** Mounts in the foreground, for tests of their keepers. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { ownProgram } from '../../../mount/keeper/kept-program.ts';
import { RINGFS_SCRIPT, sh, shAsync, type TestCluster } from './test-cluster.ts';

export const CLONE = path.dirname(RINGFS_SCRIPT);

/** A copy of the program, as a package would install it. */
export function install(): { readonly ringfs: string; readonly overwrite: (prefix: string) => void } {
  const root = fs.mkdtempSync(path.join(tmpdir(), 'package-'));
  for (const name of [...ownProgram().files, 'dist/cli/keeper.cjs', 'ringfs']) {
    fs.cpSync(path.join(CLONE, name), path.join(root, name));
  }
  fs.symlinkSync(path.join(CLONE, 'node_modules'), path.join(root, 'node_modules'));
  const file = path.join(root, 'dist/cli/program.cjs');
  const text = fs.readFileSync(file, 'utf8');
  return {
    ringfs: path.join(root, 'ringfs'),
    overwrite: (prefix) => fs.writeFileSync(file, `"use strict";${prefix};${text}`),
  };
}

export const exitOf = async (child: ChildProcess): Promise<unknown> =>
  child.exitCode ?? (await once(child, 'exit'))[0];

export function keptMounts(cluster: () => TestCluster) {
  async function foreground(ringfs: string, at: string, ...more: string[]): Promise<ChildProcess> {
    const args = ['mount', cluster().addresses.join(), at, '-f', '-o', `nosharecache,log=${at}.log`, ...more];
    const child = spawn(ringfs, args, { stdio: ['ignore', 'pipe', 'ignore'] });
    assert.match(String(await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])), /^ready/);
    return child;
  }

  async function mount(
    t: TestContext,
    options = 'rw',
    ringfs = RINGFS_SCRIPT,
  ): Promise<[string, ChildProcess]> {
    const at = fs.mkdtempSync(path.join(tmpdir(), 'm'));
    t.after(() => sh(`umount -icfl ${at} || true`));
    return [at, await foreground(ringfs, at, '-o', options)];
  }

  /** A file is open and locked during `work`, and takes a write before and after it. */
  async function underWriter(at: string, work: () => Promise<unknown>): Promise<void> {
    const name = path.basename(fs.mkdtempSync(`${at}/`));
    const script = 'exec 3>>log; flock 3; echo before >&3; echo; read line; echo after >&3';
    const writer = spawn('sh', ['-ec', script], { cwd: path.join(at, name) });
    await once(writer.stdout, 'data');
    try {
      await work();
      await shAsync(`! flock -n ${cluster().path(name, 'log')} true`);
    } finally {
      writer.stdin.end('\n');
    }
    assert.equal(await exitOf(writer), 0);
    assert.equal(fs.readFileSync(cluster().path(name, 'log'), 'utf8'), 'before\nafter\n');
  }

  return { foreground, mount, underWriter };
}
