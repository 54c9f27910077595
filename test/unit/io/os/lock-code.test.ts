import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

const CAP_IPC_LOCK = 14n;
const MODULE = new URL('../../../../src/io/os/lock-code.js', import.meta.url);

/** Calls `lockCode` in a process of its own, which `wrapper` starts. */
function lockedBy(...wrapper: [string, ...string[]]) {
  const script = `import('${MODULE}').then(({ lockCode }) =>
    console.log(lockCode() + '\\n' + fs.readFileSync('/proc/self/smaps', 'latin1')))`;
  const output = execFileSync(wrapper[0], [...wrapper.slice(1), process.execPath, '-e', script]).toString();
  const [result, ...mappings] = output.split(/\n(?=[\da-f]+-)/);
  const locked = mappings.filter((mapping) => /^VmFlags:.* lo /m.test(mapping));
  return {
    isLocked: result === 'true',
    locked,
    code: mappings.filter((mapping) => / r-xp .* \//.test(mapping)),
  };
}

const capabilities = /^CapEff:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'latin1'))![1];
const isInitialNamespace = readFileSync('/proc/self/uid_map', 'latin1').includes('4294967295');
const mayLock = isInitialNamespace && ((BigInt(`0x${capabilities}`) >> CAP_IPC_LOCK) & 1n) === 1n;

test('a process with the right to lock memory keeps all its code there, and locks no heap', () => {
  const { isLocked, locked, code } = lockedBy('env');
  assert.ok(isLocked || !mayLock);
  assert.ok(code.length > 0);
  assert.equal(
    code.every((mapping) => locked.includes(mapping)),
    isLocked,
  );
  for (const mapping of locked) assert.match(mapping, /^.* \//);
});

test('a process without that right is told so, and goes on', () => {
  const unprivileged = mayLock ? ['setpriv', '--bounding-set=-ipc_lock', '--inh-caps=-ipc_lock'] : [];
  const { isLocked, locked } = lockedBy('prlimit', '--memlock=0', ...unprivileged);
  assert.deepEqual([isLocked, locked], [false, []]);
});
