import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Program, runSpool, type Spool } from '../../support/meta/spools.ts';

const LOAD = { files: 40, pauseMs: 0, roundTripMs: 1, syncMs: 2 };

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

/** The time with delegations must be at most `ratioMax` of the time with plain commits. */
function compare(name: string, spool: Spool, mounts: number, ratioMax: number, load = {}): void {
  it(`${mounts} mounts, ${name}: at most ${ratioMax}`, async (t) => {
    const plain = await runSpool(spool, { ...LOAD, ...load, mounts }, false);
    const delegated = await runSpool(spool, { ...LOAD, ...load, mounts }, true);
    const ratio = delegated.ms / plain.ms;
    t.diagnostic(`ratio ${ratio.toFixed(2)}`);
    assert.ok(ratio <= ratioMax, JSON.stringify({ plain, delegated }));
  });
}

describe('the time of a spool, against plain commits', () => {
  // Commits are faster here. These runs last a few seconds, and pay for a trial of slices.
  compare('synced files', ONE_DIRECTORY, 4, 1.02, { files: 200 });
  compare('synced maildir', MAILDIR, 4, 1.02, { files: 200 });

  compare('synced queue', { ...MAILDIR, take }, 4, 0.9, { files: 200 });
  compare('synced files', ONE_DIRECTORY, 2, 0.9, { files: 150 });
  compare('synced maildir', MAILDIR, 3, 0.9, { files: 100 });
  compare('synced maildir', MAILDIR, 2, 0.7);
  compare('synced maildir with links', LINKED_MAILDIR, 2, 0.7);
});

it('a producer gets no delegations of new files that consumers would recall', async () => {
  const { recalls } = await runSpool(
    { ...MAILDIR, take },
    { ...LOAD, files: 20, mounts: 4, pauseMs: 20 },
    true,
  );
  assert.ok(recalls < 0.8, `${recalls} recalls for each file`);
});
