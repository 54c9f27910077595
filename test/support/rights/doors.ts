/** The calls of a trial through each interface. */
import { posix } from 'node:path';
import { type S3, S3ServiceException } from '@aws-sdk/client-s3';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { InMemoryTransport } from '@modelcontextprotocol/sdk/inMemory.js';
import { FsError } from '../../../src/base/errno.ts';
import type { Files } from '../../../src/client/files/files.ts';
import { mcpServer } from '../../../src/protocols/mcp/mcp-server.ts';
import { basic, DavClient } from '../mount/dav-client.ts';
import type { Finished } from '../processes/command-thread.ts';
import { type Kernel, type Person, Refused } from './kernel.ts';
import type { Calls, Door } from './trial.ts';

const namesIn = (names: Iterable<string>): string => [...names].sort().join(' ');
const lastName = (path: string): string => path.replace(/\/$/, '').split('/').at(-1)!;

function textOf(status: number, text: string): string {
  if (status === 403) throw new Refused(text);
  if (status >= 300) throw new Error(`status ${status}: ${text}`);
  return text;
}

function asking(port: number, token?: string) {
  return async (method: string, path: string, body?: string): Promise<string> => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const answer = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, body: body ?? null });
    // An archive may break off at a file that it cannot read.
    const pieces: Uint8Array[] = [];
    await answer.body
      ?.pipeTo(new WritableStream({ write: (piece) => void pieces.push(piece) }))
      .catch(() => undefined);
    return textOf(answer.status, Buffer.concat(pieces).toString('latin1'));
  };
}

/** The web page makes the same requests. */
export function httpDoor(person: Person, port: number, token: string): Door {
  const ask = asking(port, token);
  const calls: Partial<Calls> = {
    read: (path) => ask('GET', `/v1/files${path}`),
    list: async (path) =>
      namesIn(
        JSON.parse(await ask('GET', `/v1/list${path}?details`)).entries.map(
          ({ name }: { name: string }) => name,
        ),
      ),
    search: async (path) =>
      (await ask('GET', `/v1/search${path}?name=n`)) + (await ask('GET', `/v1/archive${path}`).catch(String)),
    write: (path, content) => ask('PUT', `/v1/files${path}?inherit`, content),
    mkdir: (path) => ask('POST', `/v1/mkdir${path}?inherit`),
    unlink: (path) => ask('DELETE', `/v1/files${path}`),
    rmdir: (path) => ask('DELETE', `/v1/files${path}`),
    rename: (from, to) => ask('POST', '/v1/rename', JSON.stringify({ from, to })),
  };
  return { name: 'HTTP', person, calls, followsLinks: true };
}

/** The link is to the top of the tree. It is made once, before most changes of rights. */
export function linkDoor(person: Person, port: number, token: string): Door {
  const urls = new Map<string, string>();
  const get = async (path: string, rest = ''): Promise<string> => {
    const [, top = '', ...below] = path.split('/');
    if (!urls.has(top)) urls.set(top, JSON.parse(await asking(port, token)('POST', `/v1/links/${top}`)).url);
    // A visitor is not told whether a name exists.
    return await asking(port)('GET', urls.get(top) + below.join('/') + rest).catch((error: Error) => {
      throw error.message.startsWith('status 404') ? new Refused() : error;
    });
  };
  const calls: Partial<Calls> = {
    read: (path) => get(path),
    search: async (path) => (await get(path, '/')) + (await get(path, '/?zip').catch(String)),
  };
  return { name: 'link', person, calls, followsLinks: false };
}

export function davDoor(person: Person, port: number, token: string): Door {
  const client = new DavClient(port, basic(person.name, token));
  const ask = async (method: string, path: string, headers = {}, content?: string): Promise<string> => {
    const { status, body } = await client.ask(method, path.slice(1), headers, content);
    return textOf(status, String(body));
  };
  const calls: Partial<Calls> = {
    read: (path) => ask('GET', path),
    async list(path) {
      const links = [...(await ask('PROPFIND', path, { depth: '1' })).matchAll(/<D:href>([^<]*)/g)];
      return namesIn(links.slice(1).map(([, href]) => lastName(href!)));
    },
    write: (path, content) => ask('PUT', path, {}, content),
    mkdir: (path) => ask('MKCOL', path),
    unlink: (path) => ask('DELETE', path),
    rmdir: (path) => ask('DELETE', path),
    rename: (from, to) => ask('MOVE', from, { destination: `/dav${to}` }),
    copy: (from, to) => ask('COPY', from, { destination: `/dav${to}` }),
  };
  return { name: 'WebDAV', person, calls, followsLinks: true };
}

