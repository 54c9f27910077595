/** No program reaches the local directory beneath a mount that is replaced. See mount/guard. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { UserMachine } from '../support/processes/user-machine.ts';

/**
 * `start DRIVER` mounts on p/m, and `crash` kills that mount. `write` starts a program that tries
 * to make files there without a pause. `finish` ends it, and unmounts once, without a helper.
 */
const FUNCTIONS = `
mkfifo input; exec 7<>input
pid= writer=; trap 'kill -9 $pid $writer 2>/dev/null || true' EXIT
start() {
  rm -f output; mkfifo output
  UV_THREADPOOL_SIZE=16 node $CLONE/dist/test/support/mount/mount-memory-fs.js $1 $PWD/p/m auto <&7 >output &
  pid=$!; exec 8<output; read -r line <&8; test "$line" = ready
}
crash() { kill -9 $pid; wait $pid || true; }
write() { while :; do true >p/m/file || true; done >/dev/null 2>&1 & writer=$!; }
finish() { true >p/m/works; kill $writer; wait $writer || true; crash; fusermount3 -u p/m; }
guard() { node --input-type=module -e "import * as m from '$CLONE/dist/mount/guard/$1.js'; console.log(await m.$2('$PWD/p/m'))"; }
`;

describe('a mount point', () => {
  let machine: UserMachine;
  let scenes = 0;
  before(async () => {
    machine = await UserMachine.start();
  });
  after(() => machine.remove());

  const run = (who: 'root' | 'user', script: string, wrapper = ''): Promise<string> =>
    machine.run(
      who,
      `mkdir -p ${++scenes}/p/m; cd ${scenes}\n${wrapper} sh -eu <<'END'\n${FUNCTIONS}\n${script}\nEND`,
    );

  for (const who of ['root', 'user'] as const) {
    it(`of ${who} takes no local file while drivers and a placeholder replace each other`, async () => {
      // ramfs has no immutable flag.
      const disk = who === 'root' ? 'mount -t ramfs none p; mkdir p/m' : '';
      const script = `${disk}
        chmod 750 p/m; start devfuse; crash; write
        start fuse-native; guard mount-on holdMountPoint >/dev/null; wait $pid
        start devfuse; finish
        stat -c %a p/m; findmnt -no PROPAGATION -T p; rmdir p/m; ls -A p`;
      assert.equal(await run(who, script), '750\nprivate\n');
    });
  }

  it('of fuse-native serves its open files after it was detached, and ends after the last one', async () => {
    // The process deletes its record when it has noticed the unmount.
    const script = `export RINGFS_RUN_DIR=$PWD; start fuse-native; exec 5>p/m/file 6<p/m/file
      umount -l p/m; while [ -n "$(ls ringfs/mounts)" ]; do sleep 0.1; done
      for n in $(seq 300); do echo $n >&5; done; tail -n 1 <&6; exec 5>&- 6<&-; wait $pid`;
    assert.equal(await run('root', script), '300\n');
  });

  it('is covered where its parent cannot be bound', async () => {
    const script = `start devfuse; crash; write; start devfuse; finish; umount -c $PWD/p/m; rmdir p/m`;
    await run('root', script, 'chmod 755 ..; mkdir p/locked; mount -t tmpfs none p/locked; unshare -Urm');
  });

  it('of a user who cannot write to its parent gets the files of the gap', async () => {
    const script = `chmod 555 p; start devfuse; crash
      until echo early >p/m/file; do :; done >/dev/null 2>&1 & writer=$!
      start devfuse; wait $writer; ls p/m; fusermount3 -uz p/m`;
    assert.equal(await run('user', script), 'file\n');
  });

  it('takes no file while it is sealed, and loses the seal to the next mount', async () => {
    const script = `mount -t tmpfs none p; mkdir p/m; guard seal seal; write; start devfuse; finish; rmdir p/m`;
    assert.equal(await run('root', script), 'true\n');
  });

  it('in a mount namespace has a type that lets the namespace end', async () => {
    const script = 'start devfuse; findmnt -no FSTYPE p/m; umount p/m';
    assert.equal(await run('root', script), 'fuse.ringfs\n');
  });
});
