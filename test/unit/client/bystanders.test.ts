/** A mount that falls silent holds up only the programs that need what it may have changed. */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { describe, it } from 'node:test';
import { SESSION_TTL_MS } from '../../../src/base/limits.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import { coveringDirectory } from '../../../src/core/namespace/delegations.ts';
import { listGrants } from '../../../src/core/namespace/read.ts';
import { IDLE_ROOT_MS } from '../../../src/server/meta/leader/coherence/idle-roots.ts';
import { BUSY_ELSEWHERE } from '../../support/meta/busy-holder.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { SHORT_PATIENCE_MS } from '../../support/meta/patience.ts';
import { PathUser } from '../../support/mount/path-user.ts';
import { ROOT } from '../../support/mount/vfs-fixture.ts';
import { rename } from '../../support/namespace/namespace-ops.ts';

const HELD = 'top/m';
const OTHERS = [...'abcdefghijklnopqrstuvwxyz'].map((name) => `top/${name}`);
/** A program may wait for the holder's lease, but not for the revocation of its delegations. */
const PROMPT_MS = SHORT_PATIENCE_MS / 3;

type Visit = (user: PathUser, path: string, isFile: boolean) => unknown;

/** Visits all but HELD, each directory after its entries. */
const walk = (visit: Visit) => async (user: PathUser) => {
  const enter = async (path: string): Promise<void> => {
    const isFile = !isDirectory(await user.stat(path));
    for (const name of isFile ? [] : await user.ls(path)) await enter(`${path}/${name}`);
    await visit(user, path, isFile);
  };
  for (const path of OTHERS) await enter(path);
};

const READS = {
  ls: async (user: PathUser) => assert.equal((await user.ls('top')).length, OTHERS.length + 1),
  df: (user: PathUser) => user.vfs.statfs(ROOT),
  'stat of an absent name': (user: PathUser) => assert.rejects(user.stat('top/absent'), { code: 'ENOENT' }),
  du: walk(() => {}),
  'grep -r': walk(async (user, path, isFile) => isFile && assert.equal(await user.cat(path), path)),
  'getfattr -R': walk(async (user, path) => user.vfs.listxattr(ROOT, await user.ino(path))),
};

const CHANGES = {
  'rm -r': walk((user, path) => user.rm(path)),
  'chmod -R': walk((user, path) => user.chmod(path, 0o770)),
  appends: walk((user, path, isFile) => isFile && user.append(path, 'more')),
  renames: walk((user, path) => user.mv(path, `${path}.old`)),
  'new files': walk((user, path) => user.put(`${path}.new`, 'new')),
};

type Work = (user: PathUser) => Promise<unknown>;

/** A holder, a bystander, and a mount that takes no delegations. */
class Site {
  readonly scene = new MountScene();
  readonly timers = this.scene.cluster.timers;
  plain!: PathUser;
  holder!: PathUser;
  bystander!: PathUser;
  #holding!: SceneMount;

  static run(test: (site: Site) => Promise<void>): Promise<void> {
    const site = new Site();
    site.timers.skipTurns();
    return site.timers.resolve(
      site.#start().then(() => test(site)),
      5 * IDLE_ROOT_MS,
    );
  }

  async #start(): Promise<void> {
    const userOf = ({ vfs, meta }: SceneMount): PathUser => new PathUser(vfs, meta);
    this.#holding = await this.scene.mount('holder', { client: BUSY_ELSEWHERE });
    this.holder = userOf(this.#holding);
    this.bystander = userOf(await this.scene.mount('bystander'));
    this.plain = userOf(await this.scene.mount('plain', { worksAhead: false }));
    await this.plain.mkdir('top');
  }

  async fill(user: PathUser): Promise<void> {
    for (const path of [...OTHERS, HELD].sort()) {
      await user.mkdir(path);
      for (const name of '123') await user.put(`${path}/${name}`, `${path}/${name}`);
    }
  }

  silence(fate: string): void {
    if (fate === 'loses its stream') this.#holding.cut();
    this.#holding.isolate();
  }

  async assertPrompt(work: Work): Promise<void> {
    const startMs = this.timers.nowMs();
    await work(this.bystander);
    await this.bystander.meta.durable();
    const waitMs = this.timers.nowMs() - startMs;
    assert.ok(waitMs < PROMPT_MS, `${waitMs} ms`);
  }
}

/** Each returns a file that the holder changes ahead of the cluster. */
const HOLDINGS = {
  async directory(site: Site) {
    await site.fill(site.plain);
    await site.holder.put(`${HELD}/log`, 'first');
    await site.timers.sleep(50);
    return `${HELD}/log`;
  },
  async file({ plain, holder, timers }: Site) {
    for (const path of OTHERS) await plain.put(path, path);
    await holder.mkdir('top/contended');
    await timers.sleep(50);
    await plain.rm('top/contended');
    await holder.put(HELD, 'first');
    return HELD;
  },
  async 'hard link'({ plain, holder, timers }: Site) {
    for (const path of OTHERS) await plain.put(path, path);
    await plain.mkdir('home');
    await plain.put('home/log', 'first');
    await plain.ln('home/log', HELD);
    await holder.mkdir('home/busy');
    await timers.sleep(50);
    return 'home/log';
  },
};