export function s3Door(person: Person, s3: S3): Door {
  const objectAt = (path: string) => ({
    Bucket: path.split('/')[1],
    Key: path.split('/').slice(2).join('/'),
  });
  const listed = async (path: string, Delimiter?: string): Promise<string[]> => {
    const { Bucket, Key } = objectAt(path);
    const { Contents = [], CommonPrefixes = [] } = await s3.listObjectsV2({
      Bucket,
      Prefix: `${Key}/`,
      Delimiter,
    });
    return [...Contents.map((object) => object.Key!), ...CommonPrefixes.map(({ Prefix }) => Prefix!)].filter(
      (key) => key !== `${Key}/`,
    );
  };
  const inParts = async (path: string, Body: string): Promise<unknown> => {
    const upload = { ...objectAt(path), UploadId: (await s3.createMultipartUpload(objectAt(path))).UploadId };
    const { ETag } = await s3.uploadPart({ ...upload, PartNumber: 1, Body });
    return await s3.completeMultipartUpload({
      ...upload,
      MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
    });
  };
  const calls: Partial<Calls> = {
    read: async (path) => await (await s3.getObject(objectAt(path))).Body!.transformToString(),
    list: async (path) => namesIn((await listed(path, '/')).map(lastName)),
    search: async (path) => (await listed(path)).join(' '),
    write: (path, Body) =>
      /[02468]$/.test(Body) ? s3.putObject({ ...objectAt(path), Body }) : inParts(path, Body),
    mkdir: (path) => s3.putObject({ ...objectAt(`${path}/`), Body: '' }),
    unlink: (path) => s3.deleteObject(objectAt(path)),
    copy: (from, to) => s3.copyObject({ ...objectAt(to), CopySource: from.slice(1) }),
  };
  const isRefusal = (thrown: unknown): boolean =>
    thrown instanceof S3ServiceException && thrown.name === 'AccessDenied';
  return { name: 'S3', person, calls: refusing(calls, isRefusal), followsLinks: false };
}

/**
 * Keys are the files of one directory. So for each call, `root` renames the directory of the path
 * to `0`, and links `/.redis` to its parent. That changes no right.
 */
export function redisDoor(person: Person, ask: (words: string[]) => Promise<unknown>, root: Files): Door {
  const inDatabase = async (directory: string, ...words: string[]): Promise<unknown> => {
    const database = posix.join(posix.dirname(directory), '0');
    await root.rename(directory, database);
    await root.symlink(posix.dirname(directory), '/.redis');
    try {
      return await ask(words);
    } finally {
      await root.remove('/.redis');
      await root.rename(database, directory);
    }
  };
  const onKey = (command: string, path: string, ...more: string[]): Promise<unknown> =>
    inDatabase(posix.dirname(path), command, lastName(path), ...more);
  const calls: Partial<Calls> = {
    read: async (path) => String(await onKey('GET', path)),
    search: async (path) => String(await inDatabase(path, 'KEYS', '*')),
    write: (path, content) => onKey('SET', path, content),
    unlink: (path) => onKey('DEL', path),
  };
  const isRefusal = (thrown: unknown): boolean =>
    thrown instanceof Error && thrown.message.startsWith('NOPERM');
  return { name: 'Redis', person, calls: refusing(calls, isRefusal), followsLinks: false };
}

function refusing(calls: Partial<Calls>, isRefusal: (thrown: unknown) => boolean): Partial<Calls> {
  return Object.fromEntries(
    Object.entries(calls).map(([name, call]) => [
      name,
      (...args: never[]) =>
        (call as (...args: never[]) => Promise<unknown>)(...args).catch((thrown: unknown) => {
          throw isRefusal(thrown) ? new Refused() : thrown;
        }),
    ]),
  );
}

