/** Each case has a process of its own, because it changes how its main thread is scheduled. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { SCHED_IDLE, SCHED_OTHER } from '../../../../src/io/os/scheduling/scheduler.ts';
import { reasonNotToYield } from '../../../support/processes/scheduling.ts';

const SCHED_BATCH = 3;
const urlOf = (name: string): string => new URL(`../../../../src/io/os/${name}.js`, import.meta.url).href;

const PRELUDE = `
  import { execFileSync, spawn } from 'node:child_process';
  import { once } from 'node:events';
  import { readFileSync } from 'node:fs';
  import { getPriority, setPriority } from 'node:os';
  import { cpuOfThread } from '${urlOf('process-state')}';
  import { CpuYielder } from '${urlOf('scheduling/cpu-yielder')}';
  import { linuxScheduler } from '${urlOf('scheduling/scheduler')}';
  const field = (number) => Number(readFileSync('/proc/thread-self/stat', 'latin1').split(') ')[1].split(' ')[number - 3]);
  const policy = () => field(41);
  const cpus = () => /Cpus_allowed_list:\\s(.*)/.exec(readFileSync('/proc/self/status', 'latin1'))[1];
  const [first, last] = [0, -1].map((at) => cpus().split(/[-,]/).at(at));
  const sleeperOn = async (cpu) => {
    const child = spawn('taskset', ['-c', cpu, 'sh', '-c', 'echo; read line']);
    await once(child.stdout, 'data');
    return child.pid;
  };
  const yielder = new CpuYielder();
  // The watchdog may end any single handoff early.
  const policiesInside = () => [...new Set(Array.from({ length: 50 }, () => yielder.yieldTo(policy)))];
  setInterval(() => {}, 1000);
`;

/** Runs the body of a function, and returns its result. */
function inProcess(body: string, ...before: string[]): unknown {
  const script = `${PRELUDE} console.log(JSON.stringify(await (async () => {${body}})())); process.exit();`;
  const args = [...before, process.execPath, '--input-type=module', '--eval', script];
  return JSON.parse(execFileSync('env', args, { encoding: 'utf8', timeout: 120_000 }));
}

describe('yielding the CPU', { skip: reasonNotToYield() }, () => {
  it('has SCHED_IDLE only during the wake, also if that throws, and keeps the nice value', () => {
    const seen = inProcess(`
      setPriority(-3);
      const seen = [policiesInside(), await yielder.start(), Math.max(...policiesInside()), policy()];
      try { yielder.yieldTo(() => { throw 'failed'; }); } catch (thrown) { seen.push(thrown, policy()); }
      yielder.stop();
      return [...seen, policiesInside(), getPriority()];`);
    assert.deepEqual(seen, [
      [SCHED_OTHER],
      true,
      SCHED_IDLE,
      SCHED_OTHER,
      'failed',
      SCHED_OTHER,
      [SCHED_OTHER],
      -3,
    ]);
  });

  it('is ended by the watchdog if the thread does not get to it, after pauses of any length', () => {
    const lowered = inProcess(`
      await yielder.start();
      let lowered = 0;
      for (let pauseMs = 0; pauseMs < 24; pauseMs++) {
        await new Promise((resolve) => setTimeout(resolve, pauseMs));
        yielder.yieldTo(() => { while (policy() === ${SCHED_IDLE}) lowered++; });
      }
      return lowered;`);
    assert.ok(Number(lowered) > 0);
  });

  it('moves to the CPU of another thread, and stays free to move on', () => {
    const seen = inProcess(`
      await yielder.start();
      const before = cpus();
      const seen = [];
      for (const cpu of [first, last, first]) {
        const thread = await sleeperOn(cpu);
        // The kernel may move this thread again at any time.
        let hits = 0;
        for (let i = 0; i < 20; i++) hits += (await yielder.join(thread)) && field(39) === Number(cpu);
        seen.push((await cpuOfThread(thread)) === Number(cpu) && hits > 0 && cpus() === before);
      }
      return [...seen, await yielder.join(2 ** 30)];`);
    assert.deepEqual(seen, [true, true, true, false]);
  });

  it('is unbound by the watchdog if the thread does not get to it, as behind a real-time thread', () => {
    const stalls = inProcess(`
      const before = cpus();
      const real = linuxScheduler();
      let stalls = 0;
      const setMask = (thread, mask) => {
        const isSet = real.setMask(thread, mask);
        while (cpus() !== before) stalls++;
        return isSet;
      };
      const stalling = new CpuYielder(() => ({ ...real, setMask }));
      await stalling.start();
      const threads = [await sleeperOn(first), await sleeperOn(last)];
      for (let i = 0; i < 20; i++) await stalling.join(threads[i % 2]);
      return stalls;`);
    assert.ok(Number(stalls) > 0);
  });

  it('keeps the CPUs and the policy that the operator sets later', () => {
    const seen = inProcess(`
      await yielder.start();
      const thread = await sleeperOn(last);
      execFileSync('taskset', ['-cp', first, String(process.pid)]);
      execFileSync('chrt', ['--batch', '--pid', '0', String(process.pid)]);
      return [await yielder.join(thread), cpus() === first, policiesInside(), policy()];`);
    assert.deepEqual(seen, [false, true, [SCHED_BATCH], SCHED_BATCH]);
  });

  for (const nice of ['0', '-40']) {
    it(`does not begin without the right to leave SCHED_IDLE, below nice -n ${nice}`, () => {
      const unprivileged = [
        'nice',
        '-n',
        nice,
        'prlimit',
        '--nice=0',
        'setpriv',
        '--bounding-set=-sys_nice',
        '--inh-caps=-sys_nice',
      ];
      const seen = inProcess('return [await yielder.start(), policiesInside(), policy()];', ...unprivileged);
      assert.deepEqual(seen, [false, [SCHED_OTHER], SCHED_OTHER]);
    });
  }
});
