import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { writeCluster } from '../../../../src/admin/discovery/run-state.ts';
import { endOfFile } from '../../../../src/cli/commands/debug/bundle.ts';
import { Redactor } from '../../../../src/cli/commands/debug/redactor.ts';
import { formatClientKey, issueClientKey } from '../../../../src/io/tls/client-key.ts';
import { ClusterKey, formatClusterKey } from '../../../../src/io/tls/cluster-key.ts';
import { formatContentKey } from '../../../../src/io/tls/content-key.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { RINGFS_MAIN } from '../../../support/processes/test-cluster.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-debug-'));
after(() => rmSync(folder, { recursive: true }));

function plant(name: string, content: string | Uint8Array): string {
  const file = path.join(folder, name);
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, content, { mode: 0o600 });
  return file;
}

const word = (): string => randomBytes(9).toString('hex');
const clusterKey = formatClusterKey(randomBytes(32));
const alice = issueClientKey(ClusterKey.parse(clusterKey), 'alice', Date.now());
const pem = formatClientKey(alice);
const privateKey = /PRIVATE KEY-----\n(.+)/.exec(pem)![1]!;
const token = ClusterKey.parse(clusterKey).tokenOf(alice.principal);

describe('the bundle for a bug report', () => {
  it('has no secret, wherever it stands, and is made while the cluster is down', async (t) => {
    const address = `127.0.0.1:${await freePorts(1)}`;
    const contentKey = formatContentKey(randomBytes(32));
    const [password, s3, https, mcp, aws, ofMount] = [`${word()} "x`, word(), word(), word(), word(), word()];
    const [comment, unknownKey, variable, content] = [word(), word(), word(), word()];
    const leaked = [clusterKey, contentKey, token, pem, password, s3, https, mcp, aws, ofMount];
    const log = leaked.flatMap((secret) => [`leak ${secret}`, JSON.stringify({ msg: secret })]).join('\n');

    const data = path.join(folder, 'data');
    writeCluster(data, { clusterId: 'c', replicas: 1, servers: [{ id: 's1', address }] });
    plant('data/keys/cluster.key', `${clusterKey}\n${contentKey}\n`);
    plant('data/s1/blocks/1.seg', content);
    plant('data/logs/s1.log', `first line of s1\n${log}\n`);
    plant('password', Buffer.from(`\ufeff${password}\r\n`, 'utf16le'));
    plant('mount.key', ofMount);
    const config = plant(
      'gateway.yaml',
      `# ${comment}\nid: g7\nredis_password_file: password\npassphrase: ${unknownKey}\n`,
    );
    const s3Keys = plant('s3.yaml', `keys: [{ accessKey: A, secretKey: ${s3} }]`);
    const script = plant('dist/cli/main.js', "console.log('ready'); process.stdin.resume();");
    const args = ['--servers', address, '--config', config, `--s3-keys=${s3Keys}`, '-o', 'ro,key=mount.key'];
    const gateway = spawn(process.execPath, [script, 'server', ...args], {
      cwd: folder,
      env: { RINGFS_HTTP_KEY: plant('https.pem', https), RINGFS_MCP_TOKEN: mcp, RINGFS_NEW: variable },
      stdio: ['pipe', 'pipe', openSync(plant('gateway.log', `first line of g7\n${log}\n`), 'a')],
    });
    t.after(() => gateway.kill());
    await once(gateway.stdout!, 'data');

    const out = path.join(folder, 'bundle.zip');
    const debug = () =>
      spawnSync(process.execPath, [RINGFS_MAIN, '--data', data, 'debug', '--out', out, '--json'], {
        encoding: 'utf8',
        env: { ...process.env, AWS_SECRET_ACCESS_KEY: aws },
      });
    const { status, stdout, stderr } = debug();
    assert.equal(status, 0, stderr);
    assert.match(stdout, /the status of the cluster: no server answers/);
    assert.equal(statSync(out).mode & 0o777, 0o600);
    // The files of the ZIP file are not compressed.
    const zip = readFileSync(out, 'latin1');
    for (const wanted of ['first line of s1', 'first line of g7', '"id": "g7"', 'RINGFS_NEW', '"kernel"']) {
      assert.ok(zip.includes(wanted), wanted);
    }
    const hidden = { clusterKey, contentKey, token, privateKey, password, s3, https, mcp, aws, ofMount };
    for (const [name, secret] of Object.entries({ ...hidden, comment, unknownKey, variable, content })) {
      assert.ok(!zip.includes(secret.slice(-16, -4)), name);
    }
    assert.match(debug().stderr, /exists/);
  });

  it('knows a secret by its form, if its file is gone', () => {
    const secret = word();
    const forms = [
      `authorization: Bearer ${secret}`,
      `{"password":"a \\" ${secret}"}`,
      `GET /b/k?X-Amz-Signature=${secret}&x=1`,
      `secretKey: ${secret}`,
      `redis://user:${secret}@host`,
    ];
    for (const text of forms) assert.ok(!new Redactor().text(text).includes(secret), text);
    for (const text of [pem, JSON.stringify(pem)]) assert.ok(!new Redactor().text(text).includes(privateKey));
    for (const text of [clusterKey, token]) assert.equal(new Redactor().text(`"${text}"`), '"[redacted]"');
    const overlapping = new Redactor();
    overlapping.addSecret('token');
    assert.equal(overlapping.text(`token=${secret}`), '[redacted]=[redacted]');
    const harmless = '{"msg":"the key was renewed","ino":7,"at":"http://127.0.0.1:8080/a"}';
    assert.equal(new Redactor().text(harmless), harmless);
  });

  it('takes whole lines of a long log, and no file of another user for a mount', () => {
    const file = plant('long.log', `${'x'.repeat(600_000)}\nlast\n`);
    assert.equal(endOfFile(file).toString(), 'last\n');
    assert.throws(() => endOfFile(file, statSync(file).uid + 1), /does not belong/);
  });
});
