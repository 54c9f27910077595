import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Attribute, Change, Client } from 'ldapts';
import { issueWebCertificate, newWebAuthority } from '../../../src/io/tls/web-certificate.ts';
import { freePorts } from '../processes/free-ports.ts';
import { until } from '../processes/test-cluster.ts';

export const BASE = 'dc=example,dc=org';
export const READER = `cn=reader,${BASE}`;
export const READER_PASSWORD = 'secret of the reader';
const ROOT = `cn=root,${BASE}`;

type Attributes = Record<string, string | string[]>;

const escaped = (name: string): string => name.replace(/[,+"\\<>;=#]/g, '\\$&');
export const personDn = (name: string): string => `uid=${escaped(name)},ou=people,${BASE}`;
export const groupDn = (name: string): string => `cn=${name},ou=groups,${BASE}`;
export const passwordOf = (name: string): string => `pä55 of ${name}`;

/** As many servers do, this one takes a name with an empty password for an anonymous bind. */
const configOf = (folder: string): string => `
${['core', 'cosine', 'nis', 'inetorgperson'].map((name) => `include /etc/ldap/schema/${name}.schema`).join('\n')}
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
allow bind_anon_dn
TLSCertificateFile ${folder}/cert.pem
TLSCertificateKeyFile ${folder}/key.pem
database mdb
directory ${folder}/data
maxsize 268435456
dbnosync
suffix "${BASE}"
rootdn "${ROOT}"
rootpw root
security simple_bind=128
index objectClass,uid,entryUUID,memberUid,member,uniqueMember,gidNumber eq
overlay ppolicy
access to attrs=userPassword by anonymous auth
access to * by dn.exact="${READER}" read by anonymous auth
`;

/** Debian's slapd on loopback, with its own authority. It takes no password without TLS. */
export class OpenLdap {
  readonly folder: string = mkdtempSync(path.join(tmpdir(), 'slapd-'));
  readonly caFile: string = path.join(this.folder, 'ca.pem');
  readonly passwordFile: string = path.join(this.folder, 'password');
  url = '';
  startTlsUrl = '';
  #child: ChildProcess | undefined;
  #client: Client | undefined;

  static async start(): Promise<OpenLdap> {
    const server = new OpenLdap();
    await server.#start();
    return server;
  }

  async #start(): Promise<void> {
    const { folder } = this;
    const authority = newWebAuthority(Date.now());
    const { cert, key } = issueWebCertificate(authority, ['127.0.0.1'], Date.now());
    const files = { 'ca.pem': authority.cert, 'cert.pem': cert, 'key.pem': key, password: READER_PASSWORD };
    for (const [name, text] of Object.entries({ ...files, 'slapd.conf': configOf(folder) })) {
      writeFileSync(path.join(folder, name), text, { mode: 0o600 });
    }
    mkdirSync(path.join(folder, 'data'));
    const port = await freePorts(2);
    [this.url, this.startTlsUrl] = [`ldaps://127.0.0.1:${port}`, `ldap://127.0.0.1:${port + 1}`];
    const args = ['-d', '0', '-f', `${folder}/slapd.conf`, '-h', `${this.url} ${this.startTlsUrl}`];
    this.#child = spawn('/usr/sbin/slapd', args, { stdio: 'inherit' });
    const client = new Client({ url: this.url, tlsOptions: { ca: authority.cert } });
    this.#client = client;
    await until('slapd answers', () =>
      client.bind(ROOT, 'root').then(
        () => true,
        () => false,
      ),
    );
    await client.add(BASE, { objectClass: ['dcObject', 'organization'], o: 'Example' });
    for (const ou of ['people', 'groups']) {
      await client.add(`ou=${ou},${BASE}`, { objectClass: 'organizationalUnit' });
    }
    await client.add(READER, { objectClass: 'person', sn: 'reader', userPassword: READER_PASSWORD });
  }

  /** The arguments of `ringfs login ldap`. */
  flags(url: string = this.url): string[] {
    return [url, '--ca-file', this.caFile, '--bind-dn', READER, '--bind-password-file', this.passwordFile];
  }

  addPerson(name: string, uid: number, gid: number = uid, more: Attributes = {}): Promise<void> {
    return this.#client!.add(personDn(name), {
      objectClass: ['inetOrgPerson', 'posixAccount', 'shadowAccount'],
      ...{ cn: name, sn: name, uidNumber: `${uid}`, gidNumber: `${gid}`, homeDirectory: '/' },
      ...{ userPassword: passwordOf(name), ...more },
    });
  }

  /** A group of RFC 2307, which lists names. */
  addGroup(name: string, gid: number, memberUid: string[]): Promise<void> {
    const members = memberUid.length > 0 && { memberUid };
    return this.#client!.add(groupDn(name), { objectClass: 'posixGroup', gidNumber: `${gid}`, ...members });
  }

  /** A group of RFC 2307bis, which lists DNs. */
  addGroupOfNames(name: string, gid: number | undefined, member: string[]): Promise<void> {
    const number = gid !== undefined && { gidNumber: `${gid}` };
    return this.#client!.add(groupDn(name), {
      objectClass: ['groupOfNames', 'extensibleObject'],
      member,
      ...number,
    });
  }

  /** Without values, it removes the attribute. */
  set(dn: string, type: string, ...values: string[]): Promise<void> {
    return this.#client!.modify(
      dn,
      new Change({ operation: 'replace', modification: new Attribute({ type, values }) }),
    );
  }

  remove(dn: string): Promise<void> {
    return this.#client!.del(dn);
  }

  rename(name: string, to: string): Promise<void> {
    return this.#client!.modifyDN(personDn(name), `uid=${to}`);
  }

  /** The kernel still accepts connections during `work`, and nothing answers them. */
  async whileHung(work: () => Promise<void>): Promise<void> {
    this.#child!.kill('SIGSTOP');
    await work().finally(() => this.#child!.kill('SIGCONT'));
  }

  async close(): Promise<void> {
    await this.#client?.unbind();
    if (this.#child?.kill('SIGKILL') === true) await once(this.#child, 'exit');
  }
}
