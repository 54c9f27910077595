import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { orLong } from '../../support/long.ts';
import { addCounts } from '../harness/simulator.ts';
import { noCounts, type SimCounts } from './options.ts';
import { profileOptions } from './profiles.ts';
import { runSeed } from './run-seed.ts';
import { runSimulation } from './simulation.ts';

/** Fixed seeds, so that every change is judged by the same runs. `npm run sim` takes new ones. */
const SEEDS: readonly (readonly [profile: string, seeds: number])[] = [
  ['mixed', 17],
  ['crash', 3],
  ['partition', 3],
  ['clock', 3],
  ['stalls', 3],
  ['disk', 3],
  ['membership', 3],
  ['backlog', 2],
  ['sessions', 2],
  ['ahead', 3],
  ['revoked', 3],
  ['refused', 2],
  ['paused', 2],
  ['trees', 3],
  ['shared', 2],
  ['files', 2],
  ['relayed', 2],
  ['looks', 1],
  ['walks', 1],
  ['turns', 1],
  ['lent', 3],
  ['idle', 2],
  ['busy', 1],
  ['pools', 2],
  ['huge', 4],
  ['contended', 1],
  ['queues', 2],
  ['failover', 1],
  ['rests', 2],
  ['gray', 6],
  ['gray-mixed', 3],
  ['calm', 1],
  ['swarm', 9],
  ['wide', 6],
];

/** Seeds that once found a fault, with its description. */
const FAILED_ONCE: readonly (readonly [seed: number, profile: string, what: string])[] = [
  [1167897623, 'mixed', 'a server that had been down did not answer a leader that was added meanwhile'],
  [2154177265, 'mixed', 'the same, with a removal'],
  [4243435545, 'mixed', 'a snapshot failed while the leader’s disk was full, and was never sent again'],
  [2683515224, 'mixed', 'EEXIST revealed a file that a later lookup of another client did not find'],
  [1805267315, 'mixed', 'after a power failure the last member waited for the vote of a removed one'],
  [
    1702054538,
    'mixed',
    'entries were acknowledged although a later leader had replaced them before they were stored',
  ],
  [
    898700519,
    'mixed',
    'renaming a hard link onto its sibling revealed a link that another client did not see yet',
  ],
  [984107829, 'mixed', 'the checker expected a start on a full disk that needed a write'],
  [174, 'mixed', 'the checker treated a rename without effect as one that can never have an effect'],
  [1991314859, 'shared', 'a leased reply lacked a change that was applied during its read barrier'],
  [3428765557, 'ahead', 'the cache took the moved file of a rename from a name that was in use again'],
  [2143434170, 'revoked', 'a change was answered ahead of a commit that was queued but not sent'],
  [269127064, 'revoked', 'a rename without effect relied on no delegation, and had an effect later'],
  [3576857219, 'ahead', 'the checker forgot an inode number that only an answer in doubt had shown'],
  [366418569, 'trees', 'the checker forgot the cover of a directory whose own delegation had ended'],
  [2079483280, 'trees', 'the checker ended a cover below a delegation that had moved'],
  [11503420, 'walks', 'the checker took two changes at one instant for one that was applied twice'],
  [3282050613, 'walks', 'the same, with two links of one file that were renamed to one name'],
  [116, 'mixed', 'timers that fired early were set again without end'],
  [2033512205, 'files', 'a relay forwarded a grant after the answer to the batch that gave it back'],
  [1331869477, 'trees', 'two changes of one client had the same time'],
  [974764740, 'trees', 'a rename was overtaken, and then moved a covered directory in place of a file'],
  [960212720, 'paused', 'a replay gave up when another client changed its unfinished conflict copy'],
  [1693295051, 'failover', 'a listing was cached without a write that was made while it waited'],
  [2970810700, 'failover', 'an old listing hid the file of an unlink, which was then changed ahead'],
  [998224359, 'swarm', 'the checker let a file without a trace be made again, but not be written again'],
  [4145672864, 'swarm', 'an overtaken answer brought an older state of a displaced inode'],
  [1551271354, 'swarm', 'a file revealed an unlink while another client still cached its directory'],
  [3185378741, 'wide', 'an error for the second send of an applied commit left the old state in the cache'],
  [940067658, 'refused', 'a commit that waited at the leader overtook the replay of a withdrawn batch'],
  [3093085818, 'gray', 'a server was blamed when all links lost full frames, by an old report of another'],
];

describe('the simulated metadata cluster', () => {
  for (const [profile, most] of SEEDS) {
    const seeds = orLong(Math.ceil(most / 3), most);
    it(`keeps its promises: ${profile}, ${seeds} seeds`, async (t) => {
      const total = noCounts();
      for (let seed = 1; seed <= seeds; seed++) addCounts(total, await runSeed(seed, profile));
      t.diagnostic(JSON.stringify(total));
      assert.equal(total.undecided, 0);
      assert.ok(total.operations > 40 * seeds, `${total.operations} operations`);
      if (profile === 'busy') assert.ok(total.changesAhead > 100, `${total.changesAhead} changes ahead`);
      if (profile === 'contended' || profile === 'queues') {
        assert.ok(total.locksAhead > 30, `${total.locksAhead} locks ahead`);
      }
      if (profile === 'relayed') assert.ok(total.relayed > 0, 'no follower carried a stream');
      if (profile === 'backlog') assert.ok(total.backlogReads > 0, 'no follower needed the backlog');
      if (profile !== 'mixed') return;
      // A simulation without faults proves nothing.
      const rare: readonly (keyof SimCounts)[] = [
        'undecided',
        'replayed',
        'conflicts',
        'doubts',
        'sessionsLost',
        'refusedStarts',
        'backlogReads',
        'grayFaults',
      ];
      for (const name of Object.keys(total) as (keyof SimCounts)[]) {
        if (!rare.includes(name)) assert.ok(total[name] >= orLong(1, 5), `${name}: ${total[name]}`);
      }
    });
  }

  for (const [at, profile] of ['lent', 'pools', 'queues', 'idle', 'rivals', 'huge'].entries()) {
    it(`keeps its promises under random policies: ${profile}`, async () => {
      const policies = { foolishLeaders: 1, foolishHolders: 0.5, mechanismsOff: 0.2 };
      for (let i = 0; i < orLong(1, 10); i++) await runSeed(10 * at + i, profile, policies);
    });
  }

  for (const [seed, profile, what] of FAILED_ONCE) {
    it(`seed ${seed}: ${what}`, async () => {
      await runSeed(seed, profile);
    });
  }

  it('repeats a run exactly for the same seed, and differs for another one', async () => {
    const digests = new Set<string>();
    for (const seed of [1, 2]) {
      const { digest } = await runSimulation(seed, profileOptions('mixed'));
      assert.equal((await runSimulation(seed, profileOptions('mixed'))).digest, digest, `seed ${seed}`);
      digests.add(digest);
    }
    assert.equal(digests.size, 2);
  });
});
