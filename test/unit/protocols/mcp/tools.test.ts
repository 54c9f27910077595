import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { InMemoryTransport } from '@modelcontextprotocol/sdk/inMemory.js';
import { Files } from '../../../../src/client/files/files.ts';
import { mcpServer } from '../../../../src/protocols/mcp/mcp-server.ts';
import { Cluster } from '../../../support/mount/vfs-fixture.ts';

interface Answer {
  readonly isError?: boolean;
  readonly content: readonly { readonly text: string }[];
}

describe('MCP tools over a folder of a cluster', () => {
  let files: Files;
  let client: Client;
  const broken: string[] = [];

  const connect = async (options: { readOnly: boolean; scenarios?: boolean }): Promise<Client> => {
    const local = {
      leader: () => Promise.resolve({ id: 's2', term: 4 }),
      kill: async (id: string) => void broken.push(id),
      pause: async (id: string, seconds: number) => void broken.push(`${id} for ${seconds}`),
    };
    const components = {
      files: await files.below('/projects'),
      cluster: () => Promise.resolve({ health: 'ok' }),
      local: options.scenarios === true ? local : undefined,
    };
    const [near, far] = InMemoryTransport.createLinkedPair();
    await mcpServer(components, { version: '1.2.3', readOnly: options.readOnly }).connect(far);
    const made = new Client({ name: 'test', version: '1' });
    await made.connect(near);
    return made;
  };

  beforeEach(async () => {
    const { meta, vfs } = new Cluster().mount();
    files = new Files({ meta, files: vfs }, { uid: 1000, gid: 1000 });
    await files.write('/secret', 'secret');
    await files.write('/projects/ring/notes.md', 'One\nTwo rings\nThree', { parents: true });
    await files.symlink('../../secret', '/projects/ring/out');
    client = await connect({ readOnly: false });
  });

  const call = async (name: string, input: Record<string, unknown> = {}): Promise<Answer> =>
    (await client.callTool({ name, arguments: input })) as unknown as Answer;
  const ask = async <T>(name: string, input: Record<string, unknown> = {}): Promise<T> => {
    const { isError, content } = await call(name, input);
    const text = content[0]?.text ?? '';
    assert.notEqual(isError, true, text);
    return JSON.parse(text) as T;
  };
  const refusal = async (name: string, input: Record<string, unknown>): Promise<string> => {
    const { isError, content } = await call(name, input);
    assert.equal(isError, true, JSON.stringify(content));
    return content[0]?.text ?? '';
  };

  it('writes, describes, reads, moves and removes', async () => {
    const { version } = await ask<{ version: string }>('write_file', {
      path: '/new/a',
      content: 'é content',
    });
    assert.equal(await files.readText('/projects/new/a'), 'é content');
    assert.equal((await ask<{ version: string }>('stat_file', { path: '/new/a' })).version, version);
    assert.match(
      await refusal('write_file', { path: '/new/a', content: '', version: null }),
      /has the version/,
    );
    const read = await ask('read_file', { path: '/new/a' });
    assert.deepEqual(read, { size: 10, version, offset: 0, encoding: 'text', content: 'é content' });
    assert.match(await refusal('move_file', { from: '/new/a', to: '/ring/notes.md' }), /^EEXIST/);
    await ask('move_file', { from: '/new/a', to: '/ring/a' });
    await ask('remove_file', { path: '/ring', recursive: true });
    const { entries } = await ask<{ entries: { name: string }[] }>('list_files');
    assert.deepEqual(
      entries.map(({ name }) => name),
      ['new'],
    );
  });

  it('reads text in ranges that never cut a character, and other bytes as base64', async () => {
    await files.write('/projects/text', 'aéé');
    const first = await ask<{ content: string; next: number }>('read_file', { path: 'text', length: 4 });
    assert.deepEqual([first.content, first.next], ['aé', 3]);
    const rest = await ask<{ content: string; next?: number }>('read_file', { path: 'text', offset: 3 });
    assert.deepEqual([rest.content, rest.next], ['é', undefined]);
    await files.write('/projects/bytes', new Uint8Array([0xff, 0, 1]));
    const bytes = await ask<{ encoding: string; content: string }>('read_file', { path: 'bytes' });
    assert.deepEqual([bytes.encoding, bytes.content], ['base64', '/wAB']);
    assert.match(await refusal('read_file', { path: 'bytes', encoding: 'text' }), /not UTF-8/);
  });

  it('lists in pages', async () => {
    for (const name of ['a', 'b', 'c']) await files.write(`/projects/ring/d/${name}`, '', { parents: true });
    const page = await ask<{ entries: unknown[]; next: string }>('list_files', { path: 'ring/d', limit: 2 });
    assert.deepEqual([page.entries.length, page.next], [2, 'b']);
    const rest = await ask<{ entries: { name: string }[]; next?: string }>('list_files', {
      path: 'ring/d',
      after: page.next,
    });
    assert.deepEqual([rest.entries[0]?.name, rest.next], ['c', undefined]);
  });

  it('lists each name once, also one that is not UTF-8', async () => {
    const names = ['a\xe4', 'a\xe9', 'a\xfc', 'b'];
    for (const [size, name] of names.entries()) {
      await files.write(Buffer.from(`/projects/d/${name}`, 'latin1'), 'x'.repeat(size), { parents: true });
    }
    type Page = { entries: { size: number }[]; next?: string };
    const sizes: number[] = [];
    let after: string | undefined;
    do {
      const page: Page = await ask('list_files', { path: 'd', limit: 1, after });
      sizes.push(...page.entries.map(({ size }) => size));
      after = page.next;
    } while (after !== undefined && sizes.length <= names.length);
    assert.deepEqual(sizes, [0, 1, 2, 3]);
  });

  it('searches names and content', async () => {
    const { found } = await ask<{ found: unknown }>('search_files', { text: 'two RINGS' });
    assert.deepEqual(found, [{ path: '/ring/notes.md', type: 'file', line: 2, excerpt: 'Two rings' }]);
    const named = await ask<{ found: { path: string }[] }>('search_files', { name: 'NOTES' });
    assert.deepEqual(
      named.found.map(({ path }) => path),
      ['/ring/notes.md'],
    );
  });

  it('lets nothing out of its folder', async () => {
    assert.match(await refusal('read_file', { path: '/../secret' }), /^EINVAL: a path must not contain/);
    assert.match(await refusal('read_file', { path: '/ring/out' }), /^ENOENT/);
    assert.match(await refusal('move_file', { from: '/ring', to: '/../ring' }), /^EINVAL/);
    assert.match(await refusal('remove_file', { path: '/', recursive: true }), /^EBUSY/);
    await ask('write_file', { path: '/ring/out', content: 'mine' });
    assert.equal(await files.readText('/secret'), 'secret');
  });

  it('refuses values without measure', async () => {
    assert.match(await refusal('read_file', { path: 'x'.repeat(5_000) }), /path/);
    assert.match(await refusal('read_file', { path: 'a', length: 1e12 }), /length/);
    assert.match(await refusal('read_file', { path: 'a\0b' }), /^EINVAL/);
    assert.match(await refusal('write_file', { path: 'a', content: 'x'.repeat(2 ** 21 + 1) }), /content/);
    assert.match(await refusal('write_file', { path: 'a', content: '%', encoding: 'base64' }), /not base64/);
    assert.match(await refusal('list_files', { limit: -1 }), /limit/);
  });

  it('checks base64 with much white space quickly', async () => {
    const content = `${' '.repeat(200_000)}%`;
    const before = process.cpuUsage();
    assert.match(await refusal('write_file', { path: 'a', content, encoding: 'base64' }), /not base64/);
    assert.ok(process.cpuUsage(before).user < 2e6, 'less than 2 s of processor time');
    await ask('write_file', { path: 'a', content: ' YW\nJjZA== \n', encoding: 'base64' });
    assert.equal(await files.readText('/projects/a'), 'abcd');
  });

  it('marks what destroys, and has only readers with readOnly', async () => {
    const { tools } = await client.listTools();
    const destructive = tools.filter(({ annotations }) => annotations?.destructiveHint === true);
    assert.deepEqual(
      destructive.map(({ name }) => name),
      ['write_file', 'move_file', 'remove_file'],
    );
    const reader = await (await connect({ readOnly: true })).listTools();
    assert.ok(reader.tools.every(({ annotations }) => annotations?.readOnlyHint === true));
    assert.equal(reader.tools.length, 5);
  });

  it('has failure scenarios only when asked for', async () => {
    client = await connect({ readOnly: true, scenarios: true });
    assert.deepEqual(await ask('show_leader'), { id: 's2', term: 4 });
    assert.deepEqual(await ask('kill_leader'), { killed: 's2', term: 4 });
    await ask('cut_server', { id: 's1', seconds: 5 });
    assert.deepEqual(broken, ['s2', 's1 for 5']);
  });
});