for (const fate of ['loses its stream', 'sleeps']) {
  for (const [what, hold] of Object.entries(HOLDINGS)) {
    describe(`beside a ${what} whose holder ${fate}`, () => {
      const begin = async (site: Site, hasLooked: boolean): Promise<string> => {
        const log = await hold(site);
        if (hasLooked) await site.bystander.tree();
        await site.holder.append(log, ', last');
        assert.ok(site.holder.meta.stats().changesPending > 0);
        site.silence(fate);
        return log;
      };

      for (const [name, work] of Object.entries({ ...READS, ...CHANGES })) {
        it(`${name} goes on`, async () => {
          for (const hasLooked of [false, true]) {
            await Site.run((site) => begin(site, hasLooked).then(() => site.assertPrompt(work)));
          }
        });
      }

      it('a read of its last change waits until it is back', () =>
        Site.run(async (site) => {
          const log = await begin(site, true);
          site.timers.after(PROMPT_MS, () => site.scene.cluster.network.heal());
          await site.bystander.ls('top');
          assert.equal(await site.bystander.cat(log), 'first, last');
        }));
    });
  }

  it(`the holder of a directory lists it beside a lent file whose holder ${fate}`, () =>
    Site.run(async (site) => {
      await site.plain.cat(await HOLDINGS.file(site));
      site.silence(fate);
      await site.timers.sleep(PROMPT_MS);
      await CHANGES.renames(site.bystander);
      assert.ok(site.bystander.meta.answersAhead(await site.bystander.stat('top')));
      await site.assertPrompt(READS.ls);
    }));

  describe(`in a lent tree whose holder ${fate}`, () => {
    const begin = async (site: Site): Promise<void> => {
      await site.fill(site.holder);
      await site.timers.sleep(50);
      await site.plain.ls('top');
      assert.ok(site.holder.meta.answersAhead(await site.holder.stat('top')));
      site.silence(fate);
    };

    for (const [name, work] of Object.entries(READS)) {
      it(`${name} goes on`, () => Site.run((site) => begin(site).then(() => site.assertPrompt(work))));
    }

    it('a reader sees each change that the holder makes when it is back', () =>
      Site.run(async (site) => {
        await begin(site);
        await site.bystander.tree();
        site.scene.cluster.network.heal();
        for (const content of 'abcdef') {
          await site.holder.put(`${HELD}/1`, content);
          await site.holder.mkdir(`${HELD}/${content}`);
          assert.equal(await site.bystander.cat(`${HELD}/1`), content);
          assert.equal((await site.bystander.ls(HELD)).at(-1), content);
        }
      }));
  });
}

/** Each prepares a call that will need the silent holder of `log`. */
const STUCK: Record<string, (site: Site, log: string) => Promise<() => Promise<unknown>>> = {
  async 'ls -l'({ plain, bystander }) {
    for (const path of ['top/l', 'top/z']) await plain.chmod(path, 0o700);
    return () => bystander.stat('top/l').then(() => bystander.stat(HELD));
  },
  async rename({ bystander: { meta }, plain }, log) {
    const parent = coveringDirectory(await plain.stat(log));
    return () => meta.commit([rename(parent, basename(log), parent, 'moved')]);
  },
  async write({ bystander }, log) {
    const file = await bystander.open(log);
    return () => bystander.write(file, 0, 'x');
  },
};

for (const [what, hold] of Object.entries(HOLDINGS)) {
  for (const [call, prepare] of Object.entries(STUCK)) {
    describe(`while ${call} waits for the holder of a ${what}, on the same mount`, () => {
      for (const [name, work] of Object.entries({ du: READS.du, appends: CHANGES.appends })) {
        it(`${name} goes on`, () =>
          Site.run(async (site) => {
            const log = await hold(site);
            await site.bystander.ls('top');
            const stuck = await prepare(site, log);
            await site.holder.append(log, ', last');
            site.silence('sleeps');
            let hasEnded = false;
            void Promise.allSettled([stuck()]).then(() => {
              hasEnded = true;
            });
            await site.timers.sleep(50);
            await site.assertPrompt(work);
            assert.ok(!hasEnded);
          }));
      }
    });
  }
}

describe('a delegation', () => {
  const holds = async ({ holder }: Site): Promise<boolean> =>
    holder.meta.answersAhead(await holder.stat('top'));

  it('that only readers use goes back, so that no writer waits for its holder', () =>
    Site.run(async (site) => {
      await site.fill(site.holder);
      await site.bystander.tree();
      await site.timers.sleep(2 * IDLE_ROOT_MS + 100);
      site.silence('sleeps');
      await site.assertPrompt(CHANGES['rm -r']);
    }));

  it('that no other mount reads stays', () =>
    Site.run(async (site) => {
      await site.fill(site.holder);
      await site.timers.sleep(2 * IDLE_ROOT_MS + 100);
      assert.ok(await holds(site));
    }));

  it('that is lent stays while its holder works below it', () =>
    Site.run(async (site) => {
      await site.fill(site.holder);
      await site.bystander.ls('top');
      for (const name of 'abcde') {
        await site.timers.sleep(IDLE_ROOT_MS / 2);
        await site.holder.put(`${HELD}/${name}`, name);
      }
      assert.ok(await holds(site));
    }));

  it('is not revoked if its holder sleeps through that recall', () =>
    Site.run(async (site) => {
      await site.fill(site.holder);
      await site.holder.meta.durable();
      await site.bystander.ls('top');
      await site.timers.sleep(IDLE_ROOT_MS - 1_000);
      site.silence('sleeps');
      await site.timers.sleep(SESSION_TTL_MS - 5_000);
      const grants = await listGrants(site.scene.cluster.machine.store);
      assert.ok(grants.flatMap(({ delegated }) => delegated).includes(await site.plain.ino('top')));
    }));
});
