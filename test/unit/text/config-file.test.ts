import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir, userInfo } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it, type TestContext } from 'node:test';
import { withDashes } from '../../../src/cli/definitions/lenient.ts';
import { program } from '../../../src/cli/program.ts';
import type { ServerValues } from '../../../src/daemon/server/server-settings.ts';
import { parseDuration } from '../../../src/text/values.ts';
import { cliError } from '../../support/cli/cli-errors.ts';
import { flagsOf, serverValues } from '../../support/cli/command-line.ts';
import { savedForms } from '../../support/cli/saved-forms.ts';

const start = process.cwd();
let dir = '';
beforeEach(() => {
  dir = realpathSync(mkdtempSync(path.join(tmpdir(), 'ringfs-config-')));
  process.chdir(dir);
});
afterEach(() => {
  process.chdir(start);
  rmSync(dir, { recursive: true });
});

function read(content: string | Buffer): ServerValues {
  writeFileSync('server.yaml', content);
  return serverValues(['--config', 'server.yaml']);
}

/** What `action` writes to standard error. */
function warningsOf(t: TestContext, action: () => void): string {
  const write = t.mock.method(process.stderr, 'write', () => true);
  action();
  write.mock.restore();
  return write.mock.calls.map((call) => call.arguments[0]).join('');
}

