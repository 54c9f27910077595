import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Bucket } from '../../../src/gen/ringfs/v1/tiers.ts';
import { S3Store } from '../../../src/io/objects/s3-store.ts';
import { freePorts } from '../processes/free-ports.ts';
import { RINGFS_MAIN, shAsync, until } from '../processes/test-cluster.ts';
import { isolateAwsSettings } from './aws-settings.ts';

const SCRIPTS = path.resolve(import.meta.dirname, '../../../../scripts');
const ACCESS_KEY = `GK${'0123456789ab'.repeat(2)}`;
const SECRET_KEY = '0123456789abcdef'.repeat(4);
const BUCKET = 'bucket';

/**
 * An S3 store on loopback, with one bucket. It is Garage, or SeaweedFS if RINGFS_TEST_WEED names
 * its program. Where Garage cannot be installed, it is the gateway of another RingFS cluster.
 *
 * Its key is in a credentials file, which this process and its children use from the start on. That
 * also has the profile `wrong`.
 */
export class RealStore {
  readonly root = mkdtempSync(path.join(tmpdir(), 'ringfs-store-'));
  readonly port: number;
  name = '';
  #child: ChildProcess | undefined;

  private constructor(port: number) {
    this.port = port;
  }

  static async start(): Promise<RealStore> {
    const store = new RealStore(await freePorts(8));
    const profile = (name: string, secret: string): string =>
      `[${name}]\naws_access_key_id = ${ACCESS_KEY}\naws_secret_access_key = ${secret}\n`;
    const file = store.#write(
      'credentials',
      profile('default', SECRET_KEY) + profile('wrong', 'f'.repeat(64)),
    );
    const weed = process.env['RINGFS_TEST_WEED'];
    const garage = weed
      ? ''
      : execFileSync('sh', [path.join(SCRIPTS, 'garage.sh')], { encoding: 'utf8' }).trim();
    isolateAwsSettings(file);
    await (weed ? store.#startWeed(weed) : garage ? store.#startGarage(garage) : store.#startGateway());
    const client = new S3Store(store.bucket('ready'));
    await until('the store works', () =>
      client.put('x', Uint8Array.of(1)).then(
        () => true,
        () => false,
      ),
    );
    client.close();
    return store;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  bucket(prefix: string): Bucket {
    return { name: BUCKET, prefix, endpoint: this.endpoint, region: 'us-east-1', profile: '' };
  }

  async names(prefix: string): Promise<string[]> {
    const [client, names] = [new S3Store(this.bucket(prefix)), [] as string[]];
    for await (const name of client.list('')) names.push(name);
    client.close();
    return names;
  }

  async close(): Promise<void> {
    if (this.#child?.kill(this.name === 'RingFS' ? 'SIGTERM' : 'SIGKILL')) await once(this.#child, 'exit');
    rmSync(this.root, { recursive: true, force: true });
  }

  #write(name: string, text: string): string {
    writeFileSync(path.join(this.root, name), text, { mode: 0o600 });
    return path.join(this.root, name);
  }

  async #startGarage(program: string): Promise<void> {
    this.name = 'Garage';
    const config = this.#write(
      'garage.toml',
      `metadata_dir = "${this.root}/meta"\ndata_dir = "${this.root}/data"\ndb_engine = "sqlite"\nreplication_factor = 1
       compression_level = "none"\nrpc_bind_addr = "127.0.0.1:${this.port + 1}"\nrpc_public_addr = "127.0.0.1:${this.port + 1}"
       rpc_secret = "${SECRET_KEY}"\n[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:${this.port}"\n`,
    );
    this.#child = spawn(program, ['-c', config, 'server'], { stdio: 'ignore' });
    const garage = `${program} -c ${config}`;
    await until('Garage answers', () => shAsync(`${garage} status`).catch(() => undefined));
    await shAsync(`${garage} layout assign -z a -c 100G $(${garage} node id -q | cut -d@ -f1)
      ${garage} layout apply --version 1; ${garage} bucket create ${BUCKET}
      ${garage} key import --yes ${ACCESS_KEY} ${SECRET_KEY}
      ${garage} bucket allow --read --write --owner ${BUCKET} --key ${ACCESS_KEY}`);
  }

  async #startWeed(program: string): Promise<void> {
    this.name = 'SeaweedFS';
    const credentials = [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }];
    const config = this.#write(
      's3.json',
      JSON.stringify({ identities: [{ name: 'a', credentials, actions: ['Admin'] }] }),
    );
    const ports = ['s3', 'master', 'volume', 'filer'].flatMap((part, at) => [
      `-${part}.port=${this.port + at}`,
      `-${part}.port.grpc=${this.port + 4 + at}`,
    ]);
    const rest = [
      '-ip=127.0.0.1',
      '-ip.bind=127.0.0.1',
      '-s3',
      '-s3.port.iceberg=0',
      '-volume.max=100',
      '-master.volumeSizeLimitMB=256',
    ];
    this.#child = spawn(program, ['server', `-dir=${this.root}`, `-s3.config=${config}`, ...ports, ...rest], {
      stdio: 'ignore',
    });
    const shell = `${program} shell -master 127.0.0.1:${this.port + 1}.${this.port + 5}`;
    await until('SeaweedFS has the bucket', () =>
      shAsync(`echo 's3.bucket.create -name ${BUCKET}' | timeout 10 ${shell}`).then(
        (text) => /created/.test(text),
        () => false,
      ),
    );
  }

  async #startGateway(): Promise<void> {
    this.name = 'RingFS';
    const keys = this.#write(
      'keys.yaml',
      `keys:\n  - accessKey: ${ACCESS_KEY}\n    secretKey: "${SECRET_KEY}"\n`,
    );
    const address = `127.0.0.1:${this.port + 1}`;
    const data = path.join(this.root, 'data');
    mkdirSync(data);
    const server = `server --id s3 --roles meta,block,gateway --listen ${address} --peers s3=${address} --data ${data}`;
    const s3 = `--http-listen none --s3-listen 127.0.0.1:${this.port} --s3-keys ${keys}`;
    const env = { ...process.env, RINGFS_KEY_FILE: undefined };
    this.#child = spawn(process.execPath, [RINGFS_MAIN, ...`${server} ${s3}`.split(' ')], {
      stdio: 'ignore',
      env,
    });
    const mkdir = `env -u RINGFS_KEY_FILE ${process.execPath} ${RINGFS_MAIN} mkdir -p /${BUCKET} --servers ${address}`;
    await until('the gateway has the bucket', () =>
      shAsync(mkdir).then(
        () => true,
        () => false,
      ),
    );
  }
}
