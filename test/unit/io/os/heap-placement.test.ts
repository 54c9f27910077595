import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { mayReserveAddresses, unmappedRanges } from '../../../../src/io/os/heap-placement.ts';

const SCRIPT = `
  import { execFileSync } from 'node:child_process';
  import { once } from 'node:events';
  import { readFileSync } from 'node:fs';
  import { Worker } from 'node:worker_threads';
  import { keepHeapTogether } from '${new URL('../../../../src/io/os/heap-placement.js', import.meta.url)}';
  const starts = () => readFileSync('/proc/self/maps', 'latin1').match(/^\\w+(?=-\\w+ rw)/gm);
  const gibibytes = () => new Set(starts().map((start) => Math.floor(parseInt(start, 16) / 2 ** 30))).size;
  keepHeapTogether();
  const before = gibibytes();
  const objects = Array.from({ length: 2e6 }, (_, n) => ({ n }));
  const places = gibibytes() - before;
  // These need addresses too.
  new WebAssembly.Memory({ initial: 1 });
  await once(new Worker('', { eval: true, execArgv: [] }), 'exit');
  execFileSync('true');
  console.log(objects.length && places);
`;

/** Whether 60 MiB of new objects lie in a few places. */
function isTogether(...before: string[]): boolean {
  const args = [...before, process.execPath, '--input-type=module', '--eval', SCRIPT];
  return Number(execFileSync('env', args, { encoding: 'utf8' })) < 60;
}

describe('the placement of the heap', () => {
  it('keeps new pages together, in both layouts of the kernel', () => {
    for (const before of [[], ['prlimit', '--stack=unlimited']]) {
      assert.ok(isTogether(...before) || !mayReserveAddresses());
    }
  });

  it('leaves a limit on addresses to the program', () => {
    const script = `${SCRIPT}; console.log(/VmSize:\\s+(\\d+)/.exec(readFileSync('/proc/self/status'))[1])`;
    const args = [`--as=${2 ** 45}`, process.execPath, '--input-type=module', '--eval', script];
    const sizeKib = Number(execFileSync('prlimit', args, { encoding: 'utf8' }).split('\n')[1]);
    assert.ok(sizeKib * 1024 < 2 ** 37, `${sizeKib} KiB`);
  });

  it('finds the ranges between mappings', () => {
    const between = (...mappings: string[]) =>
      unmappedRanges(mappings.map((range) => `${range} rw-p 0 00:00 0 /a-b c\n`).join(''), {
        start: 0x10,
        end: 0x90,
      }).map(({ start, end }) => `${start.toString(16)}-${end.toString(16)}`);
    assert.deepEqual(between(), ['10-90']);
    assert.deepEqual(between('00-08', '20-30', '30-40', 'a0-b0', 'c0-d0'), ['10-20', '40-90']);
    assert.deepEqual(between('00-20', '80-a0'), ['20-80']);
    assert.deepEqual(between('00-a0'), []);
  });
});
