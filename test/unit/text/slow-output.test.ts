import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { it } from 'node:test';
import { promisify } from 'node:util';

const OUTPUT = new URL('../../../src/text/output.js', import.meta.url);

it('many waits for a pipe leave no listeners, and print no warning', async () => {
  const program = `
    const { write } = await import('${OUTPUT}');
    const before = process.stdout.listenerCount('close');
    for (let i = 0; i < 20; i++) await write(new Uint8Array(1 << 20));
    console.error(process.stdout.listenerCount('close') - before);`;
  const args = ['--input-type=module', '-e', program];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { maxBuffer: 32 << 20 });
  assert.deepEqual([stdout.length, stderr], [20 << 20, '0\n']);
});
