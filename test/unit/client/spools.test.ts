import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Program, runSpool, type Spool } from '../../support/meta/spools.ts';

const LOAD = { files: 150, pauseMs: 0, roundTripMs: 1, syncMs: 2 };

const MAILDIR: Spool = {
  async deliver(program, name) {
    await program.write('tmp', name, true);
    await program.move('tmp', 'new', name);
  },
};

const ONE_DIRECTORY: Spool = {
  async deliver(program, name) {
    await program.write('new', name, true);
    await program.sync('new');
  },
};

const LINKED_MAILDIR: Spool = {
  async deliver(program, name) {
    await program.write('tmp', name, true);
    await program.link('tmp', 'new', name);
    await program.unlink('tmp', name);
  },
};

async function take(program: Program, name: string): Promise<boolean> {
  if (!(await program.move('new', 'cur', name))) return false;
  await program.read('cur', name);
  await program.unlink('cur', name);
  return true;
}

describe('writers that sync each file lose at most a tenth against plain commits', () => {
  for (const [name, spool, mounts] of [
    ['one directory', ONE_DIRECTORY, 2],
    ['one directory', ONE_DIRECTORY, 4],
    ['a maildir', MAILDIR, 4],
    ['a maildir with links', LINKED_MAILDIR, 2],
    ['a queue', { ...MAILDIR, take }, 4],
  ] as const) {
    it(`${mounts} mounts in ${name}`, async (t) => {
      const plain = await runSpool(spool, { ...LOAD, mounts }, false);
      const delegated = await runSpool(spool, { ...LOAD, mounts }, true);
      const ratio = delegated.ms / plain.ms;
      t.diagnostic(`ratio ${ratio.toFixed(2)}`);
      assert.ok(ratio <= 1.1, JSON.stringify({ plain, delegated }));
    });
  }
});

it('a producer gets no delegations of new files that consumers would recall', async () => {
  const { recalls } = await runSpool(
    { ...MAILDIR, take },
    { ...LOAD, files: 20, mounts: 4, pauseMs: 20 },
    true,
  );
  assert.ok(recalls < 0.8, `${recalls} recalls for each file`);
});