describe('a config file', () => {
  it('gives the same settings in each way to save it', () => {
    for (const text of [
      '# für s1\nid: s1\ndata: /srv/büro\n',
      '{\n\t"id": "s1",\n\t"data": "/srv/büro"\n}\n',
    ]) {
      for (const [name, bytes] of savedForms(text)) {
        const { id, data } = read(bytes);
        assert.deepEqual([id, data], ['s1', '/srv/büro'], name);
      }
    }
    assert.equal(read(Buffer.from('id: s1 # für s1\n', 'latin1')).id, 's1');
  });

  it('keeps values as they are written', () => {
    for (const text of ['01', '1.10', '1e3', '0x1F', '0o7', '12345678901234567890', 'True', 'no', '1.']) {
      const values = read(
        `id: &a ${text}\ndomain: *a\ndata: ${text}\ncluster-id: ${text}\npeers: {${text}: h:1}`,
      );
      const { id, domain, data, clusterId, peers } = values;
      assert.deepEqual([id, domain, data, clusterId, peers?.[0]?.id], Array(5).fill(text));
    }
    assert.equal(read('peers: {1.1: a:1, 1.10: b:1}').peers?.length, 2);
  });

  it('takes the numbers of YAML where a number is meant', () => {
    const { capacity, replicas, gcGrace } = read('capacity: 1e9\nreplicas: 2.0\ngc-grace: 0x10\n');
    assert.deepEqual([capacity, replicas, gcGrace], [1e9, 2, 16]);
  });

  it('takes the usual words for yes and no, and words in any case', () => {
    for (const word of ['yes', 'Yes', 'true', 'TRUE', 'on', '1']) {
      assert.equal(read(`insecure: ${word}`).insecure, true);
    }
    for (const word of ['no', 'false', 'False', 'off', '0']) {
      assert.equal(read(`insecure: ${word}`).insecure, false);
    }
    assert.equal(read('log-level: WARN').logLevel, 'warn');
  });

  it('takes keys with dashes, underscores or capitals', () => {
    for (const key of ['scrub-interval', 'scrub_interval', 'scrubInterval', 'SCRUB_INTERVAL']) {
      assert.equal(read(`${key}: 2h`).scrubInterval, 7200);
    }
  });

  it('is refused with the cause', () => {
    const cases: readonly (readonly [string | Buffer, RegExp, 2?])[] = [
      ['replcas: 3', /unknown key 'replcas'\ndid you mean replicas\?$/, 2],
      ['data-dir: /srv', /did you mean data\?$/, 2],
      ['log-level: info\nlog_level: warn', /the key log-level twice/, 2],
      ['id: a\nid: b', /line 2: this key is there twice/],
      ['peers:\n\ts1: h:1', /line 2: indent with spaces/],
      ['id = s1', /name: value/, 2],
      ['id: s1\ndata:/srv\nlisten: h:1', /line 2: .*space after the colon/],
      ['id: a\ndata:\u00a0/srv', /line 2: it has a no-break space/],
      ['// s1\n{"id": "s1"}', /line 1: a comment begins with #/],
      ['```yaml\nid: a\n```', /line 1: remove the lines/],
      ['id: *x', /put it in quotes/],
      ['data: ~', /data has no value/, 2],
      ['insecure: maybe', /one of yes, no/, 2],
      [Buffer.from('id: s1\ndata: /büro\n', 'latin1'), /line 2: it is neither UTF-8 nor UTF-16/],
    ];
    for (const [content, cause, status] of cases) assert.throws(() => read(content), cliError(cause, status));
  });

  it('warns of a size that lacks its unit', (t) => {
    assert.match(
      warningsOf(t, () => read('capacity: 500')),
      /capacity 500 means 500 bytes/,
    );
    assert.equal(
      warningsOf(t, () => read('capacity: 500B\nhttp-cache: 1048576')),
      '',
    );
  });
});

describe('a data directory that an earlier release read as a number', () => {
  it('is refused while that directory exists, until quotes choose', () => {
    assert.equal(read('data: 2026.10').data, '2026.10');
    mkdirSync('2026.1');
    assert.throws(() => read('data: 2026.10'), cliError(/may mean the directory 2026\.1,/));
    assert.equal(read('data: "2026.10"').data, '2026.10');
  });
});

describe('~ in a path', () => {
  it('is the home directory in config files, flags and variables', () => {
    const home = path.join(homedir(), 'ring');
    assert.equal(read('data: ~/ring').data, home);
    assert.equal(serverValues([], { RINGFS_AUDIT_LOG: '~/ring' }).auditLog, home);
    assert.equal(flagsOf<{ data: string }>('up', '--data=~/ring').data, home);
    assert.equal(flagsOf<{ mount: string }>('up', '--mount', '~/ring').mount, home);
    const { username, homedir: own } = userInfo();
    assert.equal(read(`data: ~${username}/ring`).data, path.join(own, 'ring'));
    for (const data of ['~no-such-user/ring', 'a/~/b', '~$x']) assert.equal(read(`data: ${data}`).data, data);
  });

  it('is refused if an earlier release has made a folder of that name', () => {
    mkdirSync('~/ring', { recursive: true });
    assert.throws(() => read('data: ~/ring'), cliError(/~\/ring can mean .* which exists/));
  });
});

describe('the command line', () => {
  it('takes _ in the names of options, and changes no value', () => {
    const dashed = (line: string): string => withDashes(program(), line.split(' ')).join(' ');
    assert.equal(dashed('up --base_port 1 --log_level=a_b'), 'up --base-port 1 --log-level=a_b');
    assert.equal(dashed('meta load --cluster_id --cluster_id'), 'meta load --cluster-id --cluster_id');
    assert.equal(dashed('du a_b --no_such -- --max_depth'), 'du a_b --no_such -- --max_depth');
  });

  it('takes durations with units', () => {
    const seconds = {
      90: 90,
      '90s': 90,
      '5 min': 300,
      '1h30m': 5400,
      '1.1H': 3960,
      '2 days': 172_800,
      '2000ms': 2,
    };
    for (const [text, value] of Object.entries(seconds)) assert.equal(parseDuration(text), value, text);
    for (const text of ['', '0', '1.5', '1M', '1h30', '500ms', '-1s', 'h', '11y', '3651d']) {
      assert.throws(() => parseDuration(text), /from 1s to 3650d/, text);
    }
  });

  it('takes a unit in each option that counts seconds', () => {
    const commands = program().commands.flatMap((command) => [command, ...command.commands]);
    const options = commands
      .flatMap(({ options }) => options)
      .filter(({ flags }) => flags.endsWith('<seconds>'));
    assert.ok(options.length > 0);
    for (const option of options) assert.equal(option.parseArg?.('1m', undefined), 60, option.flags);
  });
});
