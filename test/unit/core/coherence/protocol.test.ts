import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  ACCESS,
  DELEGATION,
  type DelegationState,
  FILES,
  hasRow,
  isRecalled,
} from '../../../../src/core/coherence/protocol.ts';
import { step, type Table } from '../../../../src/core/coherence/table.ts';

/** All transitions of a table, with the ignored events. */
function edgesOf<State extends string, Event extends string, Effect extends string>(
  table: Table<State, Event, Effect>,
) {
  return (Object.keys(table) as State[]).flatMap((from) =>
    (Object.keys(table[from]) as Event[]).map((event) => {
      const [to, ...effects] = step(table, from, event);
      return { from, event, to, effects, name: `${event} in ${from}` };
    }),
  );
}

for (const [name, table] of Object.entries<Table<string, string, string>>({ DELEGATION, ACCESS, FILES })) {
  describe(name, () => {
    const states = Object.keys(table);
    const edges = edgesOf(table);

    it('leads from each state to each other one', () => {
      for (const start of states) {
        const reached = new Set([start]);
        for (const state of reached) for (const { from, to } of edges) if (from === state) reached.add(to);
        assert.deepEqual(reached, new Set(states), start);
      }
    });

    it('stops at each event that a state does not list', () => {
      for (const state of states) {
        for (const { event } of edges.filter((edge) => !(edge.event in table[state]!))) {
          assert.throws(() => step(table, state, event), {
            message: `event ${event} is impossible in state ${state}`,
          });
        }
      }
    });
  });
}

it('each transition of a delegation keeps the rules of the protocol', () => {
  const isPending = (state: DelegationState) => state === 'Proposed' || state === 'Granting';
  const isWatched = (state: DelegationState) => isRecalled(state) && state !== 'Revoking';
  for (const { from, event, to, effects, name } of edgesOf(DELEGATION)) {
    const enters = (holds: (state: DelegationState) => boolean) => !holds(from) && holds(to);
    const leaves = (holds: (state: DelegationState) => boolean) => holds(from) && !holds(to);
    // Only the log writes and deletes rows, and a recall is never taken back.
    assert.equal(enters(hasRow), event === 'grant' || event === 'inherit', name);
    assert.equal(leaves(hasRow), event === 'end', name);
    assert.ok(!leaves(isRecalled) || event === 'end', name);
    assert.ok(isRecalled(to) || (event !== 'recall' && event !== 'handOver'), name);
    const expected = {
      sendGrant: from === 'Granting' && event === 'leasesRecalled',
      sendRecall: enters(isRecalled),
      wakeGrantee: leaves(isPending),
      watchHolder: enters(isWatched),
      reportContention: event === 'recall' && from !== to,
      revoke: enters((state) => state === 'Revoking'),
      release: leaves(hasRow),
    };
    const due = Object.entries(expected).flatMap(([effect, isDue]) => (isDue ? effect : []));
    assert.deepEqual(effects.toSorted(), due.toSorted(), name);
  }
});

it('clients can end or recall a delegation in each state that has a row', () => {
  for (const state of (Object.keys(DELEGATION) as DelegationState[]).filter(hasRow)) {
    for (const event of ['end', 'recall', 'handOver']) {
      assert.ok(event in DELEGATION[state], `${event} in ${state}`);
    }
  }
});

it('a directory is shared only after a flush, and exclusive again only after a recall', () => {
  for (const { from, event, to, effects, name } of edgesOf(ACCESS)) {
    const entered = from === to ? undefined : to;
    assert.ok(
      entered !== 'Shared' || (from !== 'Upgrading' && ['flushed', 'takeOffer'].includes(event)),
      name,
    );
    assert.ok(entered !== 'Exclusive' || event === (from === 'Upgrading' ? 'leasesRecalled' : 'end'), name);
    assert.equal(effects.includes('noteFlush'), entered === 'Shared', name);
    assert.equal(effects.includes('recallLeases'), entered === 'Upgrading', name);
    assert.equal(effects.includes('awaitFlush'), event === 'downgrade' && to !== 'Shared', name);
  }
  for (const [state, events] of Object.entries(ACCESS)) {
    assert.ok('flushed' in events, `a late answer in ${state}`);
  }
});

it('shared files are exclusive again only after the recall of all', () => {
  for (const { from, event, to, effects, name } of edgesOf(FILES)) {
    const mayEnd = event === 'end' || (from === 'FilesUpgrading' && event === 'leasesRecalled');
    assert.equal(from !== to && to === 'FilesExclusive', mayEnd, name);
    assert.equal(effects.includes('recallAllFiles'), event === 'upgrade', name);
    assert.ok(event !== 'keep' || to === 'FilesShared', name);
    assert.ok(to !== 'FilesUpgrading' || event === 'upgrade', name);
  }
});
