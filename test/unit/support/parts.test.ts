import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { REPOSITORY } from '../../support/releases/fixtures.ts';

/** These layers have commands of their own. */
const SEPARATE = /^(conformance|containers|store|systemd)\//;

const read = (file: string): string => readFileSync(path.join(REPOSITORY, file), 'utf8');

const listedIn = (list: string) => read(`test/${list}`).match(/^[^#\n].*/gm)!;

/** The sources of the files that scripts/test.sh selects for a part. */
function filesOf(part: 'main' | 'matrix'): string[] {
  const layers = read('scripts/test.sh')
    .match(/(?<=^ +tests ).*/gm)!
    .flatMap((line) => line.split(' '));
  const env = { PATH: process.env['PATH'], PART: part };
  return execFileSync('sh', ['scripts/list-tests.sh', ...layers], { cwd: REPOSITORY, env, encoding: 'utf8' })
    .trim()
    .split('\n')
    .map((file) => file.replace(/^dist\/test\/(.*)js$/, '$1ts'));
}

it('each test file is in exactly one of npm test and the matrix', () => {
  const all = readdirSync(path.join(REPOSITORY, 'test'), { recursive: true, encoding: 'utf8' });
  const wanted = all.filter((file) => file.endsWith('.test.ts') && !SEPARATE.test(file));
  assert.deepEqual([...filesOf('main'), ...filesOf('matrix')].sort(), wanted.sort());
});

it('each line of main.txt and matrix.txt moves a test file to that part', () => {
  const hasClusters = (file: string) => /^(posix|integration)\//.test(file);
  assert.deepEqual(filesOf('main').filter(hasClusters).sort(), listedIn('main.txt').sort());
  const inMemory = filesOf('matrix').filter((file) => !hasClusters(file));
  assert.deepEqual(inMemory.sort(), listedIn('matrix.txt').sort());
});