export function libraryDoor(name: string, person: Person, files: Files): Door {
  const calls: Calls = {
    read: (path) => files.readText(path),
    async list(path) {
      const names: string[] = [];
      for await (const entry of files.list(path)) names.push(entry.name);
      return namesIn(names);
    },
    async search(path) {
      let seen = '';
      const walk = async (): Promise<void> => {
        for await (const { pathText } of files.walk(path)) seen += `${pathText} `;
      };
      return await walk().then(
        () => seen,
        (thrown: unknown) => `${seen} ${thrown}`,
      );
    },
    write: (path, content) => files.write(path, content),
    mkdir: (path) => files.mkdir(path),
    unlink: (path) => files.remove(path),
    rmdir: (path) => files.remove(path),
    rename: (from, to) => files.rename(from, to),
    copy: (from, to) => files.copy(from, to),
    chmod: (path, mode) => files.setAttributes(path, { mode }),
    chgrp: (path, gid) => files.setAttributes(path, { gid }),
  };
  const isRefusal = (thrown: unknown): boolean =>
    thrown instanceof FsError && /^(EACCES|EPERM)$/.test(thrown.code);
  return { name, person, calls: refusing(calls, isRefusal), followsLinks: true };
}

const REFUSAL = /EACCES|EPERM|permission denied|not permitted|not the owner|only root/i;

export async function mcpDoor(person: Person, files: Files): Promise<Door> {
  const [near, far] = InMemoryTransport.createLinkedPair();
  await mcpServer({ files, cluster: () => Promise.resolve({}) }, { version: '1', readOnly: false }).connect(
    far,
  );
  const client = new Client({ name: 'test', version: '1' });
  await client.connect(near);
  const use = async (name: string, given: Record<string, unknown>): Promise<string> => {
    const { isError, content } = (await client.callTool({ name, arguments: given })) as {
      isError?: boolean;
      content: { text: string }[];
    };
    const { text } = content[0]!;
    if (isError === true) throw REFUSAL.test(text) ? new Refused(text) : new Error(text);
    return text;
  };
  const calls: Partial<Calls> = {
    read: async (path) => JSON.parse(await use('read_file', { path })).content,
    list: async (path) =>
      namesIn(
        JSON.parse(await use('list_files', { path })).entries.map(({ name }: { name: string }) => name),
      ),
    search: async (path) =>
      (await use('search_files', { path, name: 'name' })) +
      (await use('search_files', { path, text: 'text' })),
    write: (path, content) => use('write_file', { path, content }),
    mkdir: (path) => use('make_folder', { path }),
    unlink: (path) => use('remove_file', { path }),
    rmdir: (path) => use('remove_file', { path }),
    rename: (from, to) => use('move_file', { from, to }),
  };
  return { name: 'MCP', person, calls, followsLinks: true };
}

/** `run` runs a command with the person's key. */
export function commandDoor(person: Person, run: (...args: string[]) => Finished): Door {
  const output = async (...args: string[]): Promise<string> => {
    const { status, stdout, stderr } = run(...args);
    if (status !== 0) throw REFUSAL.test(stderr) ? new Refused(stderr) : new Error(stderr);
    return await Promise.resolve(stdout);
  };
  const calls: Partial<Calls> = {
    read: (path) => output('cat', path),
    list: async (path) => namesIn((await output('ls', `${path}/`)).match(/name\d+/g) ?? []),
    search: (path) =>
      Promise.resolve(JSON.stringify([run('find', path), run('du', '--all', path)]).replaceAll('\\n', ' ')),
    mkdir: (path) => output('mkdir', path),
    unlink: (path) => output('rm', path),
    rename: (from, to) => output('mv', from, to),
    chmod: (path, mode) => output('chmod', `0${mode.toString(8).padStart(4, '0')}`, path),
    chgrp: (path, gid) => output('chown', `:${gid}`, path),
  };
  return { name: 'command', person, calls, followsLinks: true };
}

export function mountDoor(name: string, person: Person, kernel: Kernel, mount: string): Door {
  const names = [
    'read',
    'list',
    'search',
    'write',
    'mkdir',
    'unlink',
    'rmdir',
    'rename',
    'copy',
    'chmod',
    'chgrp',
  ];
  const below = (arg: unknown): unknown =>
    typeof arg === 'string' && arg.startsWith('/') ? mount + arg : arg;
  const calls = Object.fromEntries(
    names.map((call) => [call, (...args: unknown[]) => kernel.call(person, call, ...args.map(below))]),
  );
  return { name, person, calls, followsLinks: true };
}
