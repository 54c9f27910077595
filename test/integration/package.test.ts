import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { freePorts } from '../support/processes/free-ports.ts';
import { environment, TestCluster } from '../support/processes/test-cluster.ts';

const REPO = path.resolve(import.meta.dirname, '../../..');

/**
 * Unpacks the package into a new project as npm would install it. Only its declared dependencies
 * are there, as links to those of this clone. So the test needs no network.
 */
function installPackage(project: string): void {
  const packed = execFileSync('npm', ['pack', '--ignore-scripts', '--json', '--pack-destination', project], {
    cwd: REPO,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const [{ filename }] = JSON.parse(packed) as [{ filename: string }];
  const target = path.join(project, 'node_modules', 'ringfs');
  mkdirSync(target, { recursive: true });
  execFileSync('tar', ['-xzf', path.join(project, filename), '--strip-components=1', '-C', target]);
  const manifest = JSON.parse(readFileSync(path.join(target, 'package.json'), 'utf8')) as {
    dependencies: Record<string, string>;
  };
  for (const name of [...Object.keys(manifest.dependencies), '@types/node', 'undici-types']) {
    const link = path.join(project, 'node_modules', name);
    mkdirSync(path.dirname(link), { recursive: true });
    symlinkSync(path.join(REPO, 'node_modules', name), link);
  }
}

describe('the package in a project of its own', () => {
  let cluster: TestCluster;
  let project: string;
  before(async () => {
    cluster = await TestCluster.startSingle();
    project = mkdtempSync(path.join(tmpdir(), 'ringfs-project-'));
    writeFileSync(path.join(project, 'package.json'), '{ "type": "module" }');
    installPackage(project);
    cpSync(path.join(REPO, 'examples'), project, { recursive: true });
  });
  after(async () => {
    await cluster.remove();
    rmSync(project, { recursive: true, force: true });
  });

  const run = (example: string, ...args: string[]): string[] => {
    const program = path.join(project, 'dist', `${example}.js`);
    const output = execFileSync(process.execPath, [program, cluster.addresses.join(','), ...args], {
      encoding: 'utf8',
      timeout: 120_000,
    });
    return output.trimEnd().split('\n');
  };

  it('compiles the examples with all strict checks of TypeScript', () => {
    // `await using` is compiled for versions of Node.js that do not know it.
    const tsc = path.join(REPO, 'node_modules/typescript/bin/tsc');
    execFileSync(process.execPath, [tsc, '-p', project, '--target', 'es2022'], { stdio: 'inherit' });
  });

  it('has every file that the command loads later, and that its manifest names', () => {
    const packed = path.join(project, 'node_modules/ringfs');
    const manifest = JSON.parse(readFileSync(path.join(packed, 'package.json'), 'utf8')) as {
      bin: Record<string, string>;
      scripts: { postinstall: string };
    };
    const below = (folder: string): string[] =>
      readdirSync(path.join(REPO, folder), { recursive: true, encoding: 'utf8' })
        .filter((file) => !file.endsWith('.map'))
        .map((file) => path.join(folder, file));
    const needed = [
      ...['dist/cli', 'src/protocols/http/page'].flatMap(below),
      ...Object.values(manifest.bin),
      ...(manifest.scripts.postinstall.match(/scripts\/\S+/g) ?? []),
      ...['mount.ringfs', 'umount.ringfs'],
    ];
    assert.deepEqual(
      needed.filter((file) => !existsSync(path.join(packed, file))),
      [],
    );
  });

  it('has a command that runs a server with a gateway', async () => {
    const port = await freePorts(2);
    const [listen, http] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
    const flags = `--id s --roles meta,block,gateway --peers s=${listen} --listen ${listen} --http-listen ${http}`;
    const args = ['server', ...flags.split(' '), '--data', 'data', '--log-level', 'error'];
    const server = spawn(path.join(project, 'node_modules/ringfs/ringfs'), args, {
      cwd: project,
      env: environment(),
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = once(server, 'exit');
    try {
      assert.match(String(await Promise.race([once(server.stdout, 'data'), ended])), /^ready/);
      assert.equal((await fetch(`http://${http}/uplot.js`, { method: 'HEAD' })).status, 200);
    } finally {
      server.kill('SIGKILL');
      await ended;
    }
  });

  it('first-steps writes, reads and lists', () => {
    assert.deepEqual(run('first-steps'), [
      'Hello, ring!',
      'hello.txt: file of 13 bytes',
      "ENOENT: there is no such file or directory, '/first-steps/absent'",
    ]);
  });

  it('shared-counter loses no change', () => {
    assert.deepEqual(run('shared-counter'), ['counter: 5', 'the other client was faster']);
  });

  it('copy-folder copies a folder there and back', () => {
    const [folder, copy] = [path.join(project, 'folder'), path.join(project, 'copy')];
    mkdirSync(path.join(folder, 'inner'), { recursive: true });
    writeFileSync(path.join(folder, 'large'), Buffer.alloc(5_000_000, 'ring'));
    writeFileSync(path.join(folder, 'inner', 'small'), 'small');
    assert.deepEqual(run('copy-folder', folder, copy), ['inner/small: 5 bytes', 'large: 5000000 bytes']);
    assert.equal(execFileSync('diff', ['-r', folder, copy], { encoding: 'utf8' }), '');
  });

  it('a program that exits without close keeps every finished write', () => {
    const program = path.join(project, 'dist', 'exits.js');
    writeFileSync(
      program,
      `import { connect } from 'ringfs';
       const files = await connect({ servers: process.argv[2] });
       await files.write('/finished', 'finished');
       const file = await files.open('/finished', { write: true });
       await file.write(0, Buffer.from('FINISHED'));
       await file.sync();
       process.exit(0);`,
    );
    run('exits');
    assert.equal(readFileSync(cluster.path('finished'), 'utf8'), 'FINISHED');
  });
});
