import assert from 'node:assert/strict';
import { it } from 'node:test';
import { coreLimit } from '../../../../src/io/os/core-limit.ts';

const NONE = Number.POSITIVE_INFINITY;
const v1 = (folder: string, quota: number) => ({
  [`cpu${folder}/cpu.cfs_quota_us`]: `${quota}\n`,
  [`cpu${folder}/cpu.cfs_period_us`]: '100000\n',
});

const MACHINES: [string, string, Record<string, string>, number][] = [
  ['no control groups', '', {}, NONE],
  ['no quota', '0::/a\n', { 'a/cpu.max': 'max 100000\n' }, NONE],
  ['a container', '0::/\n', { 'cpu.max': '150000 100000\n' }, 1.5],
  [
    'a slice of systemd',
    '0::/a/b\n',
    { 'a/cpu.max': '200000 100000\n', 'a/b/cpu.max': '400000 100000\n' },
    2,
  ],
  ['version 1', '3:memory:/m\n2:cpu:/a\n0::/\n', { ...v1('', -1), ...v1('/a', 100_000), ...v1('/m', 1) }, 1],
  ['a container of version 1', '2:cpu,cpuacct:/docker/f00\n', v1('', 300_000), 3],
];

for (const [name, groups, files, cores] of MACHINES) {
  it(`the limit of cores with ${name} is ${cores}`, () => {
    const read = (file: string) =>
      file === '/proc/self/cgroup' ? groups : (files[file.replace('/sys/fs/cgroup/', '')] ?? '');
    assert.equal(coreLimit(read), cores);
  });
}
