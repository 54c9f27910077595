/** The options `hard` and `bg`, on a server that stands still or is down. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { ServerGroup } from '../support/processes/server-group.ts';
import { UserMachine } from '../support/processes/user-machine.ts';

/** `set -e` would ignore a command after `!`, hence `fails`. */
const FUNCTIONS = `fails() { if "$@"; then return 1; fi; }
ended() { fails grep -q '^State:.[^Z]' /proc/$1/status; }
workers() { grep -ho '"pid":[0-9]*' "$@" | cut -d: -f2 | uniq; }
await() { for _ in $(seq 900); do eval "$1" >/dev/null 2>&1 && return; sleep 0.1; done; echo "in vain: $1" >&2; return 1; }
`;

/** Opens a file, prints its pid, and runs a statement when the file `go` exists. */
const JOB = `
import mmap, os, sys, time
file, flags, go, statement = sys.argv[1:]
fd = os.open(file, os.O_RDWR | os.O_CREAT | eval(flags))
print(os.getpid(), flush=True)
while not os.path.exists(go): time.sleep(0.05)
exec(statement)
print('done', flush=True)
`;

describe('a mount in an outage', () => {
  let machine: UserMachine;
  let group: ServerGroup;
  let server: number;
  const start = async (): Promise<void> => {
    const started = group.start('s1', { flags: ['--replicas', '1', '--root-owner', '65534:65534'] });
    await started.ready();
    server = started.child.pid!;
  };
  async function frozen<T>(work: () => Promise<T>): Promise<T> {
    process.kill(server, 'SIGSTOP');
    return await work().finally(() => process.kill(server, 'SIGCONT'));
  }

  before(async () => {
    [machine, group] = await Promise.all([UserMachine.start(), ServerGroup.make(1)]);
    await start();
    writeFileSync(`${machine.home}/job.py`, JOB);
    await machine.run(
      'root',
      `cd .system; mkdir upper work
      mount -t overlay none -o lowerdir=/usr/sbin,upperdir=upper,workdir=work /usr/sbin
      for helper in mount umount; do ln -sf $CLONE/$helper.ringfs /usr/sbin/$helper.ringfs; done`,
    );
  });
  after(async () => {
    await machine.attempt('root', 'for dir in root/*/; do ringfs umount --force $dir || true; done');
    await machine.attempt(
      'user',
      'for dir in user/hard user/soft user/bg; do ringfs umount --force $dir || true; done',
    );
    await group.close();
    await machine.remove();
  });

  for (const who of ['root', 'user'] as const) {
    const run = (script: string): Promise<string> =>
      machine.run(who, `${FUNCTIONS}mkdir -p ${who}; cd ${who}\n${script}`);
    const mount = (dir: string, options: string): string =>
      `mkdir ${dir} 2>/dev/null || true; ringfs mount ${group.addresses()} ${dir} -o nosharecache,log=${dir}.log,${options}`;
    const job = (name: string, statement: string, flags = '0'): string =>
      `python3 ../job.py hard/${who}/${name} ${flags} go "${statement}" >${name}.out 2>&1 & await 'test -s ${name}.out'`;
    const pidOf = (name: string): string => `$(head -n 1 ${name}.out)`;
    const hasEnded = (name: string): string => `await "ended ${pidOf(name)}"`;

    it(`of ${who} with hard lets calls wait, also over a takeover, until a signal ends them`, async () => {
      await run(`${mount('hard', `hard,timeout=2${who === 'root' ? ',durable=always' : ''}`)}; ${mount('soft', 'timeout=5')}
        mkdir soft/${who}; head -c 200000 /dev/urandom >soft/${who}/direct; sync soft/${who}/direct
        ${job('synced', "os.write(fd, b'x' * 100000); os.fsync(fd)")}
        ${job('named', `os.mkdir('hard/${who}/made')`)}
        ${job('killed', "os.write(fd, b'kept'); os.mkdir('wrote'); os.fsync(fd)")}
        ${job('exits', "os.write(fd, b'kept'); os._exit(0)")}
        ${job('direct', 'os.readv(fd, [mmap.mmap(-1, 4096)])', 'os.O_DIRECT')}`);
      await frozen(async () => {
        // The failure on the soft mount shows that the timeout of the hard one is over.
        const outlast =
          "fails mkdir soft/late; fails grep -v '^[0-9]*$' synced.out named.out killed.out direct.out";
        await run(`touch go; ${outlast}`);
        await run(
          `kill ${pidOf('killed')} ${pidOf('direct')}; ${['killed', 'direct', 'exits'].map(hasEnded).join('\n')}`,
        );
        await run(
          `kill -9 $(workers hard.log); await 'grep -q "taking the mount over" hard.log'; ${outlast}`,
        );
      });
      await run(`await 'grep -q done synced.out'; await 'grep -q done named.out'; ringfs umount hard`);
      // A first write waits for the leader if the lease has ended before it, as under load.
      const killed = await run('test -d wrote && printf kept || true');
      const seen = await run(`cd soft/${who}; cat killed; printf ,; cat exits; wc -c <synced; ls -d made`);
      assert.equal(seen, `${killed},kept100000\nmade\n`);
    });

    it(`of ${who} with hard can be unmounted, by force if a program waits`, async () => {
      await run(`ringfs umount soft; ${mount('soft', 'hard,timeout=2')}; ${mount('hard', 'hard,timeout=2')}
        rm go synced.out; ${job('synced', "os.write(fd, b'y'); print('wrote', flush=True); os.fsync(fd)")}`);
      await frozen(() =>
        run(`touch go; await 'grep -q wrote synced.out'
          fails ringfs umount --force hard 2>force.out; ${hasEnded('synced')}
          grep -q 'not all data' force.out; fails findmnt "$PWD/hard"; grep -q Error synced.out
          ${who === 'root' ? 'timeout -s KILL 60 umount "$PWD/soft"' : 'ringfs umount soft'}
          for pid in $(workers soft.log hard.log); do await "ended $pid"; done`),
      );
    });

    if (who === 'root') {
      it('is hard by default, stays so in a remount, and its helper keeps the file of its output', async () => {
        const output = await run(`mkdir -p hard; echo earlier >out
          $CLONE/mount.ringfs ${group.addresses()}:/ $PWD/hard -v -o nosharecache,log=$PWD/hard.log >>out 2>&1
          for word in soft timeout=5; do fails ringfs mount x:1 hard -o remount,$word 2>>out; done
          ringfs mount x:1 hard -o remount,ro; ringfs umount hard >/dev/null; cat out`);
        assert.match(output, /^earlier\nready.*is a hard mount.*--replace/s);
      });
    }

    it(`of ${who} with bg appears when the server is back, unless it was unmounted`, async () => {
      await group.kill('s1');
      const fstab = `echo "${group.addresses()}:/ $PWD/bg ringfs defaults,_netdev,bg,hard,timeout=2,log=$PWD/bg.log 0 0" >fstab`;
      const command = who === 'root' ? `${fstab}; mount -a -T fstab` : mount('bg', 'bg,timeout=2');
      const output =
        await run(`exec 2>&1; (${mount('bg', 'timeout=1')}) || true; ${command}; fails touch bg/local
        first=$(workers bg.log | tail -n 1); ${command}; await "ended $first"; fails touch bg/local
        ringfs umount bg; await "ended $(workers bg.log | tail -n 1)"; ${command}`);
      assert.match(output, /cannot mount.*is not mounted yet: no metadata server answers.*not connected/s);
      await start();
      await run(`await 'test -d bg/${who}'; ringfs mount --replace bg; ringfs umount bg; fails findmnt "$PWD/bg"
        ${command}; test -d bg/${who}; ringfs umount bg`);
    });
  }
});
