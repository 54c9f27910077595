import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { type News, ProblemWatch, toldAfter } from '../../../src/core/alerts/news.ts';
import type { ToldProblem } from '../../../src/gen/ringfs/v1/alerts.ts';

const DELAY = 4;

/** Each word has the topics of one look, and `.` none. `|` is a new leader. */
function messagesOf(looks: string): { at: number; news: News }[] {
  let [watch, told, at] = [new ProblemWatch(), [] as ToldProblem[], 0];
  const messages = [];
  for (const word of looks.split(' ')) {
    if (word === '|') {
      watch = new ProblemWatch();
      continue;
    }
    const topics = [...word.replace('.', '')];
    watch.look(
      topics.map((topic) => ({ topic, what: `${topic} at ${at}`, advice: '' })),
      at,
      DELAY,
    );
    const news = watch.news(told, DELAY);
    if (news !== undefined) {
      messages.push({ at, news });
      told = toldAfter(news);
    }
    at++;
  }
  return messages;
}

const topicsOf = (problems: readonly ToldProblem[]) => problems.map(({ topic }) => topic).join('');
const times = (count: number, word: string) => Array(count).fill(word).join(' ');

describe('the messages about problems', () => {
  for (const [what, looks, expected] of [
    ['leave out a short problem', 'a a a a . a a a a . . . . .', []],
    [
      'join an event and what follows from it',
      `a a ab abc abc abc bc c ${times(5, '.')}`,
      ['4 +abc -', '12 + -abc'],
    ],
    [
      'are not repeated by a new leader',
      `${times(5, 'a')} | ${times(9, 'a')} | ${times(5, '.')}`,
      ['4 +a -', '18 + -a'],
    ],
    ['take a short pause for no end', `${times(5, 'a')} . . . ${times(9, 'a')}`, ['4 +a -']],
    ['do not call all well beside a young problem', `${times(5, 'a')} . . . b b b .`, ['4 +a -', '11 + -a']],
    [
      'wait longer with the end of one of two problems',
      `${times(5, 'ab')} ${times(45, 'a')}`,
      ['4 +ab -', '45 + -b'],
    ],
    [
      'name an ended problem beside a new one',
      `${times(5, 'ab')} a ${times(5, 'ac')}`,
      ['4 +ab -', '10 +c -b'],
    ],
  ] as const) {
    it(what, () => {
      const lines = messagesOf(looks).map(
        ({ at, news }) => `${at} +${topicsOf(news.begun)} -${topicsOf(news.ended)}`,
      );
      assert.deepEqual(lines, expected);
    });
  }

  it('announce each lasting problem once, and then its end, with any changes of the leader', () => {
    for (let seed = 0; seed < 200; seed++) {
      const random = seededRandom(seed);
      const runs = Array.from({ length: 12 }, () => {
        const word = [...'abc'].filter(() => random.below(2) === 0).join('') || '.';
        return `${times(1 + random.below(7), word)}${random.below(4) === 0 ? ' |' : ''}`;
      });
      const looks = `${runs.join(' ')} ${times(DELAY + 1, 'z')} ${times(DELAY + 1, '.')}`;
      const words = looks.split(' ').filter((word) => word !== '|');
      const open = new Set<string>();
      const messages = messagesOf(looks);
      for (const { at, news } of messages) {
        for (const { topic } of news.ended) {
          assert.ok(open.delete(topic) && !words[at]!.includes(topic), `seed ${seed}`);
        }
        for (const { topic } of news.begun) assert.ok(!open.has(topic) && open.add(topic), `seed ${seed}`);
      }
      assert.deepEqual([...open], [], `seed ${seed}`);
      assert.ok(
        messages.some(({ news }) => topicsOf(news.begun).includes('z')),
        `seed ${seed}`,
      );
    }
  });
});
