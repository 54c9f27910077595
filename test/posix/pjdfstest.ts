/**
 * Runs pjdfstest (https://github.com/pjd/pjdfstest, not part of this repository) on a fresh cluster
 * of three servers. Needs root. Removes the cluster afterwards.
 *
 *     node dist/test/posix/pjdfstest.js SUITE_DIR [option...]
 *         [folder or file below SUITE_DIR/tests...] [-- prove option...]
 *
 * The last line is "N files, N tests, N failed". Exit code 0: nothing failed. 1: a test failed. 2:
 * the suite could not run.
 */
import { spawn, spawnSync } from 'node:child_process';
import { accessSync, constants, cpSync, existsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import {
  type FileReport,
  failedChecks,
  ProveReader,
  type ProveReport,
} from '../support/output/prove-report.ts';
import { keepKillingWorkers } from '../support/processes/kill-worker.ts';
import { modeOption } from '../support/processes/mount-mode.ts';
import { ringfs, TestCluster } from '../support/processes/test-cluster.ts';
import { CannotRun, type CleanUp, runSuite, temporaryDirectory } from './suites/clean-up.ts';

const USAGE = `usage: node dist/test/posix/pjdfstest.js SUITE_DIR [option...] [folder or file below SUITE_DIR/tests...] [-- prove option...]
  --dir DIR         run in this directory, of whatever filesystem, instead of on a cluster
  --driver NAME     devfuse (the default) or fuse-native
  --second-mount    mount the cluster twice; the system calls of a test go to both mounts in turn
  --frozen-server   stop one of the three servers (SIGSTOP) before the tests begin
  --kill-workers    kill each worker of the mount after it has served for one or two seconds
The mounts write behind, unless RINGFS_TEST_MODE=synchronous is set.
`;
/**
 * Commands that the suite's scripts use. Without openssl all test files would get the same name.
 */
const COMMANDS: Readonly<Record<string, string>> = { prove: 'perl', openssl: 'openssl', awk: 'mawk' };

interface Options {
  readonly suite: string;
  readonly dir: string | undefined;
  readonly driver: string;
  readonly secondMount: boolean;
  readonly frozenServer: boolean;
  readonly killWorkers: boolean;
  readonly proveArgs: readonly string[];
}

function parseOptions(): Options {
  let parsed: ReturnType<typeof parse>;
  try {
    parsed = parse();
  } catch (error) {
    throw new CannotRun(`${(error as Error).message}\n${USAGE}`);
  }
  const { values, positionals } = parsed;
  const [suiteArg, ...rest] = positionals;
  if (suiteArg === undefined) throw new CannotRun(USAGE);
  const suite = path.resolve(suiteArg);
  const tests = rest.filter((arg) => existsSync(path.join(suite, 'tests', arg)));
  if (
    values.dir !== undefined &&
    (values['second-mount'] || values['frozen-server'] || values['kill-workers'])
  ) {
    throw new CannotRun(
      '--dir uses an existing directory and cannot be combined with the options of a cluster',
    );
  }
  return {
    suite,
    dir: values.dir,
    driver: values.driver,
    secondMount: values['second-mount'],
    frozenServer: values['frozen-server'],
    killWorkers: values['kill-workers'],
    proveArgs: [...rest.filter((arg) => !tests.includes(arg)), ...(tests.length > 0 ? tests : ['.'])],
  };
}

function parse() {
  return parseArgs({
    allowPositionals: true,
    options: {
      dir: { type: 'string' },
      driver: { type: 'string', default: 'devfuse' },
      'second-mount': { type: 'boolean', default: false },
      'kill-workers': { type: 'boolean', default: false },
      'frozen-server': { type: 'boolean', default: false },
    },
  });
}

function checkThatItCanRun({ suite, dir }: Options): void {
  if (process.getuid?.() !== 0) {
    throw new CannotRun('pjdfstest must run as root, because it acts as several users');
  }
  if (!existsSync(path.join(suite, 'tests', 'misc.sh'))) {
    throw new CannotRun(
      `${suite} is not pjdfstest: tests/misc.sh is missing. git clone https://github.com/pjd/pjdfstest`,
    );
  }
  try {
    accessSync(path.join(suite, 'pjdfstest'), constants.X_OK);
  } catch {
    throw new CannotRun(
      `${suite}/pjdfstest is not built: cd ${suite} && autoreconf -ifs && ./configure && make pjdfstest (Debian: autoconf automake gcc make)`,
    );
  }
  for (const [command, debianPackage] of Object.entries(COMMANDS)) {
    if (spawnSync('sh', ['-c', `command -v ${command}`]).status !== 0) {
      throw new CannotRun(`${command} is not installed (Debian: ${debianPackage})`);
    }
  }
  if (dir !== undefined && !existsSync(dir)) throw new CannotRun(`${dir} does not exist`);
}

interface Place {
  /** The suite to use, possibly a copy. */
  readonly suite: string;
  /** The directory for its tests. */
  readonly directory: string;
}

async function preparePlace(options: Options, cleanUp: CleanUp): Promise<Place> {
  const { suite, dir, driver, secondMount, frozenServer } = options;
  if (dir !== undefined) return { suite, directory: temporaryDirectory(path.resolve(dir), cleanUp) };
  const starting = TestCluster.start('--driver', driver, '-o', modeOption());
  cleanUp.add(() =>
    starting.then(
      (cluster) => cluster.remove(),
      () => {}, // the cluster has removed itself, and the code below gets the error
    ),
  );
  const cluster = await starting;
  console.log(cluster.readyLine);
  const place = secondMount
    ? twoMounts(suite, driver, cluster, cleanUp)
    : { suite, directory: cluster.mount };
  if (frozenServer) await freezeServer(cluster, cleanUp);
  if (options.killWorkers) {
    const stop = keepKillingWorkers(cluster.mount);
    cleanUp.add(async () => console.error(`${await stop()} workers were killed`));
  }
  return place;
}

async function freezeServer(cluster: TestCluster, cleanUp: CleanUp): Promise<void> {
  const { id, pid } = await cluster.leader();
  if (pid === null) throw new CannotRun(`server ${id} does not report its process id`);
  process.kill(pid, 'SIGSTOP');
  cleanUp.add(() => {
    process.kill(pid, 'SIGCONT');
  });
  console.log(`${id}, the leader, is paused; two servers remain`);
}

/** A copy of the suite whose program alternates between the two mounts from call to call. */
function twoMounts(suite: string, driver: string, cluster: TestCluster, cleanUp: CleanUp): Place {
  const other = temporaryDirectory(tmpdir(), cleanUp);
  const mounted = ringfs(
    'mount',
    cluster.addresses.join(','),
    other,
    '-o',
    `nosharecache,driver=${driver},${modeOption()}`,
  );
  if (mounted.status !== 0) throw new CannotRun(`no second mount: ${mounted.stderr}`);
  cleanUp.add(() => {
    const done = ringfs('umount', other);
    if (done.status !== 0) process.stderr.write(done.stderr);
  });
  console.log(mounted.stdout.trim());
  const copy = temporaryDirectory(tmpdir(), cleanUp);
  cpSync(path.join(suite, 'tests'), path.join(copy, 'tests'), { recursive: true });
  const turn = path.join(copy, 'turn');
  writeFileSync(turn, '0\n');
  writeFileSync(
    path.join(copy, 'pjdfstest'),
    `#!/bin/sh
read -r turn <'${turn}'
if [ "$turn" = 1 ]; then
  echo 0 >'${turn}'
  cd "${other}\${PWD#${cluster.mount}}" || exit 1
else
  echo 1 >'${turn}'
fi
exec '${path.join(suite, 'pjdfstest')}' "$@"
`,
    { mode: 0o755 },
  );
  return { suite: copy, directory: cluster.mount };
}

function printFile(file: FileReport, testsDir: string): void {
  const failed = failedChecks(file);
  console.log(`${path.relative(testsDir, file.path)}: ${file.ran}${failed > 0 ? `, ${failed} FAILED` : ''}`);
  for (const failure of file.failures) console.log(`    ${failure}`);
}

/**
 * Runs prove and prints the result of each file as soon as it ends. Resolves with the report and
 * the exit code.
 */
async function prove(
  { suite, directory }: Place,
  proveArgs: readonly string[],
  cleanUp: CleanUp,
): Promise<{ report: ProveReport; code: number | null }> {
  const testsDir = path.join(suite, 'tests');
  const args = proveArgs.map((arg) =>
    existsSync(path.join(testsDir, arg)) ? path.join(testsDir, arg) : arg,
  );
  const child = spawn('prove', ['--verbose', '--recurse', ...args], {
    cwd: directory,
    env: { ...process.env, PWD: directory },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = new Promise<number | null>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => resolve(code));
  });
  cleanUp.add(async () => {
    child.kill();
    await exited;
  });
  const reader = new ProveReader();
  let last: FileReport | undefined;
  for await (const line of createInterface(child.stdout)) {
    const begun = reader.line(line);
    if (begun === undefined) continue;
    if (last !== undefined) printFile(last, testsDir);
    last = begun;
  }
  if (last !== undefined) printFile(last, testsDir);
  return { report: reader.end(), code: await exited };
}

/** Prints the result. Returns true if everything passed. */
function printResult({ files, complaints }: ProveReport, code: number | null): boolean {
  for (const [file, lines] of complaints) console.log(`${file}: ${lines.join('; ')}`);
  const sum = (of: (file: FileReport) => number): number =>
    files.reduce((total, file) => total + of(file), 0);
  const [tests, failed, todos] = [
    sum((file) => file.ran),
    sum(failedChecks),
    sum((file) => file.todos.length),
  ];
  if (todos > 0) {
    console.log(`${todos} failed checks are ignored: the suite marks them as TODO on this system`);
  }
  if (code !== 0 && failed === 0) {
    console.log(`prove ended with ${code ?? 'a signal'}: some tests did not run`);
  }
  console.log(`${files.length} files, ${tests} tests, ${failed} failed`);
  return code === 0 && failed === 0 && tests > 0;
}

process.exitCode = await runSuite(async (cleanUp) => {
  const options = parseOptions();
  checkThatItCanRun(options);
  const place = await preparePlace(options, cleanUp);
  const { report, code } = await prove(place, options.proveArgs, cleanUp);
  return printResult(report, code);
});
